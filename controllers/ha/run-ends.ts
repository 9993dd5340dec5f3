/** Reads from the nodes' Leases how a guest's last run ended, and which hosts are absent since a cold start. Pure. */
import { nodeOfLease, parseUnseen, parseVanished } from "../../crds/index.ts";
import type { Lease } from "../../lib/kube/index.ts";
import { onceForEach } from "../../lib/memo.ts";
import { leaseOf } from "./objects.ts";
import { guestsIn } from "./running.ts";

/**
 * - `Running`: the node's agent lists the guest, and the node is not fenced.
 * - `Vanished`: the guest was running when its host vanished, and that host is still gone.
 * - `Unobserved`: its host was last seen when hosts were being shut down, so it may have stopped the guest in order.
 * - `Stopped`: anything else.
 */
export type RunEnd = "Running" | "Vanished" | "Unobserved" | "Stopped";

/** What is known of a host that no running host has seen since its own boot. */
export interface ColdStart {
  /** The other hosts have booted so recently that this one may only be slower. */
  readonly isAwaited: boolean;
  readonly followsShutdown: boolean;
}

const unseenIn = onceForEach(({ metadata }: Lease) => parseUnseen(metadata.annotations));
const vanishedIn = onceForEach(({ metadata }: Lease) => new Set(parseVanished(metadata.annotations)));

/** The hosts that have been absent since all hosts were off. @param isLive whether a node's agent renews its Lease */
export function absentSinceColdStart(
  leases: readonly Lease[],
  isLive: (node: string) => boolean,
): Map<string, ColdStart> {
  const live = leases.filter(({ metadata }) => isLive(nodeOfLease(metadata.name) ?? "")).map(unseenIn);
  const absent = (live[0]?.sinceBoot ?? []).filter((node) => live.every(({ sinceBoot }) => sinceBoot.includes(node)));
  const isAwaited = live.some(({ waits }) => waits);
  // A silent agent's last report still counts here, so that its restart cannot make a loss acceptable.
  const followsShutdown = (node: string) => leases.some((lease) => unseenIn(lease).sinceShutdown.includes(node));
  return new Map(absent.map((node) => [node, { isAwaited, followsShutdown: followsShutdown(node) }]));
}

export function runEndOf(guest: string, node: string, leases: readonly Lease[], coldStart?: ColdStart): RunEnd {
  const lease = leaseOf(node, leases);
  if (lease !== undefined && vanishedIn(lease).has(guest))
    return coldStart?.followsShutdown ? "Unobserved" : "Vanished";
  return guestsIn(lease)?.has(guest) ? "Running" : "Stopped";
}
