import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Lab } from "../lab.ts";
import { hostAddress, SERVICE_CABLE } from "../network.ts";
import { SSH_OPTIONS } from "../own-kernel/hardware.ts";
import { run, shellWords } from "../run.ts";
import { layout } from "../state.ts";
import { labUp } from "../up.ts";
import { waitFor } from "../wait.ts";

/** Tests create and import their own pools. Bash would take longer to start than most commands. */
const PREPARE = `zpool destroy tank; rm -rf /srv/tank; ln -sf /dev/null /etc/systemd/system/tank.service
systemctl mask zfs-import-cache; usermod -s /bin/sh root; sync`;

/** A lab of one host with ZFS in its kernel, without a pool or Kubernetes. */
export class ZfsHost implements AsyncDisposable {
  readonly lab: Lab;
  /** The arguments of `ssh` before a line for the host's shell. All commands share one connection. */
  readonly ssh: string[];
  readonly #socket: string;

  private constructor(lab: Lab) {
    this.lab = lab;
    this.#socket = join(tmpdir(), `${lab.name}.ssh`);
    this.ssh = ["-F", "none", ...SSH_OPTIONS, "-S", this.#socket, "-o", "ProxyCommand=false", "root@n1"];
  }

  static async start(): Promise<ZfsHost> {
    await using made = new AsyncDisposableStack();
    const name = `zfs-${randomUUID().slice(0, 6)}`;
    const lab = made.use(await labUp({ name, hosts: 1, kernel: "own", agent: "SystemdUnit", controlPlane: "none" }));
    const host = new ZfsHost(lab);
    await host.#connect();
    await host.shell(PREPARE);
    made.move();
    return host;
  }

  /** @returns what the script printed */
  async shell(script: string, ...args: string[]): Promise<string> {
    const line = shellWords(["sh", "-ec", script, "sh", ...args]);
    return (await run(["ssh", ...this.ssh, line], { timeoutMs: 1_200_000, shownAs: script })).stdout;
  }

  /** Returns when the host has booted again. */
  async cutPower(): Promise<void> {
    await run(["ssh", "-O", "exit", ...this.ssh]);
    await this.lab.host("n1").reset();
    await this.#connect();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.lab.down();
    rmSync(this.#socket, { force: true });
  }

  /** The connection ends with the lab, which contains its proxy. */
  async #connect(): Promise<void> {
    const { inside, name } = this.lab;
    const proxy = shellWords([...inside, "socat", "-", `TCP:${hostAddress(1, SERVICE_CABLE)}:22,nodelay`]);
    const options = ["-MN", "-i", layout(name).sshKey, "-o", `ProxyCommand=${proxy}`];
    spawn("ssh", [...options, ...this.ssh], { stdio: "ignore" }).unref();
    await waitFor(() => existsSync(this.#socket), 120_000, `ssh to the host of lab "${name}"`);
  }
}
