/** Detects a fence or an etcd restore, by comparing the node's Lease with the host's last write since it booted. */
import type { Milliseconds } from "./types.ts";

export interface LeaseHistory {
  /** The highest `leaseTransitions` with which this host has held its Lease since it booted. */
  readonly epoch: number;
  /** The monotonic timestamp in the last Lease renewal that the API server accepted. */
  readonly beat: Milliseconds;
  /** Why this host lost its Lease, if that happened while it may have been running guests. Cleared by a reboot. */
  readonly lost?: string;
}

export interface LeaseSeen {
  /** Who holds the Lease. `self`: this host since its last boot. `earlier`: this host before that. */
  readonly holder: "self" | "earlier" | "crm" | "other" | "none";
  readonly epoch: number;
  /** The monotonic timestamp of the Lease's last renewal, if this host wrote it since booting. */
  readonly beat?: Milliseconds;
}

/**
 * - `known`: the Lease is as this host left it, or the host has not held it since booting.
 * - `missing`: the Lease does not exist, so it has not been taken.
 * - `taken`: another holder has acquired it since, even if it is free again.
 * - `wentBack`: the Lease is older than this host's last write, so etcd was restored.
 */
export type LeaseVerdict = "known" | "missing" | "taken" | "wentBack";

export function judgeLease(past: LeaseHistory | undefined, seen: LeaseSeen | undefined): LeaseVerdict {
  if (seen === undefined) return "missing";
  if (past === undefined) return "known";
  if (seen.epoch < past.epoch) return "wentBack";
  // A higher epoch means another holder took the Lease, unless this host acquired it and the API's reply was lost.
  if (seen.epoch > past.epoch) return seen.holder === "self" ? "known" : "taken";
  // A new holder can have the epoch that this host had, if an etcd restore lowered the epoch in between.
  if (seen.holder === "crm" || seen.holder === "other") return "taken";
  return seen.beat === undefined || seen.beat < past.beat ? "wentBack" : "known";
}
