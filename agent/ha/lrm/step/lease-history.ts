/**
 * Compares the node's Lease with what this boot of the host remembers of it. The memory outlives the agent: a restarted
 * agent in the same boot knows what the previous one held.
 */
import type { Milliseconds } from "./types.ts";

export interface LeaseHistory {
  /** The highest epoch under which this boot held its Lease. */
  readonly epoch: number;
  /** The newest beat of this boot that the API server accepted. */
  readonly beat: Milliseconds;
  /** Set, with the reason, if the Lease was taken while guests may have run here. This boot never holds it again. */
  readonly lost?: string;
}

export interface LeaseSeen {
  /** `earlier`: an earlier boot of this host. */
  readonly holder: "self" | "earlier" | "crm" | "other" | "none";
  readonly epoch: number;
  /** The Lease's heartbeat, if this boot wrote it. */
  readonly beat?: Milliseconds;
}

/**
 * - `known`: the Lease is as this boot left it, or this boot has never held it.
 * - `missing`: the Lease does not exist, so it has not been taken.
 * - `taken`: another holder has or had a later epoch.
 * - `wentBack`: the Lease is older than this boot's last write, so etcd was restored.
 */
export type LeaseVerdict = "known" | "missing" | "taken" | "wentBack";

export function judgeLease(past: LeaseHistory | undefined, seen: LeaseSeen | undefined): LeaseVerdict {
  if (seen === undefined) return "missing";
  if (past === undefined) return "known";
  if (seen.epoch < past.epoch) return "wentBack";
  // If this boot holds the Lease with a later epoch, it wrote that itself and the answer was lost.
  if (seen.epoch > past.epoch) return seen.holder === "self" ? "known" : "taken";
  // Another holder can have this boot's epoch only if it took the Lease after an etcd restore.
  if (seen.holder === "crm" || seen.holder === "other") return "taken";
  return seen.beat === undefined || seen.beat < past.beat ? "wentBack" : "known";
}
