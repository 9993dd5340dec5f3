import type { CmapEntries, QuorumState } from "./corosync-library/index.ts";

/** Those that need no corosync. */
const WATCHDOG_OPERATIONS = ["hello", "status", "arm", "disarm", "expire", "clock", "renewed", "override"] as const;

/**
 * The protocol of the keeper's socket: requests and replies, each a JSON object on one line.
 *
 * - `hello`: which keeper this is.
 * - `status`: changes nothing.
 * - `arm`: open the watchdog; from now on the host resets unless its corosync is quorate. Needs a fresh proof of
 *   quorum.
 * - `disarm`: close it, verified. Refused after `expire`.
 * - `expire`: never pet again until the host was reset. Survives a restart of the keeper.
 * - `quorum`: the answer of corosync and its age. Corosync is asked anew if the last answer is not fresh. If it does
 *   not answer at once, the last answer is returned.
 * - `cmap`: corosync's configuration and links, read now.
 * - `clock`: the keeper's clock, for the next.
 * - `renewed`, with `sentAtMs`: the API server has accepted a renewal of the node's Lease by its agent. `sentAtMs` is
 *   the keeper's clock, asked for before the renewal was sent. While it is not too old, nobody else can have the Lease,
 *   and the host may live without quorum. Like `arm`, it ends the announcement of a vacant boot.
 * - `override`, with `override`: a quorum override is in force. Once it has expired, quorum counts only with the votes
 *   that are needed without it, so that a host that is cut off does not stay quorate alone for ever. Survives a restart
 *   of the keeper. Without `override`: forget it.
 */
export const OPERATIONS = [...WATCHDOG_OPERATIONS, "quorum", "cmap"] as const;
export type Operation = (typeof OPERATIONS)[number];

export interface Request {
  op: Operation;
  /** With `renewed`. */
  sentAtMs?: number;
  /** With `override`. */
  override?: OverrideLimit;
}

export interface OverrideLimit {
  /** As the Cluster has it. Only shown: the keeper does not trust the wall clock. */
  expirationTime: string;
  /** The same moment on the keeper's clock. */
  endsAtMs: number;
  /** The majority of all votes. */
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
  /** Since when, wall clock. */
  since?: string;
  /** `expire` was ordered: the host resets at the latest one time-out after its last pet. */
  expiring: boolean;
  /** The host should have been reset in this boot, but was not: it was suspended, or its watchdog does not work. */
  outlived?: true;
  device: string;
  identity?: string;
  /** As read back from the open device; absent while it is not open. Never more than was asked for. */
  timeoutSeconds?: number;
  /** The configured time-out in seconds that this process sets on a device. Absent from earlier versions. */
  askedSeconds?: number;
  /** A watchdog that cannot be closed again before the next boot. */
  nowayout?: boolean;
  /** There is a proof of quorum that is young enough to pet with. */
  quorate: boolean;
  /**
   * Corosync says that it is quorate, but is not believed yet, because it was silent for longer than its token
   * time-out. This goes away by itself.
   */
  settling?: true;
  /** Age of the youngest proof; absent when there was none since the keeper started. */
  proofAgeMs?: number;
  /** Since the device took the last pet of this keeper. */
  petAgeMs?: number;
  /**
   * The host also lives without quorum while the last renewal of the node's Lease was sent at most this long ago.
   * Absent: it needs quorum, also from earlier versions.
   */
  leaseMaxAgeMs?: number;
  /** Without quorum, the watchdog is petted because the node's Lease is renewed. */
  livesByLease?: true;
  /** The end of the quorum override that this keeper was told of. */
  overrideExpirationTime?: string;
  /** Systemd holds the open device too, so that a keeper that dies does not pet it by closing it. */
  held: boolean;
  /** What is wrong now, in words. */
  error?: string;
}

export interface QuorumReply {
  ok: true;
  /**
   * Unresponsive: corosync did not answer in time. Nothing may be concluded from that. Stopped: corosync does not run.
   * Unknown: this keeper cannot ask.
   */
  state: "Running" | "Stopped" | "Unresponsive" | "Unknown";
  /** Since corosync was asked for this. */
  ageMs?: number;
  message?: string;
  quorum?: QuorumState;
  /** Ids of the members whose keeper announces that no agent has worked in their present boot. */
  vacant?: number[];
  /**
   * This host pets its watchdog only while members with enough votes answer its pings. Absent: it pets by corosync's
   * word alone.
   */
  contact?: {
    /** How old the ping may be that was answered. */
    maxAgeMs: number;
    /** Members with enough votes answer now. */
    inTouch: boolean;
    /** For how long each peer has sent no ping, up to this answer. */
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
  /** CamelCase, stable. */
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
