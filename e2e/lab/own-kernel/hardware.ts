import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { QuorateError } from "../../../lib/errors.ts";
import { type Hardware, monitorOf, type Slot } from "../hardware.ts";
import { startDaemon } from "../namespace.ts";
import { hostAddress, SERVICE_CABLE } from "../network.ts";
import { shellWords } from "../run.ts";
import { waitFor } from "../wait.ts";
import { type WatchdogState, watchdogEvents } from "../watchdog.ts";

/** For the spec of a Cluster. Hosts share this machine's processors, and can stall for seconds. */
export const OWN_KERNEL_TIMINGS = { tokenMilliseconds: 10_000, ha: { watchdogTimeoutSeconds: 20 } };

export const SSH_OPTIONS = [
  ...["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "BatchMode=yes", "LogLevel=error", "EscapeChar=none"],
  ...["KexAlgorithms=curve25519-sha256", "ConnectTimeout=20", "ServerAliveInterval=20"],
].flatMap((option) => ["-o", option]);

/** A host that runs Debian's kernel as User-mode Linux. */
export class OwnKernelHardware implements Hardware {
  readonly bootMs = 300_000;
  readonly #slot: Slot;

  constructor(slot: Slot) {
    this.#slot = slot;
  }

  async powerOn(): Promise<void> {
    const { lab, host, files, cgroups, inside } = this.#slot;
    await this.powerOff();
    const board = [process.execPath, join(import.meta.dirname, "board.ts"), lab, host];
    const log = files.log(`board-${host}`);
    startDaemon([...inside, ...cgroups.enter(monitorOf(host)), ...board], log);
    await waitFor(() => cgroups.populated(host), 60_000, `${host} to start; see ${log}`);
  }

  async powerOff(): Promise<void> {
    const { host, cgroups } = this.#slot;
    await cgroups.killHost(monitorOf(host));
    await cgroups.killHost(host);
  }

  attachCommand(): string[] {
    const { files, inside, number } = this.#slot;
    const ssh = shellWords(["ssh", "-F", "none", "-i", files.sshKey, ...SSH_OPTIONS]);
    // ssh passes one string to a shell, so the words are quoted for that.
    const remote = `"cd /; PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin exec \${*@Q}"`;
    const script = `t=-T; [ -t 0 ] && [ -t 1 ] && t=-t; exec ${ssh} $t "root@$0" ${remote}`;
    return [...inside, "bash", "--norc", "-c", script, hostAddress(number, SERVICE_CABLE)];
  }

  diskRoot(): never {
    throw new QuorateError("NotSupported", `only the kernel of ${this.#slot.host} sees its files; run a command there`);
  }

  async liveRoot(): Promise<never> {
    return this.diskRoot();
  }

  watchdog(): WatchdogState {
    const { host, files, cgroups } = this.#slot;
    const attributes = ["state", "timeout"].map((name) => `/sys/class/watchdog/watchdog0/${name}`);
    const [program = "", ...args] = [...this.attachCommand(), "cat", ...attributes];
    const isRunning = cgroups.populated(host) && !cgroups.isFrozen(host);
    const [state, timeout = 0] = isRunning ? spawnSync(program, args, { encoding: "utf8" }).stdout.split("\n") : [];
    const expirations = watchdogEvents(files.host(host)).filter(({ event }) => event === "expired").length;
    return { armed: state === "active", timeoutSeconds: Number(timeout), expirations };
  }
}
