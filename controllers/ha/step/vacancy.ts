/** Proves that a host rebooted and rejoined corosync without its agent, so that it runs no HA guests. */
import type { FenceObservations, GateParameters } from "./lease-observations.ts";
import type { Milliseconds } from "./types.ts";

/**
 * Whether the node has provably had no agent since it booted, and so runs no HA guests. Its keeper announces this
 * through corosync, and every quorate host that has the node as a member must confirm the announcement.
 *
 * Confirmations count only if made well after the node's last Lease renewal. An earlier one could be outdated: an agent
 * may have started, and the keeper's withdrawal of the announcement may not have arrived yet.
 */
export function isProvenVacant(
  observations: FenceObservations,
  node: string,
  now: Milliseconds,
  { fenceDelay, leaseDuration, reportFreshness }: GateParameters,
): boolean {
  const earliest = (observations[node]?.changedAt ?? now) + leaseDuration + fenceDelay;
  if (now < earliest) return false;
  const reports = Object.values(observations).filter(
    ({ renewed, changedAt, report }) =>
      renewed && now - changedAt <= reportFreshness && report?.quorate === true && report.members.includes(node),
  );
  return (
    reports.length > 0 &&
    reports.every(({ report, saidAfter = 0 }) => report?.vacant?.includes(node) === true && saidAfter >= earliest)
  );
}
