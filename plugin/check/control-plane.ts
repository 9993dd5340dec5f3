import type { Finding } from "../../agent/reports/host-check/index.ts";
import { readControlPlane, redundancyOf } from "../../controllers/control-plane/index.ts";
import { GUESTS } from "../../crds/index.ts";
import { ForbiddenError } from "../../lib/kube/index.ts";
import { listIfServed } from "../shared/cluster-view.ts";
import type { Connection } from "../shared/connection.ts";

/** Checks whether the Kubernetes control plane survives the loss of one of the hosts. It needs no Cluster object. */
export async function checkControlPlane(
  { client, namespace }: Pick<Connection, "client" | "namespace">,
  hosts: readonly string[],
): Promise<Finding | undefined> {
  const check = "control plane";
  try {
    const finding = redundancyOf(await readControlPlane(client), hosts, await listIfServed(client, GUESTS, namespace));
    return finding && { check, result: finding.status === "True" ? "OK" : "Warning", message: finding.message };
  } catch (error) {
    if (!(error instanceof ForbiddenError)) throw error;
    return { check, result: "Warning", message: `it was not checked: ${error.message}` };
  }
}
