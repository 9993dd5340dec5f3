/** Computes the times and the data loss shown in `HAResource.status.lastFailover`. Informational only. Pure. */
import { isInFuture } from "../../crds/index.ts";
import { rfc3339 } from "../../lib/kube/index.ts";
import { type Moment, wallAt } from "../runtime/index.ts";
import type { GuestRecord, Milliseconds } from "./step/index.ts";

/** The times and the data loss shown in `HAResource.status.lastFailover`. No decision depends on them. */
export interface FailoverNotes {
  readonly reason?: string;
  readonly cutTime?: string;
  readonly fenceTime?: string;
  readonly ageOfDataSeconds?: number;
  readonly lossless?: boolean;
}

/**
 * The times and the data loss of the guest's last failover, or undefined if it has had none.
 * @param ranUntil until when the guest may have run on a node, on the monotonic clock
 * @param wroteUntil when a storage failure stopped the guest's writes, in ms since the Unix epoch
 */
export function failoverNotes(
  { failover, command: { data } }: GuestRecord,
  now: Pick<Moment, "elapsedMs" | "wallMs">,
  ranUntil: (node: string) => Milliseconds | undefined,
  wroteUntil = Infinity,
): FailoverNotes | undefined {
  if (failover === undefined) return undefined;
  const { from, fencedAt } = failover;
  const end = ranUntil(from);
  const cut = end === undefined ? undefined : Math.min(wallAt(now, end), wroteUntil);
  const { newest, dataTime } = data ?? {};
  const isKnown = cut !== undefined && dataTime !== undefined && !isInFuture(dataTime, now.wallMs);
  return {
    reason: fencedAt === undefined ? "DataMissing" : "NodeFenced",
    ...(cut !== undefined && { cutTime: rfc3339(cut) }),
    ...(fencedAt !== undefined && { fenceTime: rfc3339(wallAt(now, fencedAt)) }),
    ...(newest === true && { ageOfDataSeconds: 0, lossless: true }),
    ...(isKnown && { ageOfDataSeconds: Math.max(0, Math.round((cut - Date.parse(dataTime)) / 1000)) }),
  };
}
