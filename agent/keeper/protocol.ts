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
  /** For `renewed`: the keeper's clock just before the Lease renewal was sent. */
  sentAtMs?: number;
  /** For `override`: the quorum override in force. Absent clears it. */
  override?: OverrideLimit;
}

export interface OverrideLimit {
  /** The override's expiry from the Cluster's spec. For display only: the keeper does not trust the wall clock. */
  expirationTime: string;
  /** The override's expiry on the keeper's clock. */
  endsAtMs: number;
  /** Votes required after the override expires: the majority of all votes. */
  neededVotes: number;
}

export interface Hello {
  ok: true;
  /** The release of the program, as given by its unit. */
  release: string;
  protocol: 1;
  pid: number;
}

export interface KeeperStatus {
  ok: true;
  /** The watchdog is armed according to the state file, or the file cannot be read. False is certain. */
  armed: boolean;
  /** Wall-clock time at which the watchdog was armed. */
  since?: string;
  /** `expire` was ordered: the host resets at the latest one time-out after its last pet. */
  expiring: boolean;
  /** The host should have been reset in this boot, but was not: it was suspended, or its watchdog does not work. */
  outlived?: true;
  device: string;
  identity?: string;
  /** The timeout read back from the device, absent while it is closed. Arming fails if it exceeds `askedSeconds`. */
  timeoutSeconds?: number;
  /** The configured time-out in seconds that this process sets on a device. Absent from earlier versions. */
  askedSeconds?: number;
  /** A watchdog that cannot be closed again before the next boot. */
  nowayout?: boolean;
  /** The keeper has a proof of quorum that is recent enough for a pet. */
  quorate: boolean;
  /** Corosync reports quorum, but is temporarily distrusted after a freeze longer than its token timeout. */
  settling?: true;
  /** Age of the latest proof of quorum. Absent if the keeper has none. */
  proofAgeMs?: number;
  /** Time since this keeper process last petted the watchdog. */
  petAgeMs?: number;
  /**
   * Without quorum, the keeper still pets if the last Lease renewal was sent at most this long ago. Absent if petting
   * requires quorum, as it does in older keepers.
   */
  leaseMaxAgeMs?: number;
  /** Without quorum, the watchdog is petted because the node's Lease is renewed. */
  livesByLease?: true;
  /** Expiry of the quorum override that the keeper has recorded. */
  overrideExpirationTime?: string;
  /** Systemd holds the open device too, so that a keeper that dies does not pet it by closing it. */
  held: boolean;
  /** Describes the keeper's current problem, if any. */
  error?: string;
}

export interface QuorumReply {
  ok: true;
  /** Corosync's state. Unresponsive (timeout) implies nothing about quorum. Unknown: the keeper cannot query. */
  state: "Running" | "Stopped" | "Unresponsive" | "Unknown";
  /** Time since the start of the corosync query behind this reply. */
  ageMs?: number;
  message?: string;
  quorum?: QuorumState;
  /** Ids of the members whose keeper announces that no agent has run since they booted. */
  vacant?: number[];
  /** Present if quorum counts for a pet only while members with enough votes answer this host's pings. */
  contact?: {
    /** Maximum age of an answered ping that still proves contact. */
    maxAgeMs: number;
    /** Members with enough votes for quorum currently answer this host's pings. */
    inTouch: boolean;
    /** Time since each peer's last ping, as of this reply. */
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

/** The requests about the watchdog. The others only return answers of corosync. */
export type WatchdogRequest = Request & { op: (typeof WATCHDOG_OPERATIONS)[number] };

/** A rule of the keeper forbids the request. The server turns this into a Refusal. */
export class Refused extends Error {
  readonly reason: string;

  constructor(reason: string, message: string) {
    super(message);
    this.name = "Refused";
    this.reason = reason;
  }
}
