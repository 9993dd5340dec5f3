/**
 * Rolls out a new watchdog timeout. No host may have a longer timeout than the leader's fence delay covers, in whatever
 * order settings, statuses and reports arrive. An increase is first recorded in `longestWatchdogTimeoutSeconds`, then
 * confirmed by the leader, then given to the hosts. A decrease goes to the hosts first, and the recorded maximum is
 * lowered once every host has reported that it has no longer timeout. Pure.
 */
import type { Cluster, ClusterNode } from "../../crds/index.ts";
import { reportedWatchdog } from "../timings-in-force.ts";
import type { Published } from "./rollout-types.ts";

/** The watchdog fields of `Cluster.status.config`. */
export interface WatchdogTimeouts {
  /** The timeout that hosts should set. While it is undefined, they do not arm their watchdogs. */
  readonly watchdogTimeoutSeconds?: number;
  readonly longestWatchdogTimeoutSeconds: number;
}

/** The longest timeout that the API accepts. It is assumed for all hosts when the recorded timeouts were lost. */
export const LONGEST_WATCHDOG_SECONDS = 300;

/**
 * Returns the next step of the rollout. Call it again after the result is written.
 *
 * @param accepted whether the settings give safe timings; if not, hosts keep their timeout
 * @param nodes if the result lowers the recorded maximum, these must be read from the API server after `cluster`,
 * because a host announces a longer timeout before its last check of the Cluster
 */
export function watchdogTimeouts(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
  published: Published | undefined,
  accepted: boolean,
): WatchdogTimeouts {
  const { config, awaitedWatchdogTimeoutSeconds: awaited = 0, timings } = cluster.status ?? {};
  const { watchdogTimeoutSeconds: given, longestWatchdogTimeoutSeconds: noted } = config ?? {};
  const wanted = accepted ? cluster.spec.ha.watchdogTimeoutSeconds : given;
  const said = Math.max(0, ...nodes.map(reportedWatchdog));
  const stay = (longest: number): WatchdogTimeouts => ({
    ...(given === undefined ? {} : { watchdogTimeoutSeconds: given }),
    longestWatchdogTimeoutSeconds: longest,
  });
  if (noted === undefined) {
    // Fall back to `status.timings`, as earlier releases wrote it. Without that too, hosts may have any timeout.
    const shown = Math.floor((timings?.watchdog?.milliseconds ?? 0) / 1000);
    const lost = shown === 0 && published !== undefined ? LONGEST_WATCHDOG_SECONDS : 0;
    return stay(Math.max(wanted ?? cluster.spec.ha.watchdogTimeoutSeconds, given ?? 0, said, shown, lost));
  }
  if (wanted === undefined) return stay(Math.max(noted, said));
  // The leader's confirmation of an earlier maximum must not count for the new one.
  if (wanted > noted) return stay(awaited >= wanted ? noted : wanted);
  if (wanted > (given ?? 0) && awaited < wanted) return stay(Math.max(noted, said));
  if (wanted !== given) return { watchdogTimeoutSeconds: wanted, longestWatchdogTimeoutSeconds: Math.max(noted, said) };
  const longest = Math.max(wanted, said);
  return stay(longest < noted && !allHaveReported(nodes, published) ? noted : longest);
}

/** Every host that may follow the published configuration has reported its time-out, or that its device is closed. */
function allHaveReported(nodes: readonly ClusterNode[], published: Published | undefined): boolean {
  return (published?.config.nodes ?? []).every(({ name }) => {
    const { watchdog } = nodes.find(({ metadata }) => metadata.name === name)?.status ?? {};
    if (watchdog === undefined) return false;
    if (watchdog.longestTimeoutSeconds !== undefined || watchdog.timeoutSeconds !== undefined) return true;
    // An agent of an earlier release reports a device only after its keeper has answered.
    return watchdog.armed === false && watchdog.device !== undefined;
  });
}
