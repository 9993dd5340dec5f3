import type { ChildProcess } from "node:child_process";
import {
  CommandError,
  type Folders,
  type Hardware,
  type Host,
  type RunOptions,
  type RunResult,
  type Systemd,
  type WriteOptions,
} from "../../agent/host/index.ts";
import type { KeeperTransport } from "../../agent/keeper/index.ts";
import { parseCorosync } from "../../controllers/membership/index.ts";
import type { Corosync, Loaded } from "../corosync.ts";
import { imageBytes } from "../disks/images.ts";
import type { Process } from "../process.ts";
import { piecesOn } from "../protection/pieces.ts";
import type { Repository } from "../protection/repository.ts";
import { spawnRestic } from "../protection/restic.ts";
import { cmapEntries, mapText, quorumState, quorumText } from "./corosync-answers.ts";
import type { Disk } from "./disk.ts";
import { foldersOn } from "./disk-folders.ts";
import { FENCE_AGENT, type FenceDevices } from "./fence-device.ts";

const CONF = "/etc/corosync/corosync.conf";
/** The simulated output of `stat -f`: the number of free blocks, and their size. */
const FREE_BLOCKS = "1000000 4096";
const NO_FREE_BLOCKS = "0 4096";
const COROSYNC_UNIT = "corosync.service";

/** A systemd unit with simulated behaviour. */
export interface Unit {
  readonly isActive: boolean;
  start(): void;
  stop(): void;
}

export interface SimulatedHostParts {
  readonly name: string;
  readonly disk: Disk;
  readonly corosync: Corosync;
  readonly bootId: string;
  /** The simulated units, by full name. Any other unit can be started, but does nothing. */
  readonly units: Readonly<Record<string, Unit>>;
  /** The pending shutdown target in `systemctl list-jobs`, such as `reboot.target`. */
  readonly goesDown: () => string | undefined;
  readonly powerOff: (afterMs: number) => void;
  readonly keeper: KeeperTransport;
  /** Makes every corosync in the host's ring reload its configuration. */
  readonly reloadRing: () => void;
  readonly hardware: Hardware;
  readonly openPort: Host["openPort"];
  readonly fenceDevices: FenceDevices;
  readonly repository: Repository;
}

/** The `Host` of a simulated machine: its files and commands. Each process of the host has its own instance. */
export class SimulatedHost implements Host {
  readonly #parts: SimulatedHostParts;
  readonly #caller: Process;
  readonly folders: Folders;
  readonly keeper: KeeperTransport;
  readonly hardware: Hardware;
  readonly openPort: Host["openPort"];
  readonly pieces: Host["pieces"];

  readonly systemd: Systemd = {
    show: (units) => this.#answer(() => units.map((unit) => this.#propertiesOf(unit))),
    watch: (units) => this.systemd.show(units, []),
    start: (unit, timeoutMs) => this.run("systemctl", ["start", unit], { timeoutMs }).then(() => "done"),
    // Simulated guests have no units.
    list: () => this.#answer(() => []),
    state: () => this.#answer(() => (this.#parts.goesDown() === undefined ? "running" : "stopping")),
  };

  constructor(parts: SimulatedHostParts, caller: Process) {
    this.#parts = parts;
    this.#caller = caller;
    this.folders = foldersOn(parts.disk);
    this.keeper = parts.keeper;
    this.hardware = parts.hardware;
    this.openPort = parts.openPort;
    this.pieces = piecesOn(parts.disk, caller);
  }

  async run(command: string, args: readonly string[], { exitCodes = [0], input = "" }: RunOptions): Promise<RunResult> {
    if (this.#caller.isDead) return new Promise(() => undefined);
    const done =
      command === FENCE_AGENT
        ? await this.#parts.fenceDevices.run(input.toString(), this.#caller)
        : this.#do(command, args);
    const { stdout = "", exitCode = 0 } = done;
    const result = { stdout, stderr: "", exitCode };
    if (exitCodes.includes(exitCode)) return result;
    throw new CommandError("CommandFailed", `${command}: exit code ${exitCode}`, result);
  }

  /** Spawns the simulated restic, the only streaming command that is supported. */
  spawn(_command: string, args: readonly string[]): ChildProcess {
    const { name: node, disk, repository } = this.#parts;
    return spawnRestic(args, { node, disk, repository, caller: this.#caller });
  }

  path(hostPath: string): string {
    return `/nowhere${hostPath}`;
  }

  async writeFileAtomic(path: string, data: string | Uint8Array, options: WriteOptions): Promise<void> {
    if (this.#caller.isDead) return new Promise(() => undefined);
    this.#parts.disk.write(path, data, options);
  }

  async readFile(path: string): Promise<Buffer | undefined> {
    return this.#parts.disk.read(path);
  }

  async removeFile(path: string): Promise<void> {
    if (!this.#caller.isDead) this.#parts.disk.remove(path);
  }

  async bootId(): Promise<string> {
    return this.#parts.bootId;
  }

  async #answer<T>(read: () => T): Promise<T> {
    return this.#caller.isDead ? new Promise(() => undefined) : read();
  }

  #propertiesOf(unit: string): Map<string, string> {
    const { disk, units } = this.#parts;
    const isActive = units[unit]?.isActive ?? disk.isThere(`/run/units/${unit}`);
    const isKnown = isActive || disk.isThere(`/etc/systemd/system/${unit}`) || unit === COROSYNC_UNIT;
    return new Map([
      ["ActiveState", isActive ? "active" : "inactive"],
      ["LoadState", isKnown ? "loaded" : "not-found"],
    ]);
  }

  #do(command: string, args: readonly string[]): { stdout?: string; exitCode?: number } {
    const { corosync, disk, name, reloadRing } = this.#parts;
    const quorum = quorumState(corosync, name);
    switch (command) {
      case "systemctl":
        return this.#systemctl(
          args.filter((arg) => !arg.startsWith("--")),
          args,
        );
      case "systemd-run":
        if (args.includes("poweroff")) this.#parts.powerOff(Number(args[0]?.replace("--on-active=", "")) * 1000);
        return {};
      case "corosync":
        return { stdout: "Corosync Cluster Engine, version '3.1.7'\n" };
      case "corosync-quorumtool":
        return quorum === undefined
          ? { exitCode: 1 }
          : { stdout: quorumText(quorum), exitCode: quorum.quorate ? 0 : 2 };
      case "corosync-cmapctl": {
        const { config, statistics } = cmapEntries(corosync, name);
        return { stdout: mapText(args.includes("stats") ? statistics : config) };
      }
      case "corosync-cfgtool":
        if (args[0] === "-R") reloadRing();
        return {};
      case "rm":
        disk.remove(args.at(-1) ?? "");
        return {};
      case "stat":
        if (args[0] === "-f" && disk.isFull) return { stdout: NO_FREE_BLOCKS };
        return { stdout: args[0] === "-f" ? FREE_BLOCKS : `${imageBytes(disk, args.at(-1) ?? "")}` };
      default:
        return {};
    }
  }

  #systemctl([verb = "", unit = ""]: readonly string[], args: readonly string[]): { stdout?: string } {
    const { disk, units, goesDown } = this.#parts;
    const started = `/run/units/${unit}`;
    const own = units[unit];
    switch (verb) {
      case "enable":
        disk.write(`/etc/enabled/${unit}`, "");
        return {};
      case "disable":
        disk.remove(`/etc/enabled/${unit}`);
        return {};
      case "restart":
        own?.stop();
        own?.start();
        return {};
      case "start":
        disk.write(started, "");
        own?.start();
        return {};
      case "stop":
        disk.remove(started);
        own?.stop();
        return {};
      case "poweroff":
        this.#parts.powerOff(1);
        return {};
      case "list-jobs":
        return { stdout: goesDown() === undefined ? "" : `1 ${goesDown()} start running\n` };
      default:
        if (args.length === 0) throw new Error("systemctl: nothing to do");
        return {};
    }
  }
}

/** Parses the host's corosync.conf. */
export function confOn(disk: Disk): Loaded | undefined {
  const text = disk.read(CONF)?.toString();
  if (text === undefined) return undefined;
  const known = parsed.get(text);
  if (known !== undefined) return known;
  const loaded = parseCorosync(text);
  if (loaded !== undefined) parsed.set(text, loaded);
  return loaded;
}

const parsed = new Map<string, Loaded>();
