/** The proof that a member has rebooted, and has had no agent since. */
import type { FenceObservations, GateParameters } from "./lease-observations.ts";
import type { Milliseconds } from "./types.ts";

/**
 * Whether all fresh reports that list the node relay its keeper's announcement of a boot without an agent. A keeper
 * withdraws that before it arms, and guests start only after a renewal under an armed watchdog. So the reports must
 * follow the last renewal by long enough for a withdrawal to arrive, or for corosync to drop the node.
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
