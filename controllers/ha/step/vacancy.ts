/** Proves that a host rebooted and rejoined corosync without its agent, so that it runs no HA guests. */
import type { FenceObservations, GateParameters } from "./lease-observations.ts";
import type { Milliseconds } from "./types.ts";

/**
 * Whether the node has provably had no agent since it booted, and so runs no HA guests. Its keeper announces this
 * vacancy to the other hosts, and every quorate host that lists the node as a corosync member must report it.
 *
 * Before a guest starts, the keeper withdraws the announcement and the agent renews its Lease. So only reports made
 * well after the last renewal count: by then a withdrawal would have arrived, or corosync would have dropped the node.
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
