/** Updates `HAResource.status.lastFailover` until the guest has started after a failover. Informational only. Pure. */
import type { Failover, HAResourceStatus } from "../../crds/index.ts";
import type { FailoverNotes } from "./failover-notes.ts";
import { answerOf, type GuestRecord } from "./step/index.ts";

/** @param lastNode the node on which the guest last ran, or began to start */
export function lastFailover(
  status: HAResourceStatus | undefined,
  record: GuestRecord,
  notes: FailoverNotes | undefined,
  wall: string,
  lastNode: string | undefined,
): Failover | undefined {
  const before = status?.lastFailover;
  const source = record.failover?.from;
  const hasLeftSource = source !== undefined && record.state !== "Fence" && record.node !== source;
  if (hasLeftSource && !(before?.sourceNodeName === source && isRecorded(before, record, notes, status)))
    return withPendingLoss({ sourceNodeName: source, targetNodeName: record.node, ...notes }, before);
  if (before === undefined || before.startTime !== undefined) return before;
  const { ageOfDataSeconds: _, ...withoutLoss } = before;
  const isUndone = record.node === before.sourceNodeName && returnsToLastRun(record, status, lastNode);
  return withStart(isUndone ? withoutLoss : before, record, status, wall);
}

/**
 * Whether the guest is being rebound, without a move, to the disks on which it last ran. That node must have reported
 * the run. Otherwise, the failover's loss may include that of an earlier one.
 */
function returnsToLastRun({ node }: GuestRecord, status: HAResourceStatus | undefined, lastNode: string | undefined) {
  const { nodeName, targetNodeName, result } = status ?? {};
  const hasRun = lastNode === node && result?.nodeName === node && result.outcome === "Ok";
  return hasRun && nodeName !== node && targetNodeName === undefined;
}

/** Keeps the loss of an earlier failover after which no node has reported a start. */
function withPendingLoss(failover: Failover, earlier: Failover | undefined): Failover {
  if (earlier === undefined || earlier.startTime !== undefined || earlier.lossless) return failover;
  const { lossless, ageOfDataSeconds: age, ...lossy } = failover;
  if (age === undefined || (lossless && earlier.ageOfDataSeconds === undefined)) return lossy;
  // The age of another node's copy already includes the earlier loss.
  return { ...lossy, ageOfDataSeconds: Math.max(age, earlier.ageOfDataSeconds ?? 0) };
}

/** Whether the stored `lastFailover` describes the guest's current failover, not an earlier one from the same node. */
function isRecorded(
  failover: Failover,
  record: GuestRecord,
  notes: FailoverNotes | undefined,
  { state, nodeName }: HAResourceStatus = {},
): boolean {
  const isJustRecovered = state === "Recovery" && record.state !== "Recovery";
  const isSameFence =
    failover.fenceTime === notes?.fenceTime &&
    (notes?.fenceTime !== undefined || (nodeName === record.node && !isJustRecovered));
  // Do not record a failover twice: it is already recorded if the HAResource shows the guest on a new node. Comparing
  // `fenceTime` is not enough, because its conversion from the monotonic clock varies.
  const showsNewNode = nodeName !== failover.sourceNodeName && state !== "Fence" && state !== "Recovery";
  return isSameFence || showsNewNode;
}

/** Corrects the target node and the data loss in `lastFailover`, if the guest did not start as first planned. */
function corrected(failover: Failover, { node, state, command }: GuestRecord): Failover {
  const { lossless, ageOfDataSeconds: _, ...lossy } = failover;
  const isAtTarget = failover.targetNodeName === node && state !== "Recovery";
  const startsFromOtherCopy = !isAtTarget && state === "Started" && command.data?.dataTime !== undefined;
  if (startsFromOtherCopy) return { ...lossy, targetNodeName: node };
  const hasNewest = isAtTarget && (state !== "Started" || command.data?.newest === true);
  return lossless && !hasNewest ? lossy : failover;
}

/** Completes `lastFailover` at the first reported start on any node, because a move can overtake the target's report. */
function withStart(
  planned: Failover,
  record: GuestRecord,
  status: HAResourceStatus | undefined,
  wall: string,
): Failover {
  // A move after a failed start takes the same data along.
  const hasMoved =
    record.triedNodes.at(-1) === planned.targetNodeName &&
    status?.targetNodeName === record.node &&
    !status.command?.data;
  const failover = corrected(hasMoved ? { ...planned, targetNodeName: record.node } : planned, record);
  if (record.state !== "Started" || answerOf(record, status?.result)?.outcome !== "Ok") return failover;
  // Compute the failover's data loss at the guest's start, because a stopped guest gets its copy chosen only then.
  const ageMs = Date.parse(failover.cutTime ?? "") - Date.parse(record.command.data?.dataTime ?? "");
  return { ...(ageMs >= 0 && { ageOfDataSeconds: Math.round(ageMs / 1000) }), ...failover, startTime: wall };
}
