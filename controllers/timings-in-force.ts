/** A cluster's effective failover timings, which HA uses and the membership controller reports. Pure. */
import type { Cluster, ClusterNode } from "../crds/index.ts";
import { corosyncDelay, deriveTimings, type TimingsResult, TOKEN_COEFFICIENT_MS } from "./ha/step/index.ts";

export interface TimingsInput {
  readonly cluster: Cluster;
  /** All declared nodes, because the timings must also hold for a node that is about to join. */
  readonly nodes: readonly ClusterNode[];
  /** The longest token plus consensus timeout of any corosync.conf in use. The Cluster's status may not show it yet. */
  readonly publishedMilliseconds?: number | undefined;
  /** The node has not reported its watchdog, so assume the slowest kind, which fires after twice its timeout. */
  readonly isWatchdogUnreported?: boolean;
  readonly leaseRenewalMilliseconds?: number | undefined;
}

/**
 * Computes the fencing delays from the Cluster's settings or from what the hosts last reported, whichever is slower. A
 * host may have lost the API server before it loaded new settings, or its watchdog may use another timeout than
 * requested.
 */
export function timingsInForce(input: TimingsInput): TimingsResult {
  const { cluster, nodes, leaseRenewalMilliseconds } = input;
  const { tokenMilliseconds, qdevice } = cluster.spec;
  const published = input.publishedMilliseconds ?? slowestPublished(cluster, nodes) ?? 0;
  const delays = nodes.map((node) => runningDelay(node) ?? 0);
  const runsDevice = nodes.some(({ status }) => status?.corosync?.qdeviceFlags !== undefined);
  return deriveTimings({
    nodes: Math.max(1, nodes.length),
    watchdogTimeoutSeconds: longestWatchdog(cluster, nodes),
    watchdogCountsTwice: input.isWatchdogUnreported === true || nodes.some(mayCountTwice),
    tokenMilliseconds,
    slowestCorosyncMilliseconds: Math.max(published, ...delays),
    tokenCoefficientMilliseconds: tokenCoefficientOf(cluster),
    qdevice: qdevice !== undefined || runsDevice,
    ...(leaseRenewalMilliseconds === undefined ? {} : { leaseRenewalMilliseconds }),
  });
}

/**
 * Like `timingsInForce`, but fails until Cluster.status has the hosts' longest watchdog timeout. Fencing by the spec's
 * timeout alone would be unsafe, because a host may use a longer one.
 */
export function timingsToFenceBy(input: TimingsInput): TimingsResult {
  if (input.cluster.status?.config?.longestWatchdogTimeoutSeconds !== undefined) return timingsInForce(input);
  return {
    ok: false,
    reason: "WatchdogUnknown",
    message: "the longest watchdog time-out of the hosts is not known yet; the membership controller finds it out",
  };
}

/** The longest configured, published or reported watchdog timeout, in seconds. */
function longestWatchdog({ spec, status }: Cluster, nodes: readonly ClusterNode[]): number {
  const { watchdogTimeoutSeconds = 0, longestWatchdogTimeoutSeconds = 0 } = status?.config ?? {};
  return Math.max(
    spec.ha.watchdogTimeoutSeconds,
    watchdogTimeoutSeconds,
    longestWatchdogTimeoutSeconds,
    ...nodes.map(reportedWatchdog),
  );
}

/**
 * Whether the node's watchdog may fire only after twice its timeout. Intel's TCO timer does on some boards, and
 * software cannot tell which. An unidentified watchdog could be one.
 */
function mayCountTwice(node: ClusterNode): boolean {
  const identity = node.status?.watchdog?.identity;
  return identity === undefined ? reportedWatchdog(node) > 0 : identity === "iTCO_wdt";
}

/** Corosync's `token_coefficient` (extra token timeout per node) in clusters that older Quorate releases created. */
const FORMER_TOKEN_COEFFICIENT_MS = 650;

/**
 * What corosync adds to its token timeout for each node above two. An existing cluster keeps its value, so that
 * upgrading Quorate does not change its timeouts.
 */
export function tokenCoefficientOf({ spec, status }: Cluster): number {
  const { version, tokenCoefficientMilliseconds } = status?.config ?? {};
  const running = version === undefined ? TOKEN_COEFFICIENT_MS : FORMER_TOKEN_COEFFICIENT_MS;
  return spec.tokenCoefficientMilliseconds ?? tokenCoefficientMilliseconds ?? running;
}

/** The longest watchdog timeout, in seconds, that a node has set or is about to set; 0 if its agent reports none. */
export function reportedWatchdog({ status }: ClusterNode): number {
  const { timeoutSeconds = 0, longestTimeoutSeconds = 0 } = status?.watchdog ?? {};
  return Math.max(timeoutSeconds, longestTimeoutSeconds);
}

/** Corosync's token plus consensus timeout on the node, in ms: how long it needs to form a new membership. */
export function runningDelay({ status }: ClusterNode): number | undefined {
  const { tokenMilliseconds, consensusMilliseconds } = status?.corosync ?? {};
  if (tokenMilliseconds === undefined || consensusMilliseconds === undefined) return undefined;
  return tokenMilliseconds + consensusMilliseconds;
}

/** Corosync's token plus consensus timeout, in ms, in the slowest corosync.conf that any node may still run. */
export function slowestPublished({ status }: Cluster, nodes: readonly ClusterNode[]): number | undefined {
  const { membershipChangeMilliseconds, tokenMilliseconds } = status?.config ?? {};
  if (membershipChangeMilliseconds !== undefined || tokenMilliseconds === undefined)
    return membershipChangeMilliseconds;
  // Older Quorate releases recorded only corosync's token timeout, so compute token plus consensus timeout from it.
  const coefficientMilliseconds = FORMER_TOKEN_COEFFICIENT_MS;
  return corosyncDelay({ nodes: nodes.length, tokenMilliseconds, coefficientMilliseconds });
}
