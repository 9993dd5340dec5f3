import { join } from "node:path";
import { type Hardware, monitorGone, requireOn, type Slot } from "./hardware.ts";
import { CABLES, type Cut, cut, heal, healAll, hostAddress, type Link } from "./network.ts";
import { signalProcesses } from "./processes.ts";
import { type RunOptions, type RunResult, run } from "./run.ts";
import { waitFor } from "./wait.ts";
import { type OnReset, setOnReset, type WatchdogEvent, type WatchdogState, watchdogEvents } from "./watchdog.ts";

/** The traffic to drop: all (default), one link, one kind on all links, or that with one other host. */
export type CutOptions = { link?: Link; traffic?: "corosync" | "api"; from?: string };

/** One lab host, with methods to run commands and inject faults. */
export class LabHost {
  readonly name: string;
  /** The host's number, from 1, and the last octet of its addresses. */
  readonly number: number;
  readonly #slot: Slot;
  readonly #hardware: Hardware;

  constructor(slot: Slot, hardware: Hardware) {
    this.name = slot.host;
    this.number = slot.number;
    this.#slot = slot;
    this.#hardware = hardware;
  }

  address(link: Link = 0): string {
    return hostAddress(this.number, link);
  }

  /** Runs a command as root in the host. @throws QuorateError with its last lines when it fails or takes too long. */
  async run(command: string, args: readonly string[] = [], options: RunOptions = {}): Promise<RunResult> {
    requireOn(this.#slot);
    const shownAs = `${this.name}: ${[command, ...args].join(" ")}`;
    return run([...this.attachCommand(), command, ...args], { shownAs, ...options });
  }

  /** Like `run`, but returns the trimmed standard output. */
  async output(command: string, args: readonly string[] = [], options: RunOptions = {}): Promise<string> {
    return (await this.run(command, args, options)).stdout.trim();
  }

  /** Writes a file that only root can read, with its folders. It survives a power cut. */
  async writeFile(path: string, text: string): Promise<void> {
    const script = 'mkdir -p "$(dirname "$0")" && umask 077 && dd of="$0" conv=fsync status=none';
    await this.run("sh", ["-c", script, path], { input: text });
  }

  /**
   * The path, on this machine, of a file on the host's own disk, also while the host is off. Not for /run, /srv, /dev.
   */
  diskPath(path: string): string {
    return join(this.#hardware.diskRoot(), path);
  }

  /** The path, on this machine, of any file as the running host sees it, such as a socket in /run. */
  async livePath(path: string): Promise<string> {
    return join(await this.#hardware.liveRoot(), path);
  }

  /** Puts a container image (an OCI or docker archive on this machine) into the host's containerd. */
  async loadImage(archive: string): Promise<void> {
    const command = ["--namespace", "k8s.io", "images", "import", "--snapshotter", "overlayfs", "-"];
    await this.run("ctr", command, { inputFile: archive, timeoutMs: 2 * this.#hardware.bootMs });
  }

  // Network

  /** Drops frames in the switch until `heal`, even across reboots. Without options, cuts all cables. */
  async cut(options: CutOptions = {}): Promise<void> {
    for (const what of cuts(options)) await cut(this.#slot.inside, this.name, what);
  }

  /** Undoes `cut` with the same options. Without options, undoes every cut of this host. */
  async heal(options: CutOptions = {}): Promise<void> {
    if (Object.keys(options).length === 0) return healAll(this.#slot.inside, this.name);
    for (const what of cuts(options)) await heal(this.#slot.inside, this.name, what);
  }

  // Processes

  /** Freezes the whole host, or the processes of a unit, of a program name, or of a command line matching "/…/". */
  async freeze(process?: string): Promise<void> {
    if (process === undefined) await this.#slot.cgroups.freeze(this.name);
    else await signalProcesses(this, process, "STOP");
  }

  /** Resumes what `freeze` stopped. */
  async thaw(process?: string): Promise<void> {
    if (process === undefined) this.#slot.cgroups.thaw(this.name);
    else await signalProcesses(this, process, "CONT");
  }

  /** Kills (SIGKILL) the processes of a unit, of a program name, or of a command line matching "/…/". */
  async kill(process: string): Promise<void> {
    await signalProcesses(this, process, "KILL");
  }

  // Power

  isOn(): boolean {
    return this.#slot.cgroups.populated(this.name);
  }

  isFrozen(): boolean {
    return this.#slot.cgroups.isFrozen(this.name);
  }

  /** Powers the host on, and waits until it has booted. */
  async powerOn(): Promise<void> {
    if (this.isOn()) return;
    await this.#hardware.powerOn();
    await this.waitUntilBooted();
  }

  /** Cuts the power. Unsynced writes may be lost. */
  async powerOff(): Promise<void> {
    await this.#hardware.powerOff();
  }

  /** The reset button: off and on again. */
  async reset(): Promise<void> {
    await this.powerOff();
    await this.powerOn();
  }

  /** `systemctl poweroff`, and waits until it is off. */
  async shutdown(deadlineMs = this.#hardware.bootMs): Promise<void> {
    await this.run("systemctl", ["poweroff"]);
    await waitFor(() => !this.isOn(), deadlineMs, `${this.name} to be off`);
    await monitorGone(this.#slot);
  }

  /** `systemctl reboot`, and waits until the new systemd answers. */
  async reboot(deadlineMs = this.#hardware.bootMs): Promise<void> {
    const bootTime = () => this.output("systemctl", ["show", "--property=UserspaceTimestampMonotonic"]);
    const before = await bootTime();
    await this.run("systemctl", ["reboot"]);
    const rebooted = async () => (await bootTime()) !== before;
    await waitFor(rebooted, deadlineMs, `${this.name} to reboot`, { intervalMs: 500 });
    await this.waitUntilBooted();
  }

  /** Waits until systemd has started everything. */
  async waitUntilBooted(deadlineMs = this.#hardware.bootMs): Promise<void> {
    const isUp = async () => {
      const { stdout } = await this.run("systemctl", ["is-system-running", "--wait"], { exitCodes: [0, 1] });
      return ["running", "degraded"].includes(stdout.trim());
    };
    await waitFor(isUp, deadlineMs, `${this.name} to have booted`);
  }

  // Watchdog

  watchdog(): WatchdogState {
    return this.#hardware.watchdog();
  }

  /** The host's watchdog log since the lab started. */
  watchdogEvents(): WatchdogEvent[] {
    return watchdogEvents(this.#own);
  }

  /** Sets what happens after future watchdog resets. */
  setOnReset(policy: OnReset): void {
    setOnReset(this.#own, policy);
  }

  /** The command prefix that runs a program on the host, e.g. on a terminal. */
  attachCommand(): string[] {
    return this.#hardware.attachCommand();
  }

  get #own() {
    return this.#slot.files.host(this.name);
  }
}

function cuts({ link, traffic, from }: CutOptions): Cut[] {
  const all: Cut[] = [
    ...(link === undefined ? [] : [{ link }]),
    ...(traffic === undefined ? [] : [{ traffic }]),
    ...(from === undefined ? [] : [{ from }]),
  ];
  return all.length > 0 ? all : CABLES.map((each) => ({ link: each }));
}
