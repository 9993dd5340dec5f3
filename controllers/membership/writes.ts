/** Turns the membership controller's plan into an ordered list of API writes. Pure. */
import {
  CLUSTER_NODES,
  CLUSTERS,
  type Cluster,
  type ClusterNode,
  MANAGERS,
  nodeLeaseName,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import { apply, applyStatus, type ConfigMap, identityOf, LEASES, patch, remove } from "../../lib/kube/index.ts";
import { ownStatusDiffers } from "../conditions.ts";
import { inOrder, NOTHING, recordEvent, type Work } from "../runtime/index.ts";
import { CLUSTER_CONDITIONS, CLUSTER_STATUS_KEYS } from "./cluster-status.ts";
import { NODE_CONDITIONS, NODE_STATUS_KEYS } from "./node-status.ts";
import type { Plan, View } from "./plan.ts";
import { namesKeysIn, publish } from "./publication.ts";
import type { Published } from "./rollout-types.ts";
import { takeOver } from "./take-over.ts";

const FINALIZER = "quorate.dev/membership";

export interface Place {
  readonly namespace: string;
  readonly releaseNamespace: string;
  /** The ConfigMap with corosync.conf, in the version that this reconcile read. */
  readonly config: ConfigMap | undefined;
}

/** Orders the writes: add the ClusterNodes' finalizers, publish corosync.conf, update statuses, remove finalizers. */
export function workOf(view: View, plan: Plan, place: Place): Work {
  const { cluster, takes } = plan;
  return inOrder(
    ...(cluster === undefined
      ? []
      : [
          ...view.nodes.map((node) => addFinalizer(node)),
          takes === undefined ? NOTHING : takeOver({ cluster, nodes: view.nodes, guests: view.guests }, takes),
          publication(cluster, view, plan, place),
        ]),
    ...view.clusters.flatMap((object) => {
      const status = plan.clusterStatuses.get(object.metadata.name);
      if (status === undefined || !ownStatusDiffers(object.status, status, CLUSTER_STATUS_KEYS, CLUSTER_CONDITIONS))
        return [];
      return [applyStatus(CLUSTERS, { metadata: identityOf(object), status }, MANAGERS.membership)];
    }),
    ...view.nodes.flatMap((object) => {
      const status = plan.nodeStatuses.get(object.metadata.name);
      if (status === undefined || !ownStatusDiffers(object.status, status, NODE_STATUS_KEYS, NODE_CONDITIONS))
        return [];
      return [applyStatus(CLUSTER_NODES, { metadata: identityOf(object), status }, MANAGERS.membership)];
    }),
    ...plan.jobsToRemove.map((job) => remove(REPLICATION_JOBS, job)),
    ...plan.released.map((node) => release(node, cluster)),
  );
}

/** Writes the corosync ConfigMap if its content changed, or the corosync key's Secret moved to another namespace. */
function publication(cluster: Cluster, view: View, plan: Plan, { namespace, releaseNamespace, config }: Place): Work {
  const { decision } = plan;
  const write = (published: Published) => publish(namespace, releaseNamespace, config, published);
  if (decision.publish !== undefined)
    return inOrder(write(decision.publish), rolloutEvent(cluster, plan, view.published));
  const { published, obstacle } = view;
  const isOurs = published !== undefined && published.cluster === cluster.metadata.uid && obstacle === undefined;
  return isOurs && config !== undefined && !namesKeysIn(config, releaseNamespace) ? write(published) : NOTHING;
}

function rolloutEvent(cluster: Cluster, { decision }: Plan, before: Published | undefined): Work {
  const { step, reason, publish: now, node } = decision;
  const { namespace } = cluster.metadata;
  const details = { namespace, step, node, version: now?.version, admitted: now?.admitted };
  // Only the ConfigMap's bookkeeping changed, such as the Cluster's uid, so log it without a Kubernetes event.
  if (step === "Stable") return recordEvent(reason, undefined, details);
  const isWarning = ["Revert", "Override", "Recover", "Suspend"].includes(step);
  const version = now?.version === before?.version ? "" : ` (version ${now?.version})`;
  const type = isWarning ? "Warning" : "Normal";
  return recordEvent(
    `${reason}${version}`,
    { regarding: cluster, type, reason: `Config${step}`, action: step },
    details,
  );
}

/** Adds the finalizer, so that deleting the ClusterNode triggers an orderly removal. */
function addFinalizer(node: ClusterNode): Work {
  const { finalizers = [], deletionTimestamp } = node.metadata;
  if (finalizers.includes(FINALIZER) || deletionTimestamp !== undefined) return NOTHING;
  const claimed = { metadata: { ...identityOf(node), finalizers: [FINALIZER] } };
  return apply(CLUSTER_NODES, claimed, MANAGERS.membership);
}

function release(node: ClusterNode, cluster: Cluster | undefined): Work {
  const { namespace = "", name, finalizers = [], resourceVersion = "" } = node.metadata;
  if (!finalizers.includes(FINALIZER)) return NOTHING;
  const metadata = { resourceVersion, finalizers: finalizers.filter((one) => one !== FINALIZER) };
  const event = { type: "Normal", reason: "NodeRemoved", action: "Remove" } as const;
  return inOrder(
    { verb: "delete", type: LEASES, key: { namespace, name: nodeLeaseName(name) } },
    patch(CLUSTER_NODES, node.metadata, { metadata }, MANAGERS.membership),
    recordEvent(`${name} has left the cluster`, cluster && { ...event, regarding: cluster }, { namespace, node: name }),
  );
}
