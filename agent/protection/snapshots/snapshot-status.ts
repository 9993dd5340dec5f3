import {
  conditionOf,
  DATA_UNWANTED,
  type Finding,
  GUEST_SNAPSHOTS,
  type GuestSnapshot,
  type GuestSnapshotStatus,
  type ReplicationJob,
  type SnapshotVolume,
} from "../../../crds/index.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { writeStatusByUid } from "../../runtime/index.ts";
import type { SnapshotParts } from "./parts.ts";
import type { ConsistentSet } from "./sets.ts";

/** Merges fields and conditions into a GuestSnapshot's status. @returns the updated GuestSnapshot */
export async function updateStatus(
  { client, clock, node }: SnapshotParts,
  object: GuestSnapshot,
  fields: GuestSnapshotStatus,
  ...findings: Finding[]
): Promise<GuestSnapshot> {
  const { generation = 0 } = object.metadata;
  const { nodeName: _, conditions: all = [], ...own } = object.status ?? {};
  const before = all.filter(({ type }) => type !== DATA_UNWANTED);
  const found = findings.map((finding) => conditionOf(finding, before, generation, rfc3339(clock.wallMs())));
  const conditions = [...new Map([...before, ...found].map((one) => [one.type, one])).values()];
  const status = { ...own, ...fields, observedGeneration: generation, conditions };
  // A failover can invalidate what this node found on its disks: that the snapshot is ready, or that restoring it
  // failed. Write these findings only if the GuestSnapshot has not changed since it was read.
  const isReady = found.some((each) => each.type === "Ready" && each.status === "True");
  const mayBeStale = isReady || fields.restore?.state === "Failed";
  // Each write repeats the whole status, so none may follow those of the guest's next node.
  const applies = (latest: GuestSnapshot) => !mayBeStale && latest.status?.nodeName === node;
  const current = { ...own, conditions: before };
  return writeStatusByUid({ client, node }, GUEST_SNAPSHOTS, object, status, { current, applies });
}

/** Updates the storage names in a GuestSnapshot's volume list to where the volumes' snapshots are found. */
export function placedAs(set: ConsistentSet, volumes: readonly SnapshotVolume[]): SnapshotVolume[] {
  return volumes.map(({ name, storageName }) => ({
    name,
    storageName: set.volumes.find(({ volume }) => volume === name)?.storage ?? storageName,
  }));
}

/**
 * Which replication target nodes have the snapshot `set` and which lack it, according to the jobs' `status.copies`.
 * @param sets the snapshots on this node, oldest first
 */
export function reachOf(
  set: ConsistentSet,
  sets: readonly ConsistentSet[],
  jobs: readonly ReplicationJob[],
  node: string,
) {
  const later = new Set(sets.slice(sets.indexOf(set)).map(({ name }) => name));
  const known = new Set(sets.map(({ name }) => name));
  const copies = jobs.flatMap(({ status }) => status?.copies ?? []);
  const skipped = copies.flatMap((copy) => (copy.missingSnapshotNames?.includes(set.name) ? copy.nodeName : []));
  // Find the nodes whose copy includes this snapshot. Compare creation times only if the snapshot order is unknown.
  const has = copies
    .filter(({ nodeName }) => !skipped.includes(nodeName))
    .filter(({ snapshotName = "", creationTime }) =>
      known.has(snapshotName) ? later.has(snapshotName) : Date.parse(creationTime) > set.createdAt * 1000,
    )
    .map(({ nodeName }) => nodeName);
  const nodeNames = [...new Set([node, ...has])].sort();
  const targets = jobs.map(({ spec, status }) => status?.targetNodeName ?? spec.targetNodeName);
  const lacking = targets.filter((target) => !nodeNames.includes(target));
  return { nodeNames, lacking, skipped: lacking.filter((target) => skipped.includes(target)) };
}

export function replicated({ nodeNames, lacking, skipped }: ReturnType<typeof reachOf>): Finding {
  const type = "Replicated";
  if (skipped.length > 0 && skipped.length === lacking.length) {
    const message = `the copy on ${skipped.join(", ")} has newer snapshots, so it cannot get this one; take another`;
    return { type, status: "False", reason: "DataMissing", message };
  }
  if (lacking.length > 0)
    return { type, status: "False", reason: "Pending", message: `the next run takes it to ${lacking.join(", ")}` };
  if (nodeNames.length === 1)
    return { type, status: "False", reason: "NoJob", message: "the guest has no ReplicationJob" };
  return { type, status: "True", reason: "Replicated", message: `it is on ${nodeNames.join(", ")}` };
}
