import { CLUSTERS, MANAGERS } from "../../crds/index.ts";
import { applyStatus, identityOf, type KubeApi, rfc3339 } from "../../lib/kube/index.ts";
import { conditionsOf, ownStatusDiffers } from "../conditions.ts";
import { type CacheSnapshot, type Controller, clusterOf, type Moment, NOTHING, type Plan } from "../runtime/index.ts";
import { type ControlPlaneNode, readControlPlane } from "./nodes.ts";
import { REDUNDANT, redundancyOf } from "./redundancy.ts";

interface Facts {
  readonly controlPlane: readonly ControlPlaneNode[];
}

/** How often to check a Kubernetes control plane that runs on the hosts. Drains and reboots wait for the result. */
const ON_HOSTS_EVERY_MS = 5_000;
const ELSEWHERE_EVERY_MS = 300_000;

/** Reports in the Cluster how the control plane of Kubernetes depends on its hosts and guests. */
export function controlPlaneController(client: Pick<KubeApi, "list" | "readText">): Controller<never, Facts> {
  // Cache the list of control plane Nodes, which is the same for all namespaces.
  let last: { readonly atMs: number; readonly nodes: Promise<ControlPlaneNode[]> } | undefined;
  return {
    name: "control-plane",
    reads: { clusters: (cluster) => cluster?.metadata.uid ?? "", nodes: (node) => node?.metadata.uid ?? "" },
    gather: {
      controlPlane: (_, { elapsedMs }) => {
        if (last === undefined || elapsedMs - last.atMs >= ON_HOSTS_EVERY_MS / 2)
          last = { atMs: elapsedMs, nodes: readControlPlane(client) };
        return last.nodes;
      },
    },
    retryWithinMs: ON_HOSTS_EVERY_MS,
    plan: (snapshot, _, now, facts) => planControlPlane(snapshot, now, facts),
  };
}

function planControlPlane(snapshot: CacheSnapshot, now: Moment, { controlPlane }: Partial<Facts>): Plan<never, Facts> {
  const cluster = clusterOf(snapshot);
  if (cluster === undefined) return { work: NOTHING };
  if (controlPlane === undefined) return { needs: ["controlPlane"] };
  const hosts = snapshot.nodes.map(({ metadata }) => metadata.name);
  const finding = redundancyOf(controlPlane, hosts, snapshot.guests);
  const { conditions: before } = cluster.status ?? {};
  const status = finding
    ? {
        controlPlaneNodes: controlPlane.map(({ name, ready }) => ({ name, ready })),
        conditions: conditionsOf([finding], before, cluster.metadata.generation, rfc3339(now.wallMs)),
      }
    : {};
  const write = applyStatus(CLUSTERS, { metadata: identityOf(cluster), status }, MANAGERS.controlPlane);
  return {
    work: ownStatusDiffers(cluster.status, status, ["controlPlaneNodes"], [REDUNDANT]) ? write : NOTHING,
    requeueAfterMs: finding ? ON_HOSTS_EVERY_MS : ELSEWHERE_EVERY_MS,
  };
}
