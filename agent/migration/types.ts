/**
 * What the protocol of a live move (source.ts, target.ts) needs from a host. The protocol decides, and keeps the
 * durable marks. The mechanics move bytes and processes, and decide nothing: in particular, they never resume a guest
 * by themselves.
 */
import type { Guest } from "../../crds/index.ts";

/** One attempt to move one guest. It is never repeated. */
export interface Move {
  readonly guest: string;
  /** Of the command that asks for it. */
  readonly uid: string;
  readonly source: string;
  readonly target: string;
  /** The number of the run that begins on the target. The source's run is lower. */
  readonly run: number;
}

/** What the running guest needs of its next host. */
export interface Needs {
  /** Versioned, such as pc-q35-7.2. */
  readonly machineType: string;
  /** Such as 7.2.22. */
  readonly qemuVersion: string;
  readonly accelerator: string;
  /** Those that the guest sees. */
  readonly cpuFeatures: readonly string[];
  /** Absent: any will do. */
  readonly cpuVendor?: string | undefined;
  readonly bridges: readonly string[];
  readonly memoryBytes: number;
  /** Its local volumes, with the bytes that they take. */
  readonly volumes: readonly { readonly name: string; readonly storageName: string; readonly bytes: number }[];
}

/** What a host can give to one guest. */
export interface Offer {
  readonly machineTypes: readonly string[];
  readonly qemuVersion: string;
  readonly accelerator: string;
  readonly cpuFeatures: readonly string[];
  readonly cpuVendor?: string | undefined;
  readonly bridges: readonly string[];
  readonly freeMemoryBytes: number;
  /** By storage. A storage that is left out is not on this host. Null: not known. */
  readonly freeBytes: Readonly<Record<string, number | null>>;
  /** The guest's volumes that have a copy here. */
  readonly copies: readonly string[];
}

export interface Limits {
  /** Absent: only the limits of the host and of its links. */
  readonly bytesPerSecond?: number;
  readonly downtimeMs: number;
  /** Absent: as for replication to the target. */
  readonly type?: "Secure" | "Insecure";
  readonly network?: string;
}

/** How to reach the target. */
export interface Route extends Pick<Limits, "network"> {
  /** From the mark. With them, no object is needed. */
  readonly addresses?: readonly string[] | undefined;
}

export interface Progress {
  /** `Switchover`: the guest is paused. */
  readonly phase: "Disks" | "Memory" | "Switchover";
  /** Since the move began, disks and memory. */
  readonly bytes: number;
  /** Sent and remaining, as far as known. */
  readonly total: number;
}

/** From the source to the target. Plain JSON, which the target's protocol validates. */
export type Request =
  | { readonly op: "check"; readonly move: Move; readonly needs: Needs }
  /** `setup` is what `SendOptions.prepare` was given. */
  | { readonly op: "prepare"; readonly move: Move; readonly setup: unknown }
  /** `seconds`: from the migration's last snapshot to the pause. Earlier releases send none. */
  | { readonly op: "complete"; readonly move: Move; readonly seconds?: number | undefined }
  | { readonly op: "handOver" | "abort"; readonly move: Move };

export interface SendOptions {
  readonly limits: Limits;
  /** Aborted by a cancel or a stall. Then `send` must reject soon, also if the target is silent. */
  readonly signal: AbortSignal;
  /** Call it at each change of phase, and about once a second. */
  readonly onProgress: (progress: Progress) => void;
  /**
   * Call it once, after the replication run. The target passes its start gate, and calls `Mechanics.receive` with
   * `setup`.
   */
  readonly prepare: (setup: unknown) => Promise<void>;
}

/** Takes the request of a source. @param from the node, by its certificate */
export type Answer = (from: string, request: unknown) => Promise<void>;

/**
 * All methods but `send` and `receive` are idempotent, and work after a restart of the agent or the host, without the
 * API server.
 */
export interface Sent {
  readonly snapshotAt: number;
  readonly pausedAt: number;
}

export interface Mechanics {
  /** Passes the requests of sources on. Called once, before anything else. */
  serve(answer: Answer): void;
  /** @throws QuorateError LiveUnavailable with the cause, if this guest cannot move live at all */
  needs(guest: Guest): Promise<Needs>;
  offer(guest: Guest): Promise<Offer>;

  /**
   * Carries a request to `LiveMoves.answer` of the target, with this node's authenticated name. Rejects with what that
   * throws.
   */
  ask(request: Request, route: Route, signal: AbortSignal): Promise<void>;
  /** Where a node takes requests, as the objects say. */
  addressesOf(node: string): readonly string[];
  /**
   * Target: takes the source's requests at these addresses until the move ends here, whatever is known of the objects.
   */
  listen(move: Move, addresses: readonly string[]): Promise<void>;

  /**
   * Source: sends disks and memory. Holds the claim on the guest's volumes until `takeBack` or `leave`, and no snapshot
   * resumes the guest meanwhile.
   * @returns when all is sent and the guest stands still; with the `Clock.elapsedMs` at which it was paused, and its
   * last snapshot was begun
   */
  send(move: Move, guest: Guest, options: SendOptions): Promise<Sent>;
  /** Source, before the mark: ends the transfer, and resumes the guest if it has a process. Nothing else resumes it. */
  takeBack(move: Move): Promise<void>;
  /**
   * Source, after the mark: ends the process. The disks keep all that the source's run wrote, until a newer copy
   * replaces them.
   */
  leave(move: Move): Promise<void>;

  /**
   * Target: starts a process that waits for the memory and does not run. Until `resume` or `salvage`, a copy still
   * counts as its snapshot.
   */
  receive(move: Move, guest: Guest, setup: unknown): Promise<void>;
  /**
   * Target, within the pause: returns when the memory has arrived and the disks are durable. Nothing writes to them any
   * more.
   */
  complete(move: Move): Promise<void>;
  /**
   * Target, after the mark: resumes the process first, if there is one. Then the disks are this node's own, of
   * `move.run`.
   */
  resume(move: Move, onRunning?: () => void): Promise<void>;
  /**
   * Target, when the guest was not handed over: ends the process and a running `receive` or `complete`. The disks are
   * the copy that they were.
   */
  discard(move: Move): Promise<void>;
  /**
   * Target, after `complete`, when the source is lost without a verdict: ends the process. The disks become this node's
   * own, as data of the source's run that are not final, and have all that was written until `dataTime`.
   */
  salvage(move: Move, dataTime: string, seconds?: number): Promise<void>;
}
