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
  /**
   * Why this boot lost its Lease permanently: it was taken while guests may have run here. Such a boot never has it
   * again.
   */
  readonly lost?: string;
}

export interface LeaseSeen {
  /** `earlier`: an earlier boot of this host. */
  readonly holder: "self" | "earlier" | "crm" | "other" | "none";
  readonly epoch: number;
  /** Of this boot; absent when the Lease has none, or that of another boot. */
  readonly beat?: Milliseconds;
}

/**
 * - `known`: the Lease is as this boot left it, or this boot has never held it.
 * - `missing`: there is none. So nobody has taken it either.
 * - `taken`: somebody else has a later epoch, or had one.
 * - `wentBack`: it is older than what this boot wrote, so the store went back in time.
 */
export type LeaseVerdict = "known" | "missing" | "taken" | "wentBack";

export function judgeLease(past: LeaseHistory | undefined, seen: LeaseSeen | undefined): LeaseVerdict {
  if (seen === undefined) return "missing";
  if (past === undefined) return "known";
  if (seen.epoch < past.epoch) return "wentBack";
  // If this boot holds the Lease with a later epoch, it wrote that itself and the answer was lost.
  if (seen.epoch > past.epoch) return seen.holder === "self" ? "known" : "taken";
  // No other holder can have this epoch. So the store went back, and then somebody took the Lease under an old number.
  if (seen.holder === "crm" || seen.holder === "other") return "taken";
  return seen.beat === undefined || seen.beat < past.beat ? "wentBack" : "known";
}
