import { createHash } from "node:crypto";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Host, RunResult } from "../../host/index.ts";
import { asUser, HostConfinement } from "../drivers/index.ts";
import { IMAGE_USER, LONG_TIMEOUT_MS, MAX_DISK_BYTES } from "./store.ts";

const TIMEOUT_MS = 30_000;
const NOT_INSTALLED = 127;

/**
 * Runs programs that parse untrusted disk images, as an unprivileged user without network access. If the host's systemd
 * supports it, their file system access is restricted like that of a guest's QEMU.
 */
export class Sandbox {
  readonly #host: Host;
  readonly #confinement: HostConfinement;

  constructor(host: Host) {
    this.#host = host;
    this.#confinement = new HostConfinement(host);
  }

  /** Runs a program in the sandbox. A nonzero exit code is not an error. @throws ToolMissing, CommandError */
  async run(folder: string, program: readonly string[], signal: AbortSignal): Promise<RunResult> {
    const { properties, problem } = await this.#confinement.of({ writes: [folder], root: false });
    const unit = `quorate-image-${createHash("sha256").update(folder).digest("hex").slice(0, 16)}.service`;
    const settings = [...properties, "MemoryMax=2G", "Nice=10"].map((property) => `--property=${property}`);
    const outer =
      problem === undefined
        ? [
            "systemd-run",
            "--quiet",
            "--no-ask-password",
            "--wait",
            "--pipe",
            "--collect",
            `--unit=${unit}`,
            ...settings,
            "--",
          ]
        : ["unshare", "--net", "--ipc", "--pid", "--fork", "--kill-child", "--"];
    const limits = ["prlimit", `--fsize=${MAX_DISK_BYTES}`, "--core=0", "--"];
    const [command = "", ...args] = [...outer, ...asUser(IMAGE_USER), ...limits, ...program];
    // The sandbox's systemd unit keeps running if systemd-run or the agent is killed, so it needs an explicit stop.
    const stop = async () => {
      if (problem === undefined)
        await this.#host.run("systemctl", ["stop", "--", unit], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 5] });
    };
    await stop();
    try {
      const exitCodes = Array.from({ length: 256 }, (_, code) => code);
      const result = await this.#host.run(command, args, { timeoutMs: LONG_TIMEOUT_MS, exitCodes, signal });
      if (result.exitCode !== NOT_INSTALLED) return result;
    } catch (error) {
      await stop();
      if (classify(error).reason !== "CommandNotFound") throw error;
    }
    throw new QuorateError("ToolMissing", `the host has no ${program[0]}; install it`);
  }
}
