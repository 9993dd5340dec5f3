/**
 * Derives all failover delays from the watchdog timeout and corosync's token. A guest never runs twice because
 *
 *     M (1 - rho) >= (T + F + W) (1 + rho) + guard
 *
 * M is how long a majority must report a node absent before its Lease is taken, and rho is the clock rate error. The
 * right side is how long the host can survive: T until its corosync loses quorum, F while its last proof of quorum is
 * valid, and W until the watchdog fires.
 *
 * A host also needs ping replies, at most D old, from members with enough votes. So silence is a proof too, and its
 * delay has D in place of T. D does not grow with the cluster.
 *
 * Without quorum, a host pets for F_L after each Lease renewal. So the Lease must also be unchanged for L:
 *
 *     L (1 - rho) >= (F_L + W) (1 + rho) + guard
 */

import { CLOSING_RENEWAL_MS } from "../../../crds/index.ts";

/** A duration in milliseconds, and why it is that long. */
export interface Derived {
  readonly milliseconds: number;
  readonly because: string;
}

export interface Timings {
  /** The maximum time until corosync on a disconnected host loses quorum (T in the file header). */
  readonly membershipChange: Derived;
  /** The keeper pets the watchdog only if corosync confirmed quorum at most this long ago (F in the file header). */
  readonly quorumProofAge: Derived;
  /** The maximum time from the last pet of the watchdog to the host's reset (W in the file header). */
  readonly watchdog: Derived;
  /** How long a majority must continuously report a node absent from corosync to fence it (M in the file header). */
  readonly fenceDelay: Derived;
  /**
   * The keeper trusts corosync's quorum only if hosts with enough votes have answered its pings within this time (D in
   * the file header).
   */
  readonly contactAge: Derived;
  /** A node may be fenced once hosts with a majority of the votes have had no packet from it for this long. */
  readonly silenceDelay: Derived;
  /** How long a host without quorum pets its watchdog after sending a successful Lease renewal (F_L in the header). */
  readonly leaseAge: Derived;
  /** How long a node's Lease must be unchanged before the node is fenced (L in the file header). */
  readonly leaseDuration: Derived;
  /** How often an agent renews its Lease, which also publishes its host's corosync membership. */
  readonly leaseRenewal: Derived;
  /** How long the corosync membership in a Lease stays valid. A longer gap in renewals restarts the wait to fence. */
  readonly reportFreshness: Derived;
  /** The maximum time from a host's disconnection to the first start command on another node. */
  readonly recoveryBound: Derived;
}

export interface TimingSettings {
  readonly nodes: number;
  /** The timeout of the hosts' watchdogs. Default: 10. */
  readonly watchdogTimeoutSeconds?: number;
  /** Corosync's token timeout. Default: 3000. */
  readonly tokenMilliseconds?: number;
  /** What corosync adds to its token timeout for each node above two. Default: `TOKEN_COEFFICIENT_MS`. */
  readonly tokenCoefficientMilliseconds?: number;
  /**
   * The cluster has a QDevice (an external vote), so a cut-off host may keep quorum `QDEVICE_SYNC_TIMEOUT_MS` longer.
   */
  readonly qdevice?: boolean;
  /** Some host's watchdog may fire only after twice its timeout, as Intel's iTCO can. */
  readonly watchdogCountsTwice?: boolean;
  /** How long after its timeout a host's watchdog may fire. Default: see `latenessOf`. */
  readonly watchdogGranularityMilliseconds?: number;
  /** While a new corosync.conf is rolled out: the longest token plus consensus timeout that any host still uses. */
  readonly slowestCorosyncMilliseconds?: number;
  /** How often agents renew their Leases. Default: 2000. */
  readonly leaseRenewalMilliseconds?: number;
}

export type TimingsResult =
  | { readonly ok: true; readonly timings: Timings }
  | { readonly ok: false; readonly reason: string; readonly message: string };

/** The assumed maximum rate error of a clock. Quartz drifts far less, but a virtual machine's clock may be slewed. */
export const CLOCK_RATE_ERROR = 0.001;
/**
 * Added to corosync's token timeout for each node above two. Corosync's default of 650 is needlessly slow: the token
 * passes tens of nodes in milliseconds.
 */
export const TOKEN_COEFFICIENT_MS = 125;
const CONSENSUS_FACTOR = 1.2;
const PROOF_AGE = 1000;
/**
 * How long (ms) a host without quorum keeps petting its watchdog after a Lease renewal. It outlasts three failed
 * renewals without delaying a failover. It is fixed, because a cut-off host would not learn of a new value.
 */
const LEASE_AGE = 4000;
/**
 * How long (ms) the keeper trusts corosync's quorum after hosts with enough votes last answered this host's pings.
 * Corosync itself can take longer to notice that the host is cut off. The value is long enough to tolerate a reply that
 * takes a second, the keeper's half-second polling, and two lost pings in a row on all links.
 */
const CONTACT_AGE = 3500;
/** The time (ms) from a lost host's last corosync ping until another host's poll notices the silence. */
const SILENCE_DELAY = 600;
const GUARD = 500;
/**
 * The keeper polls corosync, and the agent polls the keeper, twice a second each. So a reported membership can be this
 * old.
 */
const ANSWER_AGE = 1000;
/** The time (ms) from a change of the corosync membership until the CRM sees it in an agent's Lease. */
const REPORT_DELAY = 250;
/** The time (ms) for the two Lease renewals by which other hosts confirm a node's absence after the fencing delay. */
const CLOSING_DELAY = 2 * CLOSING_RENEWAL_MS + 50;
/** The time (ms) from proving a node off until another node's agent sees the command to start its guest. */
const ACT_DELAY = 250;
/**
 * The QDevice's `timeout` and `sync_timeout`; corosync's defaults are 10 s and 30 s.
 * - A cut-off host loses the QDevice's vote within 1.6 x `timeout`: 0.8 x until a heartbeat, and 0.8 x for the reply.
 * - After a membership change, corosync keeps its quorum state for up to `sync_timeout`, until the QDevice votes.
 * - `sync_timeout` must exceed the 1.2 x `timeout` after which corosync-qnetd drops a lost host and votes again.
 */
export const QDEVICE_TIMEOUT_MS = 3_000;
export const QDEVICE_SYNC_TIMEOUT_MS = 4_000;

/** How long after its timeout a watchdog may fire, in ms. The i6300esb, common in virtual machines, runs 1.7 % slow. */
function latenessOf(timeoutSeconds: number): number {
  return Math.max(250, 20 * timeoutSeconds);
}

export interface TokenSettings {
  readonly nodes: number;
  readonly tokenMilliseconds: number;
  readonly coefficientMilliseconds: number;
}

/** Corosync's actual token timeout in ms, which grows with the number of nodes. */
export function effectiveToken({ nodes, tokenMilliseconds, coefficientMilliseconds }: TokenSettings): number {
  return tokenMilliseconds + Math.max(0, nodes - 2) * coefficientMilliseconds;
}

/** The token plus consensus timeout: how long corosync needs to form a new membership after losing a host. */
export function corosyncDelay(settings: TokenSettings): number {
  const token = effectiveToken(settings);
  return token + Math.ceil(token * CONSENSUS_FACTOR);
}

/** Derives the failover timings. Settings out of range are refused, never clamped. */
export function deriveTimings(settings: TimingSettings): TimingsResult {
  const { nodes } = settings;
  const watchdogTimeoutSeconds = settings.watchdogTimeoutSeconds ?? 10;
  const tokenMilliseconds = settings.tokenMilliseconds ?? 3000;
  const countedSeconds = watchdogTimeoutSeconds * (settings.watchdogCountsTwice === true ? 2 : 1);
  const granularity = settings.watchdogGranularityMilliseconds ?? latenessOf(countedSeconds);
  const renewal = settings.leaseRenewalMilliseconds ?? 2000;
  const refusal = refuse(nodes, watchdogTimeoutSeconds, tokenMilliseconds, renewal, granularity);
  if (refusal) return { ok: false, ...refusal };

  const coefficientMilliseconds = settings.tokenCoefficientMilliseconds ?? TOKEN_COEFFICIENT_MS;
  const token = effectiveToken({ nodes, tokenMilliseconds, coefficientMilliseconds });
  const asked = corosyncDelay({ nodes, tokenMilliseconds, coefficientMilliseconds });
  const slowest = Math.max(asked, settings.slowestCorosyncMilliseconds ?? 0);
  const device = settings.qdevice === true ? QDEVICE_SYNC_TIMEOUT_MS : 0;
  const t = slowest + device;
  const w = countedSeconds * 1000 + granularity;
  const m = leastFenceDelay(t, PROOF_AGE, w);
  const silence = leastFenceDelay(CONTACT_AGE, PROOF_AGE, w);
  const l = leastFenceDelay(LEASE_AGE, 0, w);
  const timings: Timings = {
    membershipChange: {
      milliseconds: t,
      because: `token ${tokenMilliseconds} ms + ${Math.max(0, nodes - 2)} x ${coefficientMilliseconds} ms for ${nodes} nodes = ${token} ms, and consensus ${CONSENSUS_FACTOR} x that${slowest > asked ? `; but a host may still run a slower configuration, with ${slowest} ms for both` : ""}${device > 0 ? `, and ${device} ms in which the QDevice's vote may still be counted` : ""}`,
    },
    quorumProofAge: {
      milliseconds: PROOF_AGE,
      because: `the keeper pets with a proof of quorum of at most ${PROOF_AGE} ms`,
    },
    watchdog: {
      milliseconds: w,
      because: `time-out ${watchdogTimeoutSeconds} s, ${countedSeconds > watchdogTimeoutSeconds ? "counted twice for an iTCO or unidentified watchdog, " : ""}and ${granularity} ms of granularity`,
    },
    fenceDelay: {
      milliseconds: m,
      because: `a cut-off host is reset within ${t} + ${PROOF_AGE} + ${w} ms; with a clock error of ${CLOCK_RATE_ERROR * 1000} per mille on both sides and a guard of ${GUARD} ms`,
    },
    contactAge: {
      milliseconds: CONTACT_AGE,
      because: `the keeper pets only while members with enough votes answer pings that are at most ${CONTACT_AGE} ms old`,
    },
    silenceDelay: {
      milliseconds: silence,
      because: `a host that no majority reaches is reset within ${CONTACT_AGE} + ${PROOF_AGE} + ${w} ms; with the same clock error and guard`,
    },
    leaseAge: {
      milliseconds: LEASE_AGE,
      because: `a host without quorum lives while a renewal of its lease was sent at most ${LEASE_AGE} ms ago`,
    },
    leaseDuration: {
      milliseconds: l,
      because: `a host whose lease is not renewed any more is reset within ${LEASE_AGE} + ${w} ms; with the same clock error and guard`,
    },
    leaseRenewal: {
      milliseconds: renewal,
      because:
        "an agent renews this often, at once when its membership changes, and some times in a row when a proof can end",
    },
    reportFreshness: {
      milliseconds: 3 * renewal,
      because: "three renewals; one lost write must not start the proof again",
    },
    // With a QDevice, the worst-case failover time cannot assume the shorter fence delay `silenceDelay`. That delay
    // needs a majority of votes to report no packets from the lost node, and a QDevice sends no reports.
    recoveryBound: recoveryBound(t, m, device === 0 ? silence : Number.POSITIVE_INFINITY, l),
  };
  return checkTimings(timings) ?? { ok: true, timings };
}

/** The worst-case failover time, from `membershipChange` t, `fenceDelay` m, `silenceDelay` s and `leaseDuration` l. */
function recoveryBound(t: number, m: number, s: number, l: number): Derived {
  const known = t + ANSWER_AGE + REPORT_DELAY;
  // The time to prove that the lost node was out of the corosync membership for `fenceDelay` (m). `ANSWER_AGE` is added
  // because an agent's last reading of the membership can be that old.
  const byMembership = known + m + ANSWER_AGE;
  const bySilence = Math.max(SILENCE_DELAY + s, known);
  const [proof, because] =
    bySilence < byMembership
      ? [
          bySilence,
          `${SILENCE_DELAY} ms until the others notice the silence, ${s} ms of it, but at least ${known} ms until they report a membership without the node`,
        ]
      : [
          byMembership,
          `${t} ms until the others know, ${ANSWER_AGE + REPORT_DELAY} ms to report it, ${m} ms of proof, ${ANSWER_AGE} ms for the age of its last report`,
        ];
  const isLeaseLast = REPORT_DELAY + l > proof;
  return {
    milliseconds: Math.max(proof, REPORT_DELAY + l) + CLOSING_DELAY + ACT_DELAY,
    because: `${isLeaseLast ? `${l} ms after the last renewal of the lease, ${REPORT_DELAY} ms to see it` : because}, ${CLOSING_DELAY} ms for the reports it ends with, ${ACT_DELAY} ms to act`,
  };
}

/** Checks that a lost host's watchdog resets it before any fencing delay ends. Returns undefined if so. */
export function checkTimings(timings: Timings): Extract<TimingsResult, { ok: false }> | undefined {
  const { membershipChange, contactAge, quorumProofAge, leaseAge, watchdog } = timings;
  const proof = quorumProofAge.milliseconds;
  for (const [name, delay, noticed, lastPet] of [
    ["fence delay", timings.fenceDelay, membershipChange, proof],
    ["silence delay", timings.silenceDelay, contactAge, proof],
    ["lease duration", timings.leaseDuration, leaseAge, 0],
  ] as const) {
    const needed = leastFenceDelay(noticed.milliseconds, lastPet, watchdog.milliseconds);
    if (delay.milliseconds >= needed) continue;
    return {
      ok: false,
      reason: "FenceDelayTooShort",
      message: `a ${name} of ${delay.milliseconds} ms could recover guests of a host that is not yet reset; it must be at least ${needed} ms`,
    };
  }
  return undefined;
}

function leastFenceDelay(t: number, f: number, w: number): number {
  return Math.ceil(((t + f + w) * (1 + CLOCK_RATE_ERROR) + GUARD) / (1 - CLOCK_RATE_ERROR));
}

function refuse(
  nodes: number,
  watchdogTimeoutSeconds: number,
  token: number,
  renewal: number,
  granularity: number,
): { reason: string; message: string } | undefined {
  if (!Number.isInteger(nodes) || nodes < 1)
    return { reason: "InvalidNodeCount", message: `${nodes} is not a valid number of nodes` };
  if (!Number.isInteger(watchdogTimeoutSeconds) || watchdogTimeoutSeconds < 5 || watchdogTimeoutSeconds > 300) {
    return {
      reason: "WatchdogOutOfRange",
      message: `a watchdog of ${watchdogTimeoutSeconds} s is refused: below 5 s a busy host is reset for nothing, above 300 s no recovery is worth it; set spec.ha.watchdogTimeoutSeconds to 5..300`,
    };
  }
  if (!Number.isFinite(token) || token < 1000 || token > 60_000) {
    return {
      reason: "TokenOutOfRange",
      message: `a token of ${token} ms is refused: corosync needs at least 1000 ms, and above 60000 ms a cut is not noticed in time; set spec.tokenMilliseconds to 1000..60000`,
    };
  }
  if (granularity < 0 || granularity > watchdogTimeoutSeconds * 1000) {
    return {
      reason: "WatchdogTooCoarse",
      message: `a watchdog granularity of ${granularity} ms is refused for a time-out of ${watchdogTimeoutSeconds} s`,
    };
  }
  if (!Number.isFinite(renewal) || renewal < 500 || 3 * renewal > watchdogTimeoutSeconds * 1000 + token) {
    return {
      reason: "RenewalOutOfRange",
      message: `renewing leases every ${renewal} ms is refused: it must be 500 ms or more, and three of them shorter than watchdog and token together`,
    };
  }
  return undefined;
}
