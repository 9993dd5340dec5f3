import type { CmapEntries, QuorumState } from "./corosync-library/index.ts";

/** Operations that the keeper serves without querying corosync. */
const WATCHDOG_OPERATIONS = ["hello", "status", "arm", "disarm", "expire", "clock", "renewed", "override"] as const;

/**
 * The protocol of the keeper's socket: requests and replies, each a JSON object on one line.
 *
 * - `hello`: returns the keeper's release and pid.
 * - `status`: returns the watchdog's state.
 * - `arm`: opens the watchdog. Requires a fresh proof of quorum.
 * - `disarm`: closes the watchdog and verifies that it stopped. Refused after `expire`.
 * - `expire`: stops petting until the host is reset. Survives a restart of the keeper.
 * - `quorum`: returns corosync's quorum state and its age. A stale state is refreshed if corosync answers promptly.
 * - `cmap`: reads corosync's configuration and link statistics.
 * - `clock`: returns the keeper's clock, for use in `renewed` and `override`.
 * - `renewed`: the API server accepted a renewal of the node's Lease. `sentAtMs` is the keeper's clock, read before the
 *   renewal was sent. While that is recent, nobody else can hold the Lease, and the keeper pets without quorum. Like
 *   `arm`, it withdraws the announcement that no agent has run in this boot.
 * - `override`: records a quorum override, or clears it if the field is absent. After its expiry, quorum counts only
 *   with the normal majority, so that a partitioned host does not stay quorate alone indefinitely. Survives a restart
 *   of the keeper.
 */
export const OPERATIONS = [...WATCHDOG_OPERATIONS, "quorum", "cmap"] as const;
export type Operation = (typeof OPERATIONS)[number];

export interface Request {
  op: Operation;
  /** For the `renewed` request: the keeper's clock just before the agent sent its Lease renewal to the API server. */
  sentAtMs?: number;
  /** For the `override` request: when the Cluster's `spec.quorumOverride` ends. Absent clears it. */
  override?: OverrideLimit;
}

export interface OverrideLimit {
  /** When the Cluster's `spec.quorumOverride` expires. For display only: the keeper distrusts the wall clock. */
  expirationTime: string;
  /** When the Cluster's `spec.quorumOverride` expires, on the keeper's monotonic clock. */
  endsAtMs: number;
  /** After `Cluster.spec.quorumOverride` expires, the keeper accepts corosync's quorum only with this many votes. */
  neededVotes: number;
}

export interface Hello {
  ok: true;
  /** The keeper's version, from the `--release` argument in its systemd unit. */
  release: string;
  protocol: 1;
  pid: number;
}

export interface KeeperStatus {
  ok: true;
  /** Whether the watchdog is armed. Also true if the keeper's state file is unreadable, so only false is certain. */
  armed: boolean;
  /** Wall-clock time at which the watchdog was armed. */
  since?: string;
  /** The keeper has irrevocably stopped petting: the host resets within one watchdog timeout of the last pet. */
  expiring: boolean;
  /** The host should have been reset in this boot, but was not: it was suspended, or its watchdog does not work. */
  outlived?: true;
  device: string;
  identity?: string;
  /** The watchdog's actual timeout, absent while it is closed. Arming fails if it exceeds the configured one. */
  timeoutSeconds?: number;
  /** The watchdog timeout that this keeper is configured to set. Older keepers do not report it. */
  askedSeconds?: number;
  /** Whether the watchdog driver has `nowayout` set, so that it cannot be disarmed until the next boot. */
  nowayout?: boolean;
  /** The keeper has a proof of quorum that is recent enough for a pet. */
  quorate: boolean;
  /** Corosync reports quorum, but that may be outdated, because it recently stalled beyond its token timeout. */
  settling?: true;
  /** Age of the latest proof of quorum. Absent if the keeper has none. */
  proofAgeMs?: number;
  /** Time since this keeper process last petted the watchdog. */
  petAgeMs?: number;
  /**
   * How long after a Lease renewal was sent the keeper may pet the watchdog without quorum. Absent if petting always
   * requires quorum, as in older keepers.
   */
  leaseMaxAgeMs?: number;
  /** Set while the keeper has no proof of quorum, and pets only because the node's Lease was recently renewed. */
  livesByLease?: true;
  /** The expiry time of `Cluster.spec.quorumOverride`, as last sent to the keeper. */
  overrideExpirationTime?: string;
  /** Whether systemd also holds the watchdog device open. Otherwise a keeper crash closes it, restarting its timer. */
  held: boolean;
  error?: string | undefined;
}

export interface QuorumReply {
  ok: true;
  /** Corosync's state. `Unresponsive`: a query timed out, so quorum is unknown. `Unknown`: it cannot be queried. */
  state: "Running" | "Stopped" | "Unresponsive" | "Unknown";
  /** Time since the start of the corosync query behind this reply. */
  ageMs?: number;
  message?: string;
  quorum?: QuorumState;
  /** The corosync node ids of the hosts that announce that no agent has run on them since boot. */
  vacant?: number[];
  /** Which hosts answer corosync's pings. Present only if the keeper uses the pings to verify corosync's quorum. */
  contact?: {
    /** How recently a member must have answered a corosync ping to count as reachable. */
    maxAgeMs: number;
    /** Members with enough votes for quorum currently answer this host's pings. */
    inTouch: boolean;
    /** Time since the last corosync ping from each other host. */
    silences: [nodeId: number, milliseconds: number][];
  };
}

export type CmapReply = { ok: true } & CmapEntries;

export interface ClockReply {
  ok: true;
  nowMs: number;
}

export interface Refusal {
  ok: false;
  /** A stable CamelCase code for the refusal. */
  reason: string;
  message: string;
}

export type Reply = Hello | KeeperStatus | QuorumReply | CmapReply | ClockReply | Refusal;

/** Any request to the keeper except `quorum` and `cmap`, which only relay corosync's answers. */
export type WatchdogRequest = Request & { op: (typeof WATCHDOG_OPERATIONS)[number] };

/** Thrown when the keeper rejects a request, such as arming without quorum. The client gets an error reply. */
export class Refused extends Error {
  readonly reason: string;

  constructor(reason: string, message: string) {
    super(message);
    this.name = "Refused";
    this.reason = reason;
  }
}
