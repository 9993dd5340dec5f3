import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "../index.ts";

const GROUP = "admissionregistration.k8s.io";

/** Applies a policy with which the Clusters of the manual and the examples work on hosts that are containers. */
export async function applyPlainClusters(lab: Lab): Promise<void> {
  if (lab.record.kernel !== "own") await applyPlainClustersWith((args, options) => lab.kubectl(args, options));
}

/** Applies plain-clusters.yaml in the version that the API server has: before Kubernetes 1.36 that is v1beta1. */
export async function applyPlainClustersWith(
  kubectl: (args: string[], options?: { input: string }) => Promise<string>,
): Promise<void> {
  const stable = await kubectl(["get", `--raw=/apis/${GROUP}/v1`]);
  const version = stable.includes('"MutatingAdmissionPolicy"') ? "v1" : "v1beta1";
  const policy = readFileSync(join(import.meta.dirname, "plain-clusters.yaml"), "utf8");
  await kubectl(["apply", "-f", "-"], { input: policy.replaceAll(`${GROUP}/v1`, `${GROUP}/${version}`) });
}
