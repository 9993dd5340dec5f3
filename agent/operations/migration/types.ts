/**
 * What the live migration protocol (source.ts, target.ts) needs from a host. The protocol decides and stores its phase.
 * `Mechanics` only handles data and processes, and never resumes a guest on its own.
 */
import type { Guest } from "../../../crds/index.ts";
import type { MigrationRequest, Move, Needs } from "../../peer/index.ts";

export type { MigrationRequest, Move, Needs };

/** The capabilities and free resources of a migration's target, to compare with what the guest needs. */
export interface Offer {
  readonly machineTypes: readonly string[];
  readonly qemuVersion: string;
  readonly accelerator: string;
  readonly cpuFeatures: readonly string[];
  readonly cpuVendor?: string | undefined;
  readonly bridges: readonly string[];
  /** For each of the guest's CDs that this host neither has nor is fetching, the cause. */
  readonly missingCds?: readonly string[];
  readonly freeMemoryBytes: number;
  /** Free space by storage name; null if unknown. Storages that this host lacks are omitted. */
  readonly freeBytes: Readonly<Record<string, number | null>>;
  /** The guest's volumes that have a copy here. */
  readonly copies: readonly string[];
}

export interface Limits {
  /** The migration's bandwidth limit. If absent, only the limits of the host and its links apply. */
  readonly bytesPerSecond?: number;
  readonly downtimeMs: number;
  /** Whether the migration's data are encrypted. Defaults to the setting of replication to the same target. */
  readonly type?: "Secure" | "Insecure";
  readonly network?: string;
}

/** The network or addresses at which a migration's source connects to the target's agent. */
export interface Route extends Pick<Limits, "network"> {
  /** The target's addresses from the migration's state file, for connecting while the API server is down. */
  readonly addresses?: readonly string[] | undefined;
}

export interface Progress {
  /** `Switchover`: the guest is paused. */
  readonly phase: "Disks" | "Memory" | "Switchover";
  /** Bytes of disks and memory sent since the migration began. */
  readonly bytes: number;
  /** Bytes sent plus the estimated remainder. */
  readonly total: number;
}

export interface SendOptions {
  readonly limits: Limits;
  /** Aborted on cancellation or a stall. `send` must then reject promptly, even if the target is unresponsive. */
  readonly signal: AbortSignal;
  /** `Mechanics.send` calls this when the transfer enters another phase, and about once a second. */
  readonly onProgress: (progress: Progress) => void;
  /** Has the target start a receiving QEMU from `setup`. Call it once, after the disks are replicated. */
  readonly prepare: (setup: unknown) => Promise<void>;
}

/** Handles a request from a migration's source. @param from the node named in the peer's certificate */
export type Answer = (from: string, request: unknown) => Promise<void>;

/** When a live migration began its last disk snapshot, and when it paused the guest, as `Clock.elapsedMs`. */
export interface Sent {
  readonly snapshotAt: number;
  readonly pausedAt: number;
}

/**
 * The QEMU, storage and network operations of a live migration. Except for `send` and `receive`, they are idempotent,
 * and need no API server to continue after an agent restart or a reboot.
 */
export interface Mechanics {
  /** Registers the handler for requests from source nodes. Called once, before any other method. */
  serve(answer: Answer): void;
  /** What the running guest requires of a target. @throws QuorateError LiveUnavailable if it cannot migrate live */
  needs(guest: Guest): Promise<Needs>;
  offer(guest: Guest, cdImages?: readonly string[]): Promise<Offer>;

  /** Sends a request to the target's agent, authenticated as this node. Rejects with the target's error. */
  ask(request: MigrationRequest, route: Route, signal: AbortSignal): Promise<void>;
  /** The addresses at which a node's agent accepts migration requests. Makes no API request. */
  addressesOf(node: string): readonly string[];
  /** On the target, listens at `addresses` for the source until the migration ends. Needs no Kubernetes object. */
  listen(move: Move, addresses: readonly string[]): Promise<void>;

  /**
   * On the source, sends disks and memory, and resolves with the guest paused. Taking a snapshot would resume the
   * guest, so its volumes stay locked until `resumeOnSource` or `leave`.
   */
  send(move: Move, guest: Guest, options: SendOptions): Promise<Sent>;
  /** Aborts the transfer and resumes the guest on the source. Forbidden once the target is allowed to resume it. */
  resumeOnSource(move: Move): Promise<void>;
  /** Ends the source's QEMU once the migration is committed. The source keeps its data until a newer copy arrives. */
  leave(move: Move): Promise<void>;

  /**
   * On the target, starts a paused QEMU that waits for the guest's memory. The migration writes into the target's
   * copies, but until it ends, only the data in their last snapshots count as valid.
   */
  receive(move: Move, guest: Guest, setup: unknown): Promise<void>;
  /** On the target, waits until the paused guest's memory has arrived, and its disks are flushed and idle. */
  complete(move: Move): Promise<void>;
  /** Resumes the guest on the target, if its QEMU exists, then stamps the received disks with run `move.run`. */
  resume(move: Move, onRunning?: () => void): Promise<void>;
  /** On the target, after an abort: ends QEMU, cancels `receive` or `complete`, and rolls the guest's copies back. */
  discard(move: Move): Promise<void>;
  /**
   * Keeps the disks that the target received in full, and ends its QEMU, if the source is lost before it commits.
   * @param dataTime the time for the disks' stamp. The source may have resumed the guest, and have later writes.
   */
  salvage(move: Move, dataTime: string, seconds?: number): Promise<void>;
}

/** A resumed guest has a backlog and cold caches. Both hosts delay their cleanup this long, to leave it the CPU. */
export const CATCH_UP_MS = 400;
