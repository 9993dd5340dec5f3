import type { Guest, NodeMachines } from "../../../../crds/index.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { CandidateGuests, GuestDriver, GuestKey, GuestProcess, GuestStatus, ReconcileOptions } from "../driver.ts";
import {
  type Changes,
  GuestUsers,
  type Inspection,
  type LaunchOptions,
  logTail,
  type Machine,
  MachineLifecycle,
  type MachineOptions,
  type MachineSpec,
  type MigrationMonitor,
  machineProcess,
  pollUntil,
  type RunningMachine,
  SyncMachines,
  syncPauseFile,
  tapsOf,
  unplug,
} from "../machine/index.ts";
import { guestId } from "../names.ts";
import { HostUnits, UNIT_STATES, type UnitStatus } from "../units.ts";
import { removeDeviceNodes } from "./device-nodes.ts";
import { DiskSwitches } from "./disk-switches.ts";
import { describeRunning, inspectMachine } from "./inspect.ts";
import { type LaunchParts, launchMachine, permitFileOf } from "./launch.ts";
import { LiveChanges } from "./live-changes.ts";
import { Monitors } from "./monitors.ts";
import { readStarted, removeStarted, startedMachines } from "./started.ts";

export interface QemuOptions extends MachineOptions {
  /** The other nodes' machine types and CPU models, so that a new machine gets hardware that every node can run. */
  readonly otherNodes?: () => readonly (NodeMachines | undefined)[];
  /** The code cache size of TCG, QEMU's CPU emulator: 32 to 512 MiB. Default: half the machine's memory. */
  readonly translationBufferMiB?: number;
}

const START_WITHIN_MS = 30_000;

/** Virtual machines, each a transient systemd unit of the host: they outlive the agent. */
export class QemuDriver extends MachineLifecycle<MachineSpec, Monitors> implements GuestDriver<MachineSpec> {
  readonly name = "QEMU";
  readonly hotPlug: LiveChanges;
  readonly switcher: DiskSwitches;
  override readonly sync: SyncMachines;
  readonly #units: HostUnits;
  readonly #parts: LaunchParts;

  constructor(options: QemuOptions) {
    super(options, Monitors);
    const { host, otherNodes = () => [], translationBufferMiB } = options;
    this.#units = new HostUnits(host);
    this.#parts = { ...this.parts, users: new GuestUsers(host), otherNodes, translationBufferMiB };
    this.hotPlug = new LiveChanges({
      ...this.parts,
      monitors: this.monitors,
      pidOf: (guest) => this.pidOf(guest),
      whenUndisturbed: (key, work) => this.whenUndisturbed(key, work),
    });
    this.switcher = new DiskSwitches({
      ...this.parts,
      monitors: this.monitors,
      isStopped: (key) => this.isGone(machineProcess(key)),
      afterHolds: (key, work) => this.quiesce.afterHolds(key, work),
    });
    this.sync = new SyncMachines({
      ...this.parts,
      monitors: this.monitors,
      holds: this.quiesce,
      disksOf: (key) => this.switcher.nodes(key),
      stateVolumesOf: async (key) => (await readStarted(host, key))?.volumes.filter(({ isState }) => isState) ?? [],
    });
  }

  /** The state of QEMU's sandbox on this host; `problem` describes any missing protection. Undefined while unknown. */
  get confinement(): { readonly problem?: string } | undefined {
    const view = this.#parts.confinement.told;
    const problems = [view?.problem, this.#parts.users.problem].filter((problem) => problem !== undefined);
    return problems.length === 0 ? view && {} : { problem: problems.join("; ") };
  }

  async running(): Promise<GuestProcess[]> {
    const running = await this.#units.guests();
    this.#parts.users.keep(running);
    return running.map(machineProcess);
  }

  /** Lists the machines whose state must be polled: all that run on this host, and this node's failed ones. */
  async findCandidates(guests: readonly Guest[], namespace: string, node: string): Promise<CandidateGuests> {
    const running = (await this.running()).filter((key) => key.namespace === namespace).map((key) => key.name);
    const known = new Set(guests.map(({ metadata }) => metadata.name));
    const failed = new Set(await this.faults.failed(namespace));
    const own = guests.filter(
      ({ metadata, spec, status }) => spec.machine && status?.nodeName === node && failed.has(metadata.name),
    );
    const names = new Set([...running.filter((name) => known.has(name)), ...own.map(({ metadata }) => metadata.name)]);
    return {
      ask: [...names].map((name) => machineProcess({ namespace, name })),
      withoutObject: running.filter((name) => !known.has(name)),
    };
  }

  states(guests: readonly GuestProcess[]): Promise<GuestStatus[]> {
    return this.#units.guestStates(guests, (guest, unit) => this.#stateOf(guest, unit));
  }

  protected async state(guest: GuestProcess): Promise<GuestStatus> {
    return this.#stateOf(guest, await this.#units.status(guest.unit));
  }

  protected async isStarted(guest: Machine, options: LaunchOptions): Promise<boolean> {
    const { active } = await this.#units.status(guest.unit);
    if (active === "inactive" || active === "failed") return false;
    if (active !== "active" || options.incoming !== undefined)
      throw new QuorateError("Locked", `guest "${guest.name}" is ${active} on this host`);
    await this.#untilAnswering(guest, options);
    return true;
  }

  protected async launch(guest: Machine, options: LaunchOptions): Promise<void> {
    await removeDeviceNodes(this.host, guest.vmid);
    let lateNode: string | undefined;
    try {
      lateNode = await launchMachine(guest, options, this.#parts);
      await this.#untilAnswering(guest, options);
    } finally {
      await removeDeviceNodes(this.host, guest.vmid, lateNode);
    }
  }

  protected readonly permitFileOf = permitFileOf;

  protected async pidOf({ unit }: GuestProcess): Promise<number> {
    return (await this.#units.status(unit)).mainPid;
  }

  protected async isGone(guest: GuestProcess, pid?: number): Promise<boolean> {
    const { active } = await this.#units.status(guest.unit);
    if (active !== "inactive" && active !== "failed") return false;
    if (!pid) return true;
    return !String(await this.host.readFile(`/proc/${pid}/cmdline`)).includes(`guest=${guestId(guest)},`);
  }

  protected request(key: GuestKey, command: string): Promise<unknown> {
    return this.monitors.command(key, command);
  }

  protected kill({ unit }: GuestProcess): Promise<void> {
    return this.#units.kill(unit, "SIGKILL");
  }

  protected async recorded(): Promise<GuestProcess[]> {
    return (await startedMachines(this.host)).map(machineProcess);
  }

  protected async cleanUp(guest: GuestProcess): Promise<void> {
    this.hotPlug.forget(guest);
    const started = await readStarted(this.host, guest);
    if (started === undefined) return;
    // Systemd keeps the machine's unit as `failed` if QEMU was killed, or its incoming migration broke.
    await this.#units.resetFailed(guest.unit);
    if (started.spec.tpm === "Enabled") await this.parts.tpms.stop(guest);
    await unplug(this.host, tapsOf(started));
    await this.host.removeFile(syncPauseFile(guest));
    await removeStarted(this.host, guest);
  }

  protected override change(guest: Machine, options: ReconcileOptions): Promise<Changes> {
    return this.hotPlug.apply(guest, options);
  }

  protected inspect(guest: Machine): Promise<Inspection> {
    return inspectMachine(this.host, this.monitors, guest);
  }

  protected async describe(qmp: MigrationMonitor, key: GuestKey): Promise<RunningMachine> {
    return describeRunning(qmp, await readStarted(this.host, key));
  }

  async #stateOf(guest: GuestProcess, { active, mainPid: pid, startedAt, result }: UnitStatus): Promise<GuestStatus> {
    if (active === "failed" || active === "inactive") {
      const fault = await this.faults.last(guest);
      const ended = active === "failed" && { message: `the emulator ended: ${result}` };
      return { state: "Stopped", ...ended, ...(fault && { fault }) };
    }
    if (active !== "active") return { state: UNIT_STATES[active] };
    const ask = async () => {
      const status = await this.runStates.status(guest);
      // Read the Unix uid of QEMU's process only once QMP responds. Before that, it may still be switching users.
      await this.#parts.users.identify(guest, pid);
      return { pid, ...(startedAt && { startedAt }), ...status };
    };
    return this.runStates.bounded(guest, ask, async () => pid);
  }

  async #untilAnswering(guest: Machine, { signal, incoming }: LaunchOptions): Promise<void> {
    let last = "";
    const answers = async () => {
      const unit = await this.#units.status(guest.unit);
      if (unit.active === "failed" || unit.active === "inactive") {
        const lastLog = await logTail(this.host, guest, "qemu.log");
        throw new QuorateError(
          "StartFailed",
          `guest "${guest.name}": the emulator ended at once (${unit.result})${lastLog && `: ${lastLog}`}`,
        );
      }
      const { state, message } = await this.#stateOf(guest, unit);
      last = message ?? state;
      return incoming ? state === "Starting" && unit.active === "active" : state === "Running" || state === "Paused";
    };
    if (await pollUntil(this.clock, answers, START_WITHIN_MS, signal)) return;
    throw new QuorateError(
      "StartFailed",
      `guest "${guest.name}" does not answer ${START_WITHIN_MS / 1000} s after its start: ${last}`,
    );
  }
}
