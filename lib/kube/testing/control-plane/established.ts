import { until } from "../until.ts";
import type { ControlPlane } from "./control-plane.ts";

/** Waits for all CRDs. It retries, because `kubectl wait` fails on a new CRD whose conditions are still null. */
export async function kindsEstablished(controlPlane: ControlPlane): Promise<void> {
  const command = ["wait", "--for=condition=Established", "crd", "--all", "--timeout=120s"];
  await until("the CRDs are established", () => controlPlane.kubectl(command));
}
