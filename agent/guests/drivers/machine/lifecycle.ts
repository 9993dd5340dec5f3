import { stateVolumes } from "../../../../crds/index.ts";
import { type Clock, systemClock } from "../../../../lib/clock.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { KeyedMutex } from "../../../runtime/index.ts";
import type { ConsoleAccess } from "../console-access.ts";
import type {
  GuestDefinition,
  GuestDetails,
  GuestKey,
  GuestProcess,
  GuestStatus,
  ReconcileOptions,
  StopOptions,
  VolumeContent,
} from "../driver.ts";
import { guestId } from "../names.ts";
import { pollUntil } from "./answer-within.ts";
import { HostConfinement } from "./confinement.ts";
import { machineConsole } from "./console.ts";
import { Faults } from "./faults.ts";
import { GuestClocks } from "./guest-clocks.ts";
import { requestShutdown } from "./guest-shutdown.ts";
import { LiveMachines } from "./migration/live-machines.ts";
import type { MigrationMonitor } from "./migration/monitor.ts";
import type { RunningMachine } from "./migration/running.ts";
import { markMigration } from "./migration-marks.ts";
import type { MonitorAccess, OnEvent } from "./monitors.ts";
import { type Inspection, Reconciler } from "./reconcile.ts";
import { RunStates } from "./run-states.ts";
import { rotateConsoleLog } from "./runtime-folder.ts";
import { bootVolumes, type LaunchOptions, type MachineSpec } from "./shape.ts";
import { SnapshotHolds } from "./snapshot-holds.ts";
import { MachineSupport, type SupportOptions } from "./support.ts";
import { isHeldForSync } from "./sync/marks.ts";
import type { SyncMachines } from "./sync/sync-machines.ts";
import { Tpms } from "./tpm.ts";

export interface MachineOptions extends SupportOptions {
  /** Detects the host's QEMU, firmware and TPM emulator. Default: a new `MachineSupport`. */
  readonly support?: MachineSupport;
  /**
   * Called when a machine shuts down or fails. Only the agent may set this callback: it makes the driver stay connected
   * to each machine's QMP socket, which serves one client at a time.
   */
  readonly onEvent?: () => void;
}

/** The outcome of applying spec changes, such as hot-plugs, to a running machine. */
export type Changes = Pick<GuestDetails, "obstacle" | "hardware" | "volumes">;

const QUIT_WITHIN_MS = 5_000;
const KILL_WITHIN_MS = 10_000;
const PRESS_AGAIN_MS = 5_000;
const EVENTS = new Set(["SHUTDOWN", "GUEST_PANICKED", "WATCHDOG", "BLOCK_IO_ERROR"]);

/** The lifecycle of a virtual machine. A driver adds how its QEMU process is started, found and reached. */
export abstract class MachineLifecycle<Spec extends MachineSpec, Monitors extends MonitorAccess> {
  readonly quiesce: SnapshotHolds;
  console: ConsoleAccess;
  readonly live: LiveMachines;
  /** The machines' synchronous replication. Absent if the driver does not support it. */
  readonly sync?: SyncMachines;
  protected readonly host: Host;
  protected readonly clock: Clock;
  protected readonly parts: {
    host: Host;
    clock: Clock;
    support: MachineSupport;
    tpms: Tpms;
    confinement: HostConfinement;
  };
  protected readonly monitors: Monitors;
  protected readonly faults: Faults;
  protected readonly runStates: RunStates;
  readonly #reconciler: Reconciler;
  /** Serializes each machine's starts and cleanups, so that cleaning up after an old process cannot hit a new one. */
  readonly #mutex = new KeyedMutex();

  constructor(options: MachineOptions, monitorsClass: new (host: Host, onEvent?: OnEvent) => Monitors) {
    const { host, clock = systemClock, support = new MachineSupport(options), onEvent } = options;
    const tpms = new Tpms(host, clock);
    const guestClocks = new GuestClocks(clock);
    const handleEvent: OnEvent = (key, event) => {
      this.faults.heard(key, event);
      this.sync?.heard(key, event);
      if (event.event === "RESUME") guestClocks.forget(key);
      if (EVENTS.has(event.event)) onEvent?.();
    };
    const monitors = new monitorsClass(host, onEvent && handleEvent);
    const shared = { host, clock, state: (guest: GuestProcess) => this.state(guest) };
    this.host = host;
    this.clock = clock;
    this.parts = { host, clock, support, tpms, confinement: new HostConfinement(host) };
    this.console = machineConsole(host);
    this.monitors = monitors;
    this.faults = new Faults(host, clock, monitors);
    const whyHeld = async (key: GuestKey) => this.sync?.whyHeld(key);
    this.runStates = new RunStates({ host, clock, monitors, faults: this.faults, whyHeld });
    this.quiesce = new SnapshotHolds({ ...shared, withQmp: (key, work) => monitors.with(key, work) }, (key) =>
      monitors.agent(key),
    );
    this.#reconciler = new Reconciler({ host, clock, monitors, holds: this.quiesce, tpms, guestClocks });
    this.live = new LiveMachines({
      ...shared,
      holds: this.quiesce,
      start: (guest, launch) => this.start(guest as GuestDefinition<Spec>, launch),
      stop: (guest) => this.stop(guest, { timeoutSeconds: 0 }),
      open: (key, onMigrationEvent) => monitors.open(key, onMigrationEvent),
      describe: (qmp, key) => this.describe(qmp, key),
    });
  }

  protected abstract state(guest: GuestProcess): Promise<GuestStatus>;
  /**
   * Whether the machine already runs on this host.
   * @throws QuorateError Locked if it is starting or stopping, or if an incoming migration finds it already here
   */
  protected abstract isStarted(guest: GuestDefinition<Spec>, options: LaunchOptions): Promise<boolean>;
  /** Starts the machine's QEMU process, and resolves when it runs. */
  protected abstract launch(guest: GuestDefinition<Spec>, options: LaunchOptions): Promise<void>;
  /** A file without which the machine cannot start. The agent creates it for each start, to block starts by others. */
  protected abstract permitFileOf(key: GuestKey): string;
  protected abstract pidOf(guest: GuestProcess): Promise<number | undefined>;
  /** Whether the machine has no QEMU process, and none is being started. @param pid its last known QEMU pid */
  protected abstract isGone(guest: GuestProcess, pid?: number): Promise<boolean>;
  /** Presses the power button, or has QEMU exit. */
  protected abstract request(key: GuestKey, command: "system_powerdown" | "quit"): Promise<unknown>;
  protected abstract kill(guest: GuestProcess): Promise<void>;
  /** The machines that may have state to clean up on this host. */
  protected abstract recorded(): Promise<GuestProcess[]>;
  protected abstract cleanUp(guest: GuestProcess): Promise<void>;
  /** Inspects a running machine and makes driver-specific repairs. Undefined if Quorate did not start it. */
  protected abstract inspect(guest: GuestDefinition<Spec>): Promise<Inspection | undefined>;
  /** Describes a running machine for the target of a live migration. @throws QuorateError LiveUnavailable */
  protected abstract describe(qmp: MigrationMonitor, key: GuestKey): Promise<RunningMachine>;

  /** Applies the changes that need no restart, except disk resizes. */
  protected change?(guest: GuestDefinition<Spec>, options: ReconcileOptions): Promise<Changes>;

  /** Runs `work` after any ongoing start of the machine. Skips `work` during a snapshot or outgoing migration. */
  protected whenUndisturbed(key: GuestKey, work: () => Promise<void>): Promise<void> {
    const unlessSending = async () => (this.live.isSending(key) ? undefined : work());
    return this.#mutex.run(guestId(key), () => this.quiesce.whenFree(key, unlessSending));
  }

  async content(guest: GuestDefinition<Spec>, volume: string): Promise<VolumeContent | undefined> {
    const { image } = guest.spec;
    if (volume === bootVolumes(guest)[0]?.volume) return image === undefined ? undefined : { image };
    if (volume !== stateVolumes(guest.spec).uefi) return undefined;
    const uefi = await this.parts.support.uefi(guest.name, guest.spec);
    return uefi && { file: uefi.template };
  }

  async start(guest: GuestDefinition<Spec>, options: LaunchOptions): Promise<void> {
    await this.#mutex.run(guestId(guest), this.#start.bind(this, guest, options));
  }

  async #start(guest: GuestDefinition<Spec>, options: LaunchOptions): Promise<void> {
    // An interrupted start may have left the file that permits QEMU to start, which would bypass the agent's checks.
    await this.host.removeFile(this.permitFileOf(guest));
    if (await this.isStarted(guest, options)) return;
    await this.#cleanUp(guest);
    await Promise.all([this.quiesce.forget(guest), this.faults.forget(guest)]);
    await markMigration(this.host, guest, options.incoming && "Target");
    try {
      await this.launch(guest, options);
    } catch (error) {
      if (await this.isGone(guest).catch(() => false)) await this.#cleanUp(guest).catch(() => {});
      throw error;
    }
  }

  /** Shuts the machine down, and kills it after the timeout. Takes no mutex: nothing may block a stop. */
  async stop(guest: GuestProcess, { timeoutSeconds, signal, onKill }: StopOptions): Promise<void> {
    const { clock } = this;
    const pid = await this.pidOf(guest);
    const gone = () => this.isGone(guest, pid);
    const isAccepted = (command: "system_powerdown" | "quit") =>
      this.request(guest, command).then(
        () => true,
        () => false,
      );
    const hasNothingToEnd = timeoutSeconds > 0 && (await this.#awaitsBoot(guest).catch(() => false));
    const deadline = clock.elapsedMs() + (hasNothingToEnd ? 0 : timeoutSeconds * 1000);
    let agentAccepted = false;
    // Repeat the shutdown request, because a guest that is still booting misses it.
    while (clock.elapsedMs() < deadline && !(await gone())) {
      if (!agentAccepted && (await requestShutdown(clock, () => this.monitors.agent(guest)))) agentAccepted = true;
      else await isAccepted("system_powerdown");
      await pollUntil(clock, gone, Math.min(PRESS_AGAIN_MS, deadline - clock.elapsedMs()), signal);
    }
    if (!(await gone())) {
      if (!hasNothingToEnd) onKill?.();
      if (await isAccepted("quit")) await pollUntil(clock, gone, QUIT_WITHIN_MS, signal);
    }
    if (!(await gone())) await this.kill(guest);
    if (!(await pollUntil(clock, gone, KILL_WITHIN_MS, signal)))
      throw new QuorateError(
        "StopFailed",
        `guest "${guest.name}" does not end; its process ${pid} may wait for a disk`,
      );
    await this.#cleanUp(guest);
  }

  /** Whether the machine has waited for its synchronous copy since its start. */
  async #awaitsBoot(key: GuestKey): Promise<boolean> {
    return (await isHeldForSync(this.host, key)) && (await this.runStates.query(key)) === "prelaunch";
  }

  /** Applies live spec changes. Also kills or resets a failed machine, and resumes one paused by a failed write. */
  async reconcile(guest: GuestDefinition<Spec>, options: ReconcileOptions): Promise<GuestDetails> {
    const { grow, resetsFailed } = options;
    const runState = await this.#mutex.run(guestId(guest), async () => {
      const found = await this.runStates.query(guest);
      return resetsFailed
        ? found
        : this.faults.endIfFailed(guest, found, () => this.stop(guest, { timeoutSeconds: 0 }));
    });
    if (runState !== undefined && runState !== "running")
      await this.quiesce.whenFree(guest, async () => {
        if ((await this.sync?.whyHeld(guest)) === undefined) await this.faults.resume(guest, runState);
      });
    if (runState === "running") await this.sync?.pauseIfHeld(guest);
    const isChangeable = runState === "running" || (runState !== undefined && (await isHeldForSync(this.host, guest)));
    const changes = isChangeable ? await this.change?.(guest, options) : {};
    const inspection = runState === undefined ? undefined : await this.inspect(guest);
    if (inspection === undefined) return { pendingChanges: [], addresses: [] };
    return { ...(await this.#reconciler.reconcile(guest, inspection, grow)), ...changes };
  }

  /** Rotates large console logs, and cleans up after exited machines. One failure does not block the others. */
  async upkeep(): Promise<void> {
    const tend = async (guest: GuestProcess) => {
      if (this.#mutex.isTaken(guestId(guest))) return;
      await this.#mutex.run(guestId(guest), async () => {
        await this.host.removeFile(this.permitFileOf(guest));
        if ((await this.state(guest)).state === "Stopped") await this.#cleanUp(guest);
        else await rotateConsoleLog(this.host, guest);
      });
    };
    const tended = await Promise.allSettled((await this.recorded()).map(tend));
    const failed = tended.find((one) => one.status === "rejected");
    if (failed !== undefined) throw failed.reason;
  }

  close(): void {
    this.monitors.close();
    this.sync?.close();
  }

  async #cleanUp(guest: GuestProcess): Promise<void> {
    this.#reconciler.forget(guest);
    this.runStates.forget(guest);
    await this.cleanUp(guest);
  }
}
