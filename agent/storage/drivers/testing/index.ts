import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { retryWhile } from "../../../../lib/testing/retry.ts";
import { type Host, podHost } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";

/** A test host with a private, empty storage, mounted at /run/pool/guests. */
export interface StorageHost extends AsyncDisposable {
  readonly host: Host;
  /** The pid or ssh arguments with which another process reaches this host through `hostAt`. */
  readonly reach: number | readonly string[];
  /** `zfs …` on this host; returns what it printed. */
  zfs(...args: string[]): Promise<string>;
  /** Stops the storage abruptly. */
  crash(): Promise<void>;
  /** Restarts the storage after `crash`, and restores its mounts. */
  recover(): Promise<void>;
}

/** Why tests on real userland ZFS cannot run here, or nothing. For `test(name, { skip: … })`. */
export function zfsFuseMissing(): string | false {
  if (process.getuid?.() !== 0) return "needs root for mount namespaces";
  if (!existsSync("/usr/sbin/zfs-fuse")) return "zfs-fuse is not installed (apt-get install zfs-fuse)";
  return existsSync("/dev/fuse") ? false : "no /dev/fuse";
}

/**
 * A real zfs-fuse daemon in a private mount namespace, with a pool in a file. Disposal leaves nothing behind; neither
 * does the death of this process.
 */
export async function startZfsFuseHost(options: { poolBytes?: number } = {}): Promise<StorageHost> {
  // Prefer a pool in memory, because the code under test flushes at every step.
  const folder = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "quorate-zfs-"));
  mkdirSync(join(folder, "var-lib-zfs"));
  const image = join(folder, "pool.img");
  writeFileSync(image, "");
  truncateSync(image, options.poolBytes ?? 512 * 1024 * 1024);
  const holder = await holdMounts(
    `mkdir -p /run/zfs /run/pool /run/lock; mount --bind ${folder}/var-lib-zfs /var/lib/zfs`,
  );
  const host = podHost(holder.pid);

  let daemon: ChildProcess | undefined;
  const startDaemon = async () => {
    const inside = ["--target", String(holder.pid), "--mount", "--"];
    daemon = startDying("nsenter", [
      ...inside,
      "zfs-fuse",
      "-n",
      "--no-kstat-mount",
      "-p",
      "/run/zfs-fuse.pid",
      "-m",
      "64",
    ]);
    await until("zfs-fuse", () =>
      run("zpool", ["list"]).then(
        () => true,
        () => false,
      ),
    );
  };
  const run = async (command: string, args: string[]) => (await host.run(command, args, { timeoutMs: 60_000 })).stdout;
  await startDaemon();
  await run("zpool", ["create", "-O", "atime=off", "-m", "/run/pool", "tank", image]);
  await run("zfs", ["create", "tank/guests"]);

  const killDaemon = async () => {
    await end(daemon);
    daemon = undefined;
  };
  return {
    host,
    reach: holder.pid,
    zfs: (...args) => whenNotBusy(() => run("zfs", args)),
    crash: killDaemon,
    recover: async () => {
      const mounted = (await run("sh", ["-c", "grep ' fuse.zfs ' /proc/mounts | cut -d' ' -f2"]))
        .split("\n")
        .filter(Boolean);
      for (const path of mounted.toSorted().reverse()) await run("umount", ["-l", path]);
      await run("sh", ["-c", "rm -rf /run/pool/* /run/zfs-fuse.pid"]);
      await startDaemon();
      await run("zfs", ["mount", "-a"]);
    },
    [Symbol.asyncDispose]: async () => {
      await killDaemon();
      await end(holder);
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** Why tests on a real btrfs cannot run here, or nothing. */
export function btrfsMissing(): string | false {
  if (process.getuid?.() !== 0) return "needs root to mount";
  return existsSync("/usr/sbin/mkfs.btrfs") ? false : "btrfs-progs is not installed (apt-get install btrfs-progs)";
}

/**
 * A host with an empty btrfs in `/run/NAME` for each name, in a private mount namespace. Nothing of it outlives this
 * process.
 */
export async function startBtrfsHost(...names: readonly string[]): Promise<AsyncDisposable & { host: Host }> {
  const holder = await holdMounts(
    `for name in ${names.join(" ")}; do truncate -s 512M /run/$name.img; mkfs.btrfs -q /run/$name.img; mount -m -o loop /run/$name.img /run/$name; done`,
  );
  return { host: podHost(holder.pid), [Symbol.asyncDispose]: () => end(holder) };
}

/** A host with one btrfs. `crash` only unmounts it, because the host shares this machine's kernel. */
export async function startBtrfsNode(bytes: number): Promise<StorageHost> {
  const mount = "mount -m -o loop /run/pool.img /run/pool/guests";
  const holder = await holdMounts(`truncate -s ${bytes} /run/pool.img; mkfs.btrfs -q --mixed /run/pool.img; ${mount}`);
  const host = podHost(holder.pid);
  const sh = async (line: string) => void (await host.run("sh", ["-ec", line], { timeoutMs: 60_000 }));
  return {
    host,
    reach: holder.pid,
    zfs: () => Promise.reject(new Error("this host has no ZFS")),
    crash: () => sh("umount -l /run/pool/guests"),
    recover: () => sh(mount),
    [Symbol.asyncDispose]: () => end(holder),
  };
}

/** A process in a mount namespace with a /run of its own, in which the script has run. */
async function holdMounts(script: string): Promise<ChildProcess & { pid: number }> {
  const line = `mount -t tmpfs tmpfs /run; mount -m -t tmpfs tmpfs ${PATHS.storageFolders}; ${script}; exec sleep infinity`;
  const holder = startDying("unshare", ["--mount", "--propagation", "private", "sh", "-ec", line]);
  const { pid } = holder;
  if (pid === undefined) throw new Error("unshare could not be started");
  await until("the private mounts", () => readFileSync(`/proc/${pid}/comm`, "utf8").trim() === "sleep");
  return Object.assign(holder, { pid });
}

/** Retries while a dataset is busy. Userland ZFS notices late that a process has closed it. */
export function whenNotBusy<T>(command: () => Promise<T>): Promise<T> {
  return retryWhile(/is busy/, command);
}

/** Spawns a process that is killed when this process exits for any reason. */
function startDying(command: string, args: readonly string[]): ChildProcess {
  return spawn("setpriv", ["--pdeathsig", "KILL", "--", command, ...args], { stdio: "ignore" });
}

async function end(child: ChildProcess | undefined): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const closed = new Promise((resolve) => child.once("close", resolve));
  child.kill("SIGKILL");
  await closed;
}

/** Polls until the condition is true, or throws after `withinMs`. */
export async function until(what: string, holds: () => boolean | Promise<boolean>, withinMs = 60_000): Promise<void> {
  const deadline = Date.now() + withinMs;
  while (!(await holds())) {
    if (Date.now() > deadline) throw new Error(`${what}: not within ${withinMs} ms`);
    await delay(20);
  }
}
