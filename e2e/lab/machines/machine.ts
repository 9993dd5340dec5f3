import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { systemClock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { type Progress, withLock } from "../../tools/index.ts";
import { ensureHostPackages, type RunOptions, type RunResult, run, waitFor } from "../index.ts";
import { ensureKvmImages, ensureMachineImages, type MachineImages } from "./disk-image.ts";
import { hangProcessor } from "./hang-processor.ts";
import { JsonChannel } from "./json-channel.ts";
import { type Purpose, qemuArguments } from "./qemu-arguments.ts";

const CONSOLES = resolve(import.meta.dirname, "../../../build/machines");
/** An emulated processor beside other work is slow. */
const BOOT_LIMIT_MS = 900_000;
const SAVE_LIMIT_MS = 120_000;
/** The second disk's mount point in the machine. */
export const SECOND_DISK = "/mnt";
/** The name of the snapshot that all machines resume from. */
const BOOTED = "first-boot";

/** What a script prints on the console when it has prepared everything. */
const BEGINS = "mishap-begins";

/** A fault to inject into a machine. */
export interface Mishap {
  /** A script that runs before timing starts. */
  readonly prepare?: string;
  /** A script, or `hang`: the only processor loops with interrupts off. */
  readonly cause: string;
}

export interface MachineOptions {
  /** Names its console log in `build/machines`. */
  readonly name: string;
  /** Default: Watchdogs. */
  readonly purpose?: Purpose;
  /** A raw disk with ext4, made by `makeSecondDisk`. The machine can read it (`mountSecondDisk`). */
  readonly secondDisk?: string;
  /** For KVM: a port on the loopback outside, which the machine reaches as the server of `NETWORK`. */
  readonly serverPort?: number;
  readonly progress?: Progress;
}

interface Parts {
  readonly console: string;
  readonly folder: string;
  readonly qemu: ChildProcess;
  readonly control: JsonChannel;
  readonly agent: JsonChannel;
  /** A reset stops the machine. */
  readonly life: { resetAtMs: number | undefined; hasWatchdogFired: boolean };
}

/**
 * A whole host as a virtual machine: its own kernel, systemd, and a watchdog that is a device of the machine
 * (i6300esb, or iTCO for KVM). The processor is emulated, so that it runs everywhere. The machine ends with this
 * process, however that ends.
 */
export class Machine {
  readonly #parts: Parts;

  private constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Resumes a machine from a cached snapshot of its first boot, and waits until it accepts commands.
   * @throws QuorateError
   */
  static async start(options: MachineOptions): Promise<Machine> {
    const { progress = () => {}, purpose = "Watchdogs" } = options;
    await ensureHostPackages(progress);
    const images = await (purpose === "KVM" ? ensureKvmImages : ensureMachineImages)(progress);
    const booted = join(images.folder, `${BOOTED}-${purpose}.qcow2`);
    const onWait = (holder: number) => progress(`process ${holder} boots the first machine; waiting for it`);
    await withLock(`${booted}.lock`, onWait, async () => {
      if (existsSync(booted)) return;
      progress("booting the first machine, once");
      await bootFirst(images, purpose, booted);
    });
    const folder = mkdtempSync(join(tmpdir(), "quorate-machine-"));
    copyFileSync(booted, join(folder, "disk.qcow2"));
    return Machine.startIn(folder, images, { ...options, purpose }, BOOTED);
  }

  /**
   * @param folder contains the machine's disk, and is removed by `end`
   * @param state the snapshot to resume from. Without it, the machine boots
   */
  static async startIn(
    folder: string,
    images: MachineImages,
    options: MachineOptions & { readonly purpose: Purpose },
    state?: string,
  ): Promise<Machine> {
    const console = join(CONSOLES, `${options.name}.console.log`);
    mkdirSync(CONSOLES, { recursive: true });
    const command = qemuArguments({
      purpose: options.purpose,
      images,
      folder,
      console,
      secondDisk: options.secondDisk,
      serverPort: options.serverPort,
      state,
    });
    const log = join(folder, "qemu.log");
    const output = openSync(log, "w");
    // The kernel ends QEMU when this process has ended.
    const qemu = spawn("setpriv", ["--pdeathsig", "KILL", ...command], { stdio: ["ignore", output, output] });
    closeSync(output);
    const life: Parts["life"] = { resetAtMs: undefined, hasWatchdogFired: false };
    const onEvent = (event: string) => {
      if (event === "WATCHDOG") life.hasWatchdogFired = true;
      if (event === "SHUTDOWN") life.resetAtMs = systemClock.elapsedMs();
    };
    const open = (socket: string) => () => {
      if (qemu.exitCode === null) return JsonChannel.open(join(folder, socket), onEvent);
      throw new QuorateError("HostNotStarted", `QEMU ended: ${readFileSync(log, "utf8")}`);
    };
    try {
      const control = await waitFor(open("control"), 10_000, "QEMU to start");
      await control.ask("qmp_capabilities");
      const agent = await waitFor(open("agent"), 10_000, "QEMU to start");
      const machine = new Machine({ console, folder, qemu, control, agent, life });
      await machine.untilUp();
      return machine;
    } catch (error) {
      qemu.kill("SIGKILL");
      throw error;
    }
  }

  /** The path of the console log, which outlives the machine. */
  get console(): string {
    return this.#parts.console;
  }

  /** Whether a watchdog device has fired since the start or the last `restore`. */
  get hasWatchdogFired(): boolean {
    return this.#parts.life.hasWatchdogFired;
  }

  /** Waits until the guest agent responds. */
  async untilUp(limitMs = BOOT_LIMIT_MS): Promise<void> {
    const answers = async () => {
      await this.#parts.agent.ask("guest-ping", {}, 5_000);
      return true;
    };
    await waitFor(answers, limitMs, `the machine to answer; its console is ${this.console}`);
  }

  /** Runs a command in the machine to its end. @throws QuorateError CommandFailed, DeadlineExceeded */
  async run(
    command: readonly string[],
    options: Pick<RunOptions, "input" | "timeoutMs" | "exitCodes"> & { intervalMs?: number } = {},
  ): Promise<RunResult> {
    const pid = await this.#begin(command, options.input);
    const shown = command.join(" ");
    const ended = async () => {
      const status = (await this.#parts.agent.ask("guest-exec-status", { pid })) as ExecStatus;
      return status.exited && status;
    };
    const status = await waitFor(ended, options.timeoutMs ?? 60_000, `the end of ${shown} in the machine`, {
      intervalMs: options.intervalMs ?? 250,
    });
    const text = (data = "") => Buffer.from(data, "base64").toString();
    const [stdout, stderr] = [text(status["out-data"]), text(status["err-data"])];
    const exitCode = status.exitcode ?? 128;
    if ((options.exitCodes ?? [0]).includes(exitCode)) return { stdout, stderr, exitCode };
    throw new QuorateError("CommandFailed", `${shown} in the machine: exit code ${exitCode}: ${stderr}${stdout}`);
  }

  /** Starts a command without waiting for it, since it may crash the machine. @returns its pid in the machine */
  async #begin(command: readonly string[], input?: string): Promise<number> {
    const [path, ...arg] = command;
    const given = input === undefined ? {} : { "input-data": Buffer.from(input).toString("base64") };
    const begun = await this.#parts.agent.ask("guest-exec", { path, arg, "capture-output": true, ...given });
    return (begun as { pid: number }).pid;
  }

  async write(path: string, content: string): Promise<void> {
    await this.run(["tee", path], { input: content });
  }

  /** The second disk can be read at `SECOND_DISK` from now on. */
  async mountSecondDisk(): Promise<void> {
    // The kernel may remember another disk from its first boot.
    await this.run(["blockdev", "--flushbufs", "/dev/vdb"]);
    await this.run(["mount", "-o", "ro,noload", "/dev/vdb", SECOND_DISK]);
  }

  /** Takes a named snapshot of the machine's memory and disk. */
  async save(state: string): Promise<void> {
    await this.#monitor(`savevm ${state}`);
  }

  /** Pauses the machine, takes a snapshot, and copies the disk to a file that other machines can resume from. */
  async keep(state: string, file: string): Promise<void> {
    await this.#parts.control.ask("stop");
    await this.save(state);
    copyFileSync(join(this.#parts.folder, "disk.qcow2"), `${file}.unfinished`);
    renameSync(`${file}.unfinished`, file);
  }

  /** Resumes from a snapshot, even after a reset. The machine's clock resumes from there too. */
  async restore(state: string): Promise<void> {
    const { control, life } = this.#parts;
    if (life.resetAtMs !== undefined) {
      // QEMU loads nothing into a machine that has stopped at its reset.
      await control.ask("set-action", { reboot: "reset" });
      await control.ask("system_reset");
      const isPrepared = async () => ((await control.ask("query-status")) as { status: string }).status !== "shutdown";
      await waitFor(isPrepared, 10_000, "QEMU to reset the machine");
      await control.ask("set-action", { reboot: "shutdown" });
    }
    await control.ask("stop");
    await this.#monitor(`loadvm ${state}`);
    life.resetAtMs = undefined;
    life.hasWatchdogFired = false;
    await control.ask("cont");
    await this.untilUp();
  }

  /**
   * Injects a fault, and waits for the next reset, whatever its cause.
   * @returns the milliseconds until the reset, or undefined if none occurred within the limit
   */
  async resetAfter({ prepare = "", cause }: Mishap, limitMs: number): Promise<number | undefined> {
    const { life } = this.#parts;
    if (life.resetAtMs !== undefined)
      throw new QuorateError("HostOff", "the machine was reset before anything was done to it");
    const beganMs =
      cause === "hang" ? await this.#hang() : await this.#tell(`${prepare}\necho ${BEGINS} >/dev/ttyS0\n${cause}`);
    while (life.resetAtMs === undefined && systemClock.elapsedMs() < beganMs + limitMs) await systemClock.sleep(50);
    return life.resetAtMs === undefined ? undefined : life.resetAtMs - beganMs;
  }

  async #hang(): Promise<number> {
    const socket = join(this.#parts.folder, "debugger");
    await this.#monitor(`gdbserver unix:${socket},server=on,wait=off`);
    await hangProcessor(socket);
    return systemClock.elapsedMs();
  }

  /** Runs a script that may crash the machine. @returns the time at which it printed `BEGINS` */
  async #tell(script: string): Promise<number> {
    const before = statSync(this.console).size;
    void this.#begin(["sh", "-c", script]).catch(() => {});
    const hasBegun = () => readFileSync(this.console, "latin1").slice(before).includes(BEGINS);
    await waitFor(hasBegun, SAVE_LIMIT_MS, "the script in the machine to begin", { intervalMs: 10 });
    return systemClock.elapsedMs();
  }

  /** A command of QEMU's monitor. @returns what it printed @throws QuorateError QmpRefused */
  async #monitor(command: string): Promise<string> {
    const asked = { "command-line": command };
    const said = String(await this.#parts.control.ask("human-monitor-command", asked, SAVE_LIMIT_MS));
    if (!/^Error/m.test(said)) return said;
    throw new QuorateError("QmpRefused", `${command}: ${said}`);
  }

  async end(): Promise<void> {
    const { qemu, agent, control, folder } = this.#parts;
    if (qemu.exitCode === null && qemu.signalCode === null) {
      const ended = once(qemu, "exit");
      qemu.kill("SIGKILL");
      await ended;
    }
    agent.close();
    control.close();
    rmSync(folder, { recursive: true });
  }
}

/** Why there can be no machine here; undefined when there can. */
export function whyNoMachine(): string | undefined {
  if (process.arch !== "x64" || process.platform !== "linux")
    return "the machines are PCs with Linux, and so must be this one";
  if (process.getuid?.() !== 0) return "the disk of a machine is made by root";
  return existsSync("/usr/bin/apt-get") ? undefined : "a machine is a Debian, which is installed with apt-get";
}

interface ExecStatus {
  readonly exited: boolean;
  readonly exitcode?: number;
  readonly "out-data"?: string;
  readonly "err-data"?: string;
}

/** Boots a machine, and keeps its disk with the state of its memory. */
async function bootFirst(images: MachineImages, purpose: Purpose, booted: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-machine-"));
  const disk = join(folder, "disk.qcow2");
  await run(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", images.disk, disk]);
  const machine = await Machine.startIn(folder, images, { name: "first-boot", purpose });
  try {
    const finished = ["systemctl", "is-system-running", "--wait"];
    await machine.run(finished, { exitCodes: [0, 1], timeoutMs: BOOT_LIMIT_MS });
    const loadDrivers = purpose === "KVM" ? ["udevadm", "settle"] : ["modprobe", "zfs"];
    if (purpose !== "Watchdogs") await machine.run(loadDrivers, { timeoutMs: BOOT_LIMIT_MS });
    await machine.keep(BOOTED, booted);
  } finally {
    await machine.end();
  }
}
