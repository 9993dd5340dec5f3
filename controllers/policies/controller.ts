import {
  CLUSTER_UID,
  findCondition,
  HA_POLICIES,
  hasJoinedCluster,
  isAdopted,
  type KubeObject,
  placedVolumes,
  REPLICATION_POLICIES,
  theCluster,
} from "../../crds/index.ts";
import { unattended } from "../ha/index.ts";
import { apart, type CacheSnapshot, type Controller, type Moment, NOTHING, type Plan } from "../runtime/index.ts";
import { hasJoined, isOnline } from "./copies.ts";
import { planHa } from "./ha.ts";
import { planReplication } from "./replication.ts";
import { statusWork } from "./status.ts";

/** Makes the ReplicationJobs and HAResources that policies ask for. */
export function policyController(): Controller<never, Record<never, never>> {
  return {
    name: "policies",
    // Agents update nodes, guests and jobs often, so only the fields that affect policies trigger a reconcile.
    reads: {
      replicationPolicies: true,
      haPolicies: true,
      configMaps: true,
      inventories: (inventory) => String(inventory?.status !== undefined),
      groups: (group) => group?.metadata.name ?? "",
      clusters: (cluster) => fingerprintOf(cluster, cluster && [isAdopted(cluster), cluster.spec.storages]),
      nodes: (node) => fingerprintOf(node, [node?.spec.detach, isOnline(node), hasJoinedCluster(node)]),
      guests: (guest) => fingerprintOf(guest, [guest?.status?.nodeName, guest && placedVolumes(guest)]),
      resources: (resource) =>
        fingerprintOf(resource, [resource?.spec, resource?.status?.state, findCondition(resource, "Ready")?.status]),
      jobs: (job) => {
        const { sourceNodeName, targetNodeName, copies = [] } = job?.status ?? {};
        const holders = copies.map(({ nodeName }) => nodeName);
        return fingerprintOf(job, [job?.spec, sourceNodeName, targetNodeName, holders, hasJoined(job)]);
      },
    },
    gather: {},
    plan: planPolicies,
  };
}

function fingerprintOf(object: KubeObject | undefined, rest: unknown): string {
  if (object === undefined) return "";
  const { uid, labels, annotations, ownerReferences, deletionTimestamp } = object.metadata;
  return JSON.stringify([uid, labels, annotations, ownerReferences, deletionTimestamp, rest]);
}

export function planPolicies(
  snapshot: CacheSnapshot,
  _: undefined,
  { wallMs }: Pick<Moment, "wallMs">,
): Plan<never, Record<never, never>> {
  const { namespace, clusters, config, replicationPolicies, haPolicies } = snapshot;
  if (replicationPolicies.length === 0 && haPolicies.length === 0) return { work: NOTHING };
  const cluster = theCluster(clusters, config?.data?.[CLUSTER_UID]);
  if (cluster === undefined || !isAdopted(cluster)) {
    const findings = [unattended(namespace, cluster ?? theCluster(clusters, undefined))];
    return {
      work: apart(
        ...replicationPolicies.map((policy) => statusWork(REPLICATION_POLICIES, policy, {}, findings, wallMs)),
        ...haPolicies.map((policy) => statusWork(HA_POLICIES, policy, {}, findings, wallMs)),
      ),
    };
  }
  const { work, requeueAfterMs } = planReplication(snapshot, cluster, wallMs);
  return { work: apart(work, planHa(snapshot, wallMs)), requeueAfterMs };
}
