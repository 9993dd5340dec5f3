import type { Guest } from "../../../crds/index.ts";
import { type Clock, systemClock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import type { StorageDriver, VolumeRef } from "../../storage/index.ts";
import { Turns } from "../../turns.ts";
import type {
  GuestDefinition,
  GuestDriver,
  GuestKey,
  GuestProcess,
  GuestState,
  GuestStatus,
  LetGo,
  MachineDefinition,
  StopOptions,
  Suspects,
} from "../driver.ts";
import { guestId, imageFile, runtimeFolder, unitOf } from "../names.ts";
import { HostUnits, type UnitStatus } from "../units.ts";
import { blockDevice, storageOf } from "../volumes.ts";
import { answerWithin } from "./answer-within.ts";
import { HostConfinement } from "./confinement.ts";
import { makeDeviceNode, removeDeviceNodes } from "./device-nodes.ts";
import { GuestUsers, type Opens } from "./guest-user.ts";
import { type Accelerator, type Disk, qemuArguments } from "./qemu-args.ts";
import { QmpClient } from "./qmp.ts";
import { cutConsoleLog, makeRuntimeFolder } from "./runtime-folder.ts";
import { SnapshotHolds } from "./snapshot-holds.ts";
import { plug, unplug } from "./taps.ts";

export interface QemuOptions {
  readonly host: Host;
  /** The storages this node has. */
  readonly storage: (name: string) => StorageDriver | undefined;
  /** `Auto` (default) takes KVM where /dev/kvm can be written. */
  readonly accelerator?: "Auto" | "KVM" | "TCG";
  /** For translated code, 32 to 128; TCG only. */
  readonly translationBufferMiB?: number;
  /** Default q35. */
  readonly machineType?: string;
  readonly emulator?: string;
  readonly clock?: Clock;
}

const TIMEOUT_MS = 15_000;
const START_WITHIN_MS = 30_000;
const QUIT_WITHIN_MS = 5_000;
const KILL_WITHIN_MS = 10_000;
const PRESS_AGAIN_MS = 5_000;
const POLL_MS = 200;
/** Much shorter than the time after which the states of guests are too old. */
const ANSWER_WITHIN_MS = 2_000;

const UNIT_STATES = {
  inactive: "Stopped",
  activating: "Starting",
  deactivating: "Stopping",
  other: "Unknown",
} as const;
const QEMU_STATES: Readonly<Record<string, GuestState>> = {
  running: "Running",
  paused: "Paused",
  suspended: "Paused",
  prelaunch: "Starting",
  inmigrate: "Starting",
};

/** Virtual machines, each a transient systemd unit of the host: they outlive the agent. */
export class QemuDriver implements GuestDriver {
  readonly #options: QemuOptions;
  readonly #host: Host;
  readonly #units: HostUnits;
  readonly #confinement: HostConfinement;
  readonly #users: GuestUsers;
  readonly #clock: Clock;
  readonly #turns = new Turns();
  readonly #holds: SnapshotHolds;
  readonly #asked = new Map<string, Promise<string>>();

  constructor(options: QemuOptions) {
    this.#options = options;
    this.#host = options.host;
    this.#units = new HostUnits(options.host);
    this.#confinement = new HostConfinement(options.host);
    this.#users = new GuestUsers(options.host);
    this.#clock = options.clock ?? systemClock;
    this.#holds = new SnapshotHolds({
      host: options.host,
      clock: this.#clock,
      state: async (guest) => this.#state(guest, await this.#units.status(unitOf(guest))),
      withQmp: (key, work) => this.#withQmp(key, work),
    });
  }

  /** In what way machines are less confined than they should be. Undefined before the first start, if nothing is known. */
  get confinement(): { readonly problem?: string } | undefined {
    const view = this.#confinement.told;
    const problems = [view?.problem, this.#users.problem].filter((problem) => problem !== undefined);
    return problems.length === 0 ? view && {} : { problem: problems.join("; ") };
  }

  readonly canPause = true;

  runs({ machine }: GuestProcess): boolean {
    return machine !== undefined;
  }

  unit(guest: GuestProcess): string {
    return unitOf(guest);
  }

  image({ machine }: GuestDefinition): string | undefined {
    return machine?.image;
  }

  /** A running machine is checked even if its Guest has another kind by now. */
  async suspects(guests: readonly Guest[], namespace: string): Promise<Suspects> {
    const running = (await this.listRunning()).filter((key) => key.namespace === namespace).map((key) => key.name);
    const known = new Set(guests.map(({ metadata }) => metadata.name));
    return {
      ask: running.filter((name) => known.has(name)).map((name) => ({ namespace, name, machine: {} })),
      nameless: running.filter((name) => !known.has(name)),
    };
  }

  async runningUnits(namespace: string): Promise<string[]> {
    return (await this.listRunning()).filter((key) => key.namespace === namespace).map(unitOf);
  }

  async remaining(): Promise<string[]> {
    return (await this.listRunning()).map(guestId);
  }

  async stopAll(timeoutSeconds: number): Promise<void> {
    const stops = (await this.listRunning()).map((key) =>
      // Its interfaces end with the host.
      this.stop({ ...key, vmid: 0, cpus: 0, memoryBytes: 0, volumes: [], machine: {} }, { timeoutSeconds }),
    );
    const failed = (await Promise.allSettled(stops)).find((stop) => stop.status === "rejected");
    if (failed !== undefined) throw failed.reason;
  }

  /** A machine that does not answer does not hold up the others. The next call tries it again. */
  async resumeForgotten(): Promise<string[]> {
    const running = await this.listRunning();
    const resumed = await Promise.all(running.map((key) => this.#holds.resumeForgotten(key).catch(() => false)));
    return running.filter((_, i) => resumed[i]).map(guestId);
  }

  /** Cuts console logs that have grown, to make room. A failure does not hold up the others. */
  async upkeep(): Promise<void> {
    const cuts = (await this.listRunning()).map((key) => cutConsoleLog(this.#host, key));
    const failed = (await Promise.allSettled(cuts)).find((cut) => cut.status === "rejected");
    if (failed !== undefined) throw failed.reason;
  }

  /** Machines of all namespaces that may have a process on this host. Throws `UnitUnknown` when the host can't say it. */
  async listRunning(): Promise<GuestKey[]> {
    const running = await this.#units.guests();
    this.#users.keep(running);
    return running;
  }

  async states(guests: readonly GuestProcess[]): Promise<GuestStatus[]> {
    try {
      const told = await this.#units.statuses(guests.map(unitOf));
      return await Promise.all(guests.map((guest) => this.#state(guest, told.get(unitOf(guest)))));
    } catch (error) {
      return guests.map(() => ({ state: "Unknown", message: classify(error).message }));
    }
  }

  async start(guest: GuestDefinition, signal?: AbortSignal, launch?: () => Promise<void>): Promise<void> {
    const { active } = await this.#units.status(unitOf(guest));
    if (active === "active") return this.#untilAnswering(guest, signal);
    if (active !== "inactive" && active !== "failed") {
      throw new QuorateError("Locked", `guest "${guest.name}" is ${active} on this host`);
    }
    // An agent that died during a start has left some.
    await removeDeviceNodes(this.#host, guest.vmid);
    try {
      await this.#launch(guest, signal, launch);
    } finally {
      await removeDeviceNodes(this.#host, guest.vmid);
    }
  }

  async #launch(guest: GuestDefinition, signal?: AbortSignal, launch?: () => Promise<void>): Promise<void> {
    const disks: Disk[] = [];
    for (const ref of guest.volumes) disks.push(await this.#disk(guest, ref));
    await this.#requireImages(guest);
    const how = { accelerator: await this.#accelerator(), machineType: this.#options.machineType ?? "q35" };
    const args = qemuArguments(guest, disks, how);
    const folder = await makeRuntimeFolder(this.#host, guest);
    await this.#holds.forget(guest);
    const paths = disks.map(({ path }) => path);
    const as = await this.#users.of(guest.vmid, { folder, disks: paths, ...opens(guest, how.accelerator) });
    const root = as.user === undefined;
    const { properties } = await this.#confinement.of({ writes: [folder, ...paths], root });
    await plug(this.#host, { vmid: guest.vmid, networks: guest.machine?.networks ?? [], user: as.user });
    await launch?.();
    signal?.throwIfAborted();
    await this.#units.start({
      name: unitOf(guest),
      description: `Quorate guest ${guestId(guest)}`,
      folder,
      log: "qemu.log",
      properties,
      command: [...as.prefix, this.#options.emulator ?? "qemu-system-x86_64", ...args],
    });
    this.#users.started(guest, as);
    await this.#untilAnswering(guest, signal);
  }

  async stop(key: GuestDefinition, { timeoutSeconds, signal }: StopOptions): Promise<void> {
    const { mainPid } = await this.#units.status(unitOf(key));
    const gone = () => this.#isGone(key, mainPid);
    if (timeoutSeconds > 0) await this.#askToShutDown(key, gone, timeoutSeconds * 1000, signal);
    if (!(await gone())) {
      const heard = await this.#withQmp(key, (qmp) => qmp.command("quit")).then(
        () => true,
        () => false,
      );
      if (heard) await this.#until(gone, QUIT_WITHIN_MS, signal);
    }
    if (!(await gone())) {
      await this.#units.kill(unitOf(key), "SIGKILL");
      await this.#until(gone, KILL_WITHIN_MS, signal);
    }
    if (!(await gone())) {
      throw new QuorateError(
        "StopFailed",
        `guest "${key.name}" does not end; its process ${mainPid} may wait for a disk`,
      );
    }
    await unplug(this.#host, key.vmid, key.machine?.networks ?? []);
  }

  async quiesce(guest: GuestDefinition, level: "Freeze" | "Pause"): Promise<LetGo> {
    return this.#holds.hold(guest, level);
  }

  async #state(guest: GuestProcess, told: UnitStatus | undefined): Promise<GuestStatus> {
    if (told === undefined)
      return { state: "Unknown", message: `systemd of this host does not say how ${unitOf(guest)} is` };
    const { active, mainPid: pid, startedAt, result } = told;
    if (active === "failed") return { state: "Stopped", message: `the emulator ended: ${result}` };
    if (active !== "active") return { state: UNIT_STATES[active] };
    const process = { pid, ...(startedAt === undefined ? {} : { startedAt }) };
    try {
      const said = await this.#ask(guest);
      // Only after QEMU answers. Before that, the process may still be changing its user.
      await this.#users.look(guest, pid);
      const state = QEMU_STATES[said];
      return { ...process, ...(state === undefined ? { state: "Unknown", message: `QEMU says: ${said}` } : { state }) };
    } catch (error) {
      return { state: "Unknown", message: classify(error).message };
    }
  }

  /** A machine that does not answer does not delay the query for all. It is not asked again until it has answered. */
  async #ask(guest: GuestProcess): Promise<string> {
    const id = guestId(guest);
    const asked = this.#asked.get(id) ?? this.#withQmp(guest, queryStatus).finally(() => this.#asked.delete(id));
    this.#asked.set(id, asked);
    return answerWithin(this.#clock, ANSWER_WITHIN_MS, `QEMU of ${id}`, asked);
  }

  /** Repeated, because a booting guest misses the first press. */
  async #askToShutDown(
    key: GuestKey,
    gone: () => Promise<boolean>,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const deadline = this.#clock.elapsedMs() + timeoutMs;
    while (!(await gone()) && this.#clock.elapsedMs() < deadline) {
      await this.#withQmp(key, (qmp) => qmp.command("system_powerdown")).catch(() => {});
      await this.#until(gone, Math.min(PRESS_AGAIN_MS, deadline - this.#clock.elapsedMs()), signal);
    }
  }

  /** The unit has ended, and the guest's process is gone. */
  async #isGone(key: GuestKey, pid: number): Promise<boolean> {
    const { active } = await this.#units.status(unitOf(key));
    if (active !== "inactive" && active !== "failed") return false;
    if (pid === 0) return true;
    const commandLine = (await this.#host.readFile(`/proc/${pid}/cmdline`))?.toString() ?? "";
    return !commandLine.includes(`guest=${guestId(key)},`);
  }

  async #untilAnswering(guest: GuestDefinition, signal: AbortSignal | undefined): Promise<void> {
    let last = "";
    const answered = await this.#until(
      async () => {
        const unit = await this.#units.status(unitOf(guest));
        if (unit.active === "failed" || unit.active === "inactive") throw await this.#startFailed(guest, unit.result);
        const { state, message } = await this.#state(guest, unit);
        last = message ?? state;
        return state === "Running" || state === "Paused";
      },
      START_WITHIN_MS,
      signal,
    );
    if (answered) return;
    throw new QuorateError(
      "StartFailed",
      `guest "${guest.name}" does not answer ${START_WITHIN_MS / 1000} s after its start: ${last}`,
    );
  }

  async #startFailed(guest: GuestDefinition, result: string): Promise<QuorateError> {
    const log =
      (await this.#host.readFile(`${runtimeFolder(guest)}/qemu.log`).catch(() => undefined))?.toString() ?? "";
    const said = log.trim().split("\n").slice(-5).join(" | ").slice(-1000);
    return new QuorateError(
      "StartFailed",
      `guest "${guest.name}": the emulator ended at once (${result})${said && `: ${said}`}`,
    );
  }

  /** Checks that every volume exists, is writable and belongs to this node. Otherwise nothing is started. */
  async #disk(guest: GuestDefinition, ref: VolumeRef): Promise<Disk> {
    const { path } = await storageOf(guest, ref, this.#options.storage).activate(ref, guest.uid);
    const device = await blockDevice(this.#host, path);
    if (device !== undefined)
      return { volume: ref.volume, path: await makeDeviceNode(this.#host, ref, device), direct: true, block: true };
    const read = [`if=${path}`, "of=/dev/null", "bs=4096", "count=1", "iflag=direct", "status=none"];
    const { exitCode } = await this.#host.run("dd", read, { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
    return { volume: ref.volume, path, direct: exitCode === 0 };
  }

  async #requireImages({ machine, name }: GuestDefinition): Promise<void> {
    for (const image of imageFiles(machine)) {
      if (await this.#test("-r", image)) continue;
      throw new QuorateError("ImageMissing", `guest "${name}": no ${image} on this node; put it there on every node`);
    }
  }

  async #accelerator(): Promise<Accelerator> {
    const { accelerator = "Auto", translationBufferMiB: bufferMiB } = this.#options;
    if (accelerator === "KVM" || (accelerator === "Auto" && (await this.#test("-w", "/dev/kvm"))))
      return { type: "KVM" };
    return { type: "TCG", ...(bufferMiB === undefined ? {} : { bufferMiB }) };
  }

  async #test(flag: "-r" | "-w", path: string): Promise<boolean> {
    return (await this.#host.run("test", [flag, path], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] })).exitCode === 0;
  }

  /** One connection to a guest at a time: QEMU serves only one. */
  async #withQmp<T>(key: GuestKey, work: (qmp: QmpClient) => Promise<T>): Promise<T> {
    return this.#turns.run(guestId(key), async () => {
      using qmp = await QmpClient.connect(this.#host.path(runtimeFolder(key)), "qmp.sock");
      return await work(qmp);
    });
  }

  async #until(holds: () => Promise<boolean>, withinMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    const deadline = this.#clock.elapsedMs() + withinMs;
    while (!(await holds())) {
      if (this.#clock.elapsedMs() >= deadline) return false;
      await this.#clock.sleep(POLL_MS, signal);
    }
    return true;
  }
}

/** Files that QEMU reads itself. */
function imageFiles(machine: MachineDefinition | undefined): string[] {
  return [machine?.kernel, machine?.initrd].flatMap((image) => (image === undefined ? [] : imageFile(image)));
}

function opens({ machine }: GuestDefinition, { type }: Accelerator): Pick<Opens, "reads" | "devices"> {
  const devices = [
    ...(type === "KVM" ? ["/dev/kvm"] : []),
    ...((machine?.networks ?? []).length > 0 ? ["/dev/net/tun"] : []),
  ];
  return { reads: imageFiles(machine), devices };
}

async function queryStatus(qmp: QmpClient): Promise<string> {
  const answer = await qmp.command("query-status");
  return typeof answer === "object" && answer !== null && "status" in answer ? String(answer.status) : "nothing";
}
