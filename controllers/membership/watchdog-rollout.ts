/**
 * Rolls out a new watchdog timeout, so that no host ever has a longer one than the CRM waits for when fencing. An
 * increase is first recorded in `longestWatchdogTimeoutSeconds`, then acknowledged by the CRM, then given to the hosts.
 * A decrease goes to the hosts first, and the recorded maximum is lowered once every host has reported the shorter
 * timeout. Pure.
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

/** The longest watchdog timeout that the CRD accepts. Assumed for all hosts if the Cluster's status was lost. */
export const LONGEST_WATCHDOG_SECONDS = 300;

/**
 * Computes the next watchdog timeouts for `Cluster.status.config`. Call it again after they are written.
 * @param accepted whether the settings are safe for fencing; if not, hosts keep their timeout
 * @param nodes must be read after `cluster` if the result lowers `longestWatchdogTimeoutSeconds`; a stale ClusterNode
 * could hide that its host is about to set a longer timeout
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
  const longestReported = Math.max(0, ...nodes.map(reportedWatchdog));
  const stay = (longest: number): WatchdogTimeouts => ({
    ...(given === undefined ? {} : { watchdogTimeoutSeconds: given }),
    longestWatchdogTimeoutSeconds: longest,
  });
  if (noted === undefined) {
    // Older releases recorded the watchdog timeout only in `status.timings`. If that is missing too, running hosts may
    // have any timeout up to `LONGEST_WATCHDOG_SECONDS`.
    const shown = Math.floor((timings?.watchdog?.milliseconds ?? 0) / 1000);
    const lost = shown === 0 && published !== undefined ? LONGEST_WATCHDOG_SECONDS : 0;
    return stay(Math.max(wanted ?? cluster.spec.ha.watchdogTimeoutSeconds, given ?? 0, longestReported, shown, lost));
  }
  if (wanted === undefined) return stay(Math.max(noted, longestReported));
  // Before hosts get a longer watchdog timeout, ask the CRM to wait that long when fencing. It confirms by raising
  // `awaited`. Delay the request while `awaited` is high from an earlier change, which would look like a confirmation.
  if (wanted > noted) return stay(awaited >= wanted ? noted : wanted);
  if (wanted > (given ?? 0) && awaited < wanted) return stay(Math.max(noted, longestReported));
  if (wanted !== given)
    return { watchdogTimeoutSeconds: wanted, longestWatchdogTimeoutSeconds: Math.max(noted, longestReported) };
  const longest = Math.max(wanted, longestReported);
  return stay(longest < noted && !allHaveReported(nodes, published) ? noted : longest);
}

/** Whether every host in corosync.conf has reported its watchdog timeout, or that its watchdog is disarmed. */
function allHaveReported(nodes: readonly ClusterNode[], published: Published | undefined): boolean {
  return (published?.config.nodes ?? []).every(({ name }) => {
    const { watchdog } = nodes.find(({ metadata }) => metadata.name === name)?.status ?? {};
    if (watchdog === undefined) return false;
    if (watchdog.longestTimeoutSeconds !== undefined || watchdog.timeoutSeconds !== undefined) return true;
    // Trust `armed: false` only with a `device`: older agents also report false if the watchdog's state is unknown.
    return watchdog.armed === false && watchdog.device !== undefined;
  });
}
