/** Reads from the nodes' Leases how a guest's last run ended, and which hosts are absent since a cold start. Pure. */
import { nodeOfLease, parseUnseen, parseVanished } from "../../crds/index.ts";
import type { Lease } from "../../lib/kube/index.ts";
import { onceForEach } from "../../lib/memo.ts";
import { named } from "../../lib/named.ts";
import { leaseOf } from "./objects.ts";
import { guestsIn } from "./running.ts";

/**
 * - `Running`: the node's agent lists the guest, and the node is not fenced.
 * - `Vanished`: the guest was running when its host vanished, and that host is still gone.
 * - `Stopped`: the guest has stopped there, or may have.
 */
export type RunEnd = "Running" | "Vanished" | "Stopped";

/** Whether a node is a member whose agent renews its Lease. */
export type IsLive = (node: string) => boolean;

/** How long a host may outlive its last Lease renewal: a few missed renewals, and the error of two clocks. */
const UNREPORTED_MS = 15_000;

const unseenIn = onceForEach(({ metadata }: Lease) => parseUnseen(metadata.annotations));
const vanishedIn = onceForEach(({ metadata }: Lease) => new Set(parseVanished(metadata.annotations)));

export function runEndOf(guest: string, node: string, leases: readonly Lease[]): RunEnd {
  const lease = leaseOf(node, leases);
  if (lease !== undefined && vanishedIn(lease).has(guest)) return "Vanished";
  return guestsIn(lease)?.has(guest) ? "Running" : "Stopped";
}

/** The hosts that no running host has seen since its boot, while that boot is so recent that they may only be slower. */
export function awaitedHosts(leases: readonly Lease[], isLive: IsLive): string[] {
  const reports = live(leases, isLive).map(unseenIn);
  const { sinceBoot = [] } = reports.find(({ waits }) => waits) ?? {};
  return sinceBoot.filter((node) => reports.every((report) => report.sinceBoot.includes(node))).sort();
}

/**
 * Whether a lost node's Lease shows the guests that ran at its end. A host that could not renew the Lease may have
 * stopped them in order: the others heard it for longer, or were being shut down themselves.
 */
export function reportedItsEnd(node: string, leases: readonly Lease[], isLive: IsLive): boolean {
  const witnesses = live(leases, isLive)
    .map(unseenIn)
    .filter(({ sinceBoot }) => !sinceBoot.includes(node));
  if (witnesses.length === 0) return !leases.some((lease) => unseenIn(lease).sinceShutdown.includes(node));
  const heardAt = Math.max(...witnesses.flatMap((witness) => named(witness.heardAt, node) ?? []));
  return heardAt - Date.parse(leaseOf(node, leases)?.spec?.renewTime ?? "") <= UNREPORTED_MS;
}

function live(leases: readonly Lease[], isLive: IsLive): Lease[] {
  return leases.filter(({ metadata }) => isLive(nodeOfLease(metadata.name) ?? ""));
}
