/**
 * Rolls out a new watchdog time-out. No host may have a longer time-out than the leader's fence delay covers, in
 * whatever order settings, statuses and reports arrive. A longer time-out is noted first, then the leader confirms that
 * it waits that long, then hosts get it. A shorter one goes to the hosts first, and the note follows when every host
 * has reported that it has nothing longer. Pure.
 */
import type { Cluster, ClusterNode } from "../../crds/index.ts";
import { saidWatchdog } from "../timings-in-force.ts";
import type { Published } from "./rollout-types.ts";

/** Both in seconds, as `Cluster.status.config` has them. */
export interface WatchdogTimeouts {
  /** What hosts are to set; undefined: they are told none, and arm none. */
  readonly watchdogTimeoutSeconds?: number;
  readonly longestWatchdogTimeoutSeconds: number;
}

/** The longest time-out that the API accepts. Hosts may have it when all notes were lost. */
export const LONGEST_WATCHDOG_SECONDS = 300;

/**
 * The next step of the rollout. Call this again when the step is written.
 *
 * @param accepted whether the settings give safe timings. If not, hosts keep what they have.
 * @param nodes if the answer lowers the note, these must be read from the API server after `cluster`: a host announces
 * a longer time-out before it checks the Cluster a last time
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
  const said = Math.max(0, ...nodes.map(saidWatchdog));
  const stay = (longest: number): WatchdogTimeouts => ({
    ...(given === undefined ? {} : { watchdogTimeoutSeconds: given }),
    longestWatchdogTimeoutSeconds: longest,
  });
  if (noted === undefined) {
    // The value that an earlier version showed. Without that as well, hosts may have any time-out.
    const shown = Math.floor((timings?.watchdog?.milliseconds ?? 0) / 1000);
    const lost = shown === 0 && published !== undefined ? LONGEST_WATCHDOG_SECONDS : 0;
    return stay(Math.max(wanted ?? cluster.spec.ha.watchdogTimeoutSeconds, given ?? 0, said, shown, lost));
  }
  if (wanted === undefined) return stay(Math.max(noted, said));
  // A confirmation of an older note must not count for the new one.
  if (wanted > noted) return stay(awaited >= wanted ? noted : wanted);
  if (wanted > (given ?? 0) && awaited < wanted) return stay(Math.max(noted, said));
  if (wanted !== given) return { watchdogTimeoutSeconds: wanted, longestWatchdogTimeoutSeconds: Math.max(noted, said) };
  const longest = Math.max(wanted, said);
  return stay(longest < noted && !allHaveSaid(nodes, published) ? noted : longest);
}

/** Every host that may follow the published configuration has reported its time-out, or that its device is closed. */
function allHaveSaid(nodes: readonly ClusterNode[], published: Published | undefined): boolean {
  return (published?.config.nodes ?? []).every(({ name }) => {
    const { watchdog } = nodes.find(({ metadata }) => metadata.name === name)?.status ?? {};
    if (watchdog === undefined) return false;
    if (watchdog.longestTimeoutSeconds !== undefined || watchdog.timeoutSeconds !== undefined) return true;
    // An agent of an earlier version. It names a device when its keeper has answered.
    return watchdog.armed === false && watchdog.device !== undefined;
  });
}
