import type { Clock } from "../../../../../lib/clock.ts";
import type { Host } from "../../../../host/index.ts";
import type { VolumeId, VolumeRef } from "../../../../storage/drivers/index.ts";
import type { GuestKey, GuestProcess, GuestStatus, ReleaseHold } from "../../driver.ts";
import { guestId } from "../../names.ts";
import { markMigration, migrationEnd } from "../migration-marks.ts";
import type { OpenLine } from "../monitors.ts";
import { type LaunchOptions, type Machine, machineProcess } from "../shape.ts";
import type { SnapshotHolds } from "../snapshot-holds.ts";
import { requireFreeOfSync } from "../sync/marks.ts";
import { acceptReturningConnections } from "./connection-tracking.ts";
import { holdMirrors } from "./mirrors.ts";
import { MigrationMonitor } from "./monitor.ts";
import { diskNodes, type RunningMachine } from "./running.ts";
import { MigrationSource, requireRunning, undoMigration } from "./source.ts";
import { MigrationTarget } from "./target.ts";

export interface LiveMachinesParts {
  readonly host: Host;
  readonly clock: Clock;
  readonly holds: SnapshotHolds;
  readonly start: (guest: Machine, options: LaunchOptions) => Promise<void>;
  readonly stop: (guest: GuestProcess) => Promise<void>;
  readonly state: (guest: GuestProcess) => Promise<GuestStatus>;
  readonly open: OpenLine;
  readonly describe: (qmp: MigrationMonitor, key: GuestKey) => Promise<RunningMachine>;
}

/** The machine's volumes that a migration must transfer, because they are not on shared storage. */
export interface LocalVolumes {
  /** Volumes that are replicated to the migration's target first, so that QEMU has to copy only later writes. */
  readonly copied: readonly VolumeRef[];
  /** Unreplicated volumes, which QEMU mirrors in full to an empty disk. */
  readonly whole: readonly VolumeRef[];
}

/** Drives QEMU at both ends of a live migration. The caller decides on which host the machine may run. */
export class LiveMachines {
  readonly #parts: LiveMachinesParts;
  readonly #sending = new Set<string>();

  constructor(parts: LiveMachinesParts) {
    this.#parts = parts;
  }

  /** Whether the machine is migrating away. Its devices must then not change: the target QEMU needs the same ones. */
  isSending(key: GuestKey): boolean {
    return this.#sending.has(guestId(key));
  }

  /** Describes a running machine for the target of a live migration. @throws QuorateError LiveUnavailable */
  async describe(key: GuestKey): Promise<RunningMachine> {
    const { holds } = this.#parts;
    using qmp = await this.#connect(key);
    await holds.afterHolds(key, () => requireRunning(qmp));
    return await this.#parts.describe(qmp, key);
  }

  /**
   * Begins a live migration on its source: makes QEMU track the machine's disk writes. Call it before taking the
   * snapshots that are sent to the target, and call `abort` after any failure.
   * @param carried selects the volumes to transfer
   */
  async begin(
    key: GuestKey,
    carried: (machine: RunningMachine) => LocalVolumes,
    signal: AbortSignal,
  ): Promise<MigrationSource> {
    const { host, clock, holds } = this.#parts;
    const qmp = await this.#connect(key);
    this.#sending.add(guestId(key));
    try {
      await requireFreeOfSync(host, key);
      await holds.afterHolds(key, () => requireRunning(qmp));
      await undoMigration(qmp, false);
      const machine = await this.#parts.describe(qmp, key);
      const { copied, whole } = carried(machine);
      const disks = { held: diskNodes(machine, copied), whole: diskNodes(machine, whole) };
      await holdMirrors(qmp, disks.held, signal);
      return new MigrationSource(host, clock, qmp, machine, disks);
    } catch (error) {
      qmp[Symbol.dispose]();
      throw error;
    }
  }

  /**
   * Stops tracking disk writes for a migration, by calling `abort`. First waits for a snapshot in progress, because
   * `abort` would lift the QEMU throttle with which that snapshot blocks the guest's writes.
   */
  stopTracking(key: GuestKey): Promise<void> {
    return this.#parts.holds.afterHolds(key, () => this.abort(key));
  }

  /** Blocks the machine's disk writes for snapshots, without pausing it, until the returned function is called. */
  holdWrites(key: GuestKey): Promise<ReleaseHold> {
    return this.#parts.holds.holdWrites(key);
  }

  /** Marks the machine as a live migration's source. If it is then paused, only `abort` may resume it on this host. */
  async reserve(key: GuestKey): Promise<void> {
    await this.#parts.holds.afterHolds(key, () => markMigration(this.#parts.host, key, "Source"));
  }

  /**
   * Cancels a migration, and resumes the machine on this host. Close its `MigrationSource` first. Never call it once
   * the target may have resumed the machine, which would then run twice.
   */
  async abort(key: GuestKey): Promise<void> {
    const { host } = this.#parts;
    this.#sending.delete(guestId(key));
    const end = await migrationEnd(host, key);
    if (end === "Target") return;
    if (!(await this.#isStopped(key))) {
      using qmp = await this.#connect(key);
      await undoMigration(qmp, end === "Source");
    }
    await markMigration(host, key);
  }

  /** Kills the source QEMU after a live migration, and calls `then`. Does nothing if the guest has restarted here. */
  async finish(key: GuestKey, then: () => Promise<void>): Promise<void> {
    const { host, stop } = this.#parts;
    this.#sending.delete(guestId(key));
    if ((await migrationEnd(host, key)) !== "Source") return;
    await stop(machineProcess(key));
    await then();
    await markMigration(host, key);
  }

  /**
   * Starts the target QEMU of a live migration, configured like the source `machine`. Call `discard` after any failure.
   * @param local the volumes that are not on shared storage
   */
  async receive(machine: RunningMachine, local: readonly VolumeId[], options: LaunchOptions): Promise<MigrationTarget> {
    const { host, start } = this.#parts;
    await acceptReturningConnections(host);
    await start(machine.definition, { ...options, incoming: machine });
    const target = new MigrationTarget(host, await this.#connect(machine.definition), machine);
    await target.listen(local).catch((error: unknown) => {
      target[Symbol.dispose]();
      throw error;
    });
    return target;
  }

  /** Resumes a machine that has migrated to this host. @param target an open QMP connection to use, and then close */
  async resume(key: GuestKey, target?: MigrationTarget): Promise<void> {
    const { host } = this.#parts;
    if (target === undefined && ((await migrationEnd(host, key)) !== "Target" || (await this.#isStopped(key)))) return;
    using qmp = target?.qmp ?? (await this.#connect(key));
    // Do not resume a machine that has panicked meanwhile. The regular fault handling resets or kills it.
    if (["paused", "io-error"].includes(await qmp.runState())) await qmp.run("cont");
    await Promise.all([qmp.announce(), markMigration(host, key)]);
  }

  /** Kills the target QEMU of an aborted migration. Returns false, and kills nothing, if the QEMU here is no target. */
  async discard(key: GuestKey): Promise<boolean> {
    const { host, stop } = this.#parts;
    if ((await migrationEnd(host, key)) !== "Target") return this.#isStopped(key);
    await stop(machineProcess(key));
    await markMigration(host, key);
    return true;
  }

  #connect(key: GuestKey): Promise<MigrationMonitor> {
    const { clock, open } = this.#parts;
    return MigrationMonitor.connect(clock, key, open);
  }

  async #isStopped(key: GuestKey): Promise<boolean> {
    return (await this.#parts.state(machineProcess(key))).state === "Stopped";
  }
}
