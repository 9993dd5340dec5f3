import type { Socket } from "node:net";
import type { Clock } from "../../../../../lib/clock.ts";
import { classify, QuorateError } from "../../../../../lib/errors.ts";
import { acceptNoFollow, type Host } from "../../../../host/index.ts";
import { mapSettled } from "../../../../runtime/index.ts";
import { areWritesLimited, limitWrites } from "../write-limits.ts";
import { allAre, bytesLeft, connectMirror, dropMirrors, finishMirrors } from "./mirrors.ts";
import type { MigrationInfo, MigrationMonitor } from "./monitor.ts";
import type { DiskNode, RunningMachine } from "./running.ts";
import {
  type Convergence,
  DIVERGES_MS,
  firstCourse,
  memoryDowntimeMs,
  STALL_MS,
  updateConvergence,
} from "./steering.ts";

/**
 * An unlimited `max-bandwidth` for QEMU. The agent limits a migration's bandwidth itself, because QEMU ignores the
 * speed limit of a mirror job that has reached the state "ready".
 */
const UNLIMITED = 2 ** 40;
const CLEAN_UP_MS = 60_000;

/** Forwards the source QEMU's streams to the target's QEMU. */
export interface Relay {
  /**
   * Opens a tunnel to the target's QEMU, and returns a function that attaches a local socket to it.
   * @param stream "memory", or the QEMU block node name of a disk
   */
  open(stream: string): Promise<(socket: Socket) => void>;
  sentBytes(): number;
}

export interface CopyOptions {
  readonly relay: Relay;
  readonly downtimeMs: number;
  readonly longestPauseMs: number;
  readonly onProgress: (phase: "Disks" | "Memory", remainingBytes: number) => void;
  /** Called when QEMU pauses the guest for the switchover. */
  readonly onStop: () => void;
  readonly signal: AbortSignal;
}

/** The disks to migrate. `held`: a paused QEMU mirror job tracks the changes to send. `whole`: sent in full. */
type Disks = Readonly<Record<"held" | "whole", readonly DiskNode[]>>;

/** The source machine of a migration, whose disk writes are being tracked. */
export class MigrationSource implements Disposable {
  readonly machine: RunningMachine;
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #qmp: MigrationMonitor;
  readonly #disks: Disks;
  #course: Convergence | undefined;

  constructor(host: Host, clock: Clock, qmp: MigrationMonitor, machine: RunningMachine, disks: Disks) {
    this.#host = host;
    this.#clock = clock;
    this.#qmp = qmp;
    this.machine = machine;
    this.#disks = disks;
  }

  /** Sends the machine's disks and memory to the target host. Resolves when all is sent, with the machine paused. */
  async copy(options: CopyOptions): Promise<void> {
    // An unresponsive target host can block this QEMU, which stalls the guest without emitting any event. So fail the
    // migration if a QMP command takes longer than the guest may be paused. Closing its sockets then unblocks QEMU.
    this.#qmp.timeoutMs = options.longestPauseMs;
    try {
      await this.#copy(options);
    } catch (cause) {
      const { reason, message } = classify(cause);
      if (reason !== "NoAnswer" || !message.includes("no answer to")) throw cause;
      throw new QuorateError("Stalled", `${message}; check the migration network and the target's storage`, { cause });
    }
  }

  async #copy(options: CopyOptions): Promise<void> {
    const { relay, downtimeMs, onStop, signal } = options;
    const qmp = this.#qmp;
    const { held, whole } = this.#disks;
    const disks = [...held, ...whole];
    // Connect to the target host for all disks in advance, since QEMU blocks until each NBD handshake is done.
    for (const [disk, carry] of await mapSettled(disks, async (each) => [each, await relay.open(each.node)] as const))
      await this.#through(carry, (socket) => connectMirror(qmp, disk.node, socket, held.includes(disk)));
    const { memoryBytes } = this.machine;
    await qmp.until(async () => (await this.#steer("Disks", memoryBytes, options)) && allAre(qmp, "ready"), signal);

    await requireRunning(qmp);
    let isPaused = false;
    qmp.onEvent = ({ event }) => {
      if (event !== "STOP") return;
      isPaused = true;
      onStop();
    };
    await qmp.enable("events", "pause-before-switchover", "auto-converge");
    let limit = memoryDowntimeMs(downtimeMs, 0);
    await qmp.run("migrate-set-parameters", { "downtime-limit": limit, "max-bandwidth": UNLIMITED });
    await this.#through(await relay.open("memory"), (socket) => {
      // Report now that RAM is being sent: for a small guest, QEMU may finish before the first progress poll.
      options.onProgress("Memory", memoryBytes);
      return qmp.run("migrate", { uri: `unix:${socket}` });
    });
    await qmp.until(async () => {
      const { status, ram } = await this.#migration();
      if (status === "pre-switchover") return true;
      // The guest is paused for the switchover, so further QMP queries would add to its downtime.
      if (isPaused) return false;
      const before = limit;
      limit = memoryDowntimeMs(downtimeMs, ram?.["dirty-sync-count"] ?? 0);
      if (limit !== before) await qmp.run("migrate-set-parameters", { "downtime-limit": limit });
      await this.#steer("Memory", ram?.remaining ?? memoryBytes, options);
      return false;
    }, signal);

    await finishMirrors(qmp, disks, signal);
    await qmp.run("migrate-continue", { state: "pre-switchover" });
    await qmp.until(async () => (await this.#migration()).status === "completed", signal);
  }

  [Symbol.dispose](): void {
    this.#qmp[Symbol.dispose]();
  }

  async #through(carry: (socket: Socket) => void, connect: (socket: string) => Promise<unknown>): Promise<void> {
    const invite = (name: string) => connect(this.#qmp.pathOf(name));
    await acceptNoFollow(this.#host.path(this.#qmp.folder), invite, carry);
  }

  /** Checks progress and throttles writes. @returns whether the disk backlog is small enough for the switchover */
  async #steer(phase: "Disks" | "Memory", memoryBytesLeft: number, options: CopyOptions): Promise<boolean> {
    const diskBytesLeft = await bytesLeft(this.#qmp);
    const now = { atMs: this.#clock.elapsedMs(), sentBytes: options.relay.sentBytes(), diskBytesLeft, memoryBytesLeft };
    const before = this.#course ?? firstCourse(now);
    const course = updateConvergence(before, now, options.downtimeMs / 4);
    this.#course = course;
    if (course.failure === "Stalled")
      throw new QuorateError(
        "Stalled",
        `nothing reached the target for ${STALL_MS / 1000} s; check the migration network`,
      );
    if (course.failure === "NotConverging")
      throw new QuorateError(
        "NotConverging",
        `for ${DIVERGES_MS / 1000} s the guest changed its data faster than they were sent; allow more bandwidth or downtime`,
      );
    // The migration may throttle the guest's disk writes. Check whether a replication snapshot has reset that limit.
    const isLifted = course.writeLimit > 0 && !(await areWritesLimited(this.#qmp.run));
    if (course.writeLimit !== before.writeLimit || isLifted) await limitWrites(this.#qmp.run, course.writeLimit);
    options.onProgress(phase, diskBytesLeft + memoryBytesLeft);
    return course.disksAreClose;
  }

  async #migration(): Promise<MigrationInfo> {
    const info = await this.#qmp.run<MigrationInfo>("query-migrate");
    if (info.status !== "failed" && info.status !== "cancelled") return info;
    throw new QuorateError("StreamBroken", `the memory could not be copied: ${info["error-desc"] ?? info.status}`);
  }
}

/** Refuses to migrate a machine that a user or a fault has paused, because the target host would resume it. */
export async function requireRunning(qmp: MigrationMonitor): Promise<void> {
  const state = await qmp.runState();
  if (state !== "running")
    throw new QuorateError(
      "LiveUnavailable",
      `the machine is not running (${state}); resume it, or move it with a restart`,
    );
}

/** Cancels QEMU's migration, mirror jobs and write throttle. @param resumes whether to resume the source machine */
export async function undoMigration(qmp: MigrationMonitor, resumes: boolean): Promise<void> {
  const signal = AbortSignal.timeout(CLEAN_UP_MS);
  await qmp.run("migrate_cancel");
  await qmp.until(async () => {
    const { status = "none" } = await qmp.run<MigrationInfo>("query-migrate");
    return ["none", "cancelled", "failed", "completed"].includes(status) && (await qmp.runState()) !== "finish-migrate";
  }, signal);
  if (resumes) {
    if ((await qmp.runState()) === "postmigrate") await qmp.run("cont");
    // The guest stays here, so announce its MAC addresses: network switches may already send its traffic to the target.
    await qmp.announce();
  }
  await limitWrites(qmp.run, 0);
  await dropMirrors(qmp, signal);
}
