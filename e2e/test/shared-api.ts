/** The global setup of the API tier: one API server for the files that need only namespaces of their own (`sharedApi`). */
import { startApi } from "../../crds/testing/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../kube/testing/control-plane/index.ts";

let controlPlane: ControlPlane | undefined;

export async function globalSetup(): Promise<void> {
  if (whyNoControlPlane() !== undefined) return;
  controlPlane = await startApi();
  process.env.QUORATE_SHARED_API = controlPlane.name;
}

export async function globalTeardown(): Promise<void> {
  await controlPlane?.stop();
}
