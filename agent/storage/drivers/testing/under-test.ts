/**
 * The storage on which the tests of replication run. `QUORATE_STORAGE` chooses it; `make test-long` goes through all.
 */

import assert from "node:assert/strict";
import { whyNoLab } from "../../../../e2e/lab/index.ts";
import { ZfsHost } from "../../../../e2e/lab/zfs-host/zfs-host.ts";
import { type Host, localHost, podHost } from "../../../host/index.ts";
import { systemdByCommands } from "../../../host/testing/systemd-by-commands.ts";
import { btrfsMissing, type StorageHost, startBtrfsNode, startZfsFuseHost, zfsFuseMissing } from "./index.ts";

const ZFS = { name: "tank", type: "ZFS", dataset: "tank/guests" } as const;
const IN_KERNEL = { start: startKernelZfs, missing: whyNoLab() ?? false, isKernelZfs: true } as const;
const STORAGES = {
  "zfs-fuse": {
    storage: ZFS,
    start: (poolBytes: number) => startZfsFuseHost({ poolBytes }),
    missing: zfsFuseMissing(),
    isKernelZfs: false,
  },
  btrfs: {
    storage: { name: "tank", type: "Btrfs", path: "/run/pool/guests" },
    start: startBtrfsNode,
    missing: btrfsMissing(),
    isKernelZfs: false,
  },
  zfs: { storage: ZFS, ...IN_KERNEL },
  zvol: { storage: { ...ZFS, volumeFormat: "Block" }, ...IN_KERNEL },
} as const;

const name = (process.env.QUORATE_STORAGE ?? "zfs-fuse") as keyof typeof STORAGES;
assert.ok(name in STORAGES, `QUORATE_STORAGE is one of ${Object.keys(STORAGES).join(", ")}`);
export const underTest = { name, ...STORAGES[name] };

/** Options that skip a test unless the required kind of storage is available. */
export const anyStorage = { skip: underTest.missing };
export const anyZfs = { skip: underTest.missing || (name === "btrfs" && "not applicable: only ZFS can show this") };
export const zfsFiles = { skip: anyZfs.skip || (name === "zvol" && "not applicable: a zvol is not mounted") };
export const kernelZfs = {
  skip: underTest.missing || (!underTest.isKernelZfs && "not applicable: needs ZFS in the kernel"),
};

/**
 * @param reach a process in the host's namespaces, or the arguments of `ssh`. Over ssh there are only commands and
 * plain files
 */
export function hostAt(reach: StorageHost["reach"]): Host {
  if (typeof reach === "number") return podHost(reach);
  const [here, timeoutMs] = [localHost(), 60_000];
  const line = (...words: string[]) => [...reach, "exec", ...words.map((word) => `'${word.replaceAll("'", "'\\''")}'`)];
  const commands: Pick<Host, "isRemote" | "run" | "spawn" | "readFile" | "writeFileAtomic" | "removeFile"> & {
    folders: Partial<Host["folders"]>;
  } = {
    isRemote: true,
    run: (command, args, options) => here.run("ssh", line(command, ...args), options),
    spawn: (command, args, options) => here.spawn("ssh", line(command, ...args), options),
    readFile: async (path) => {
      const { stdout, exitCode } = await commands.run("cat", [path], { timeoutMs, exitCodes: [0, 1] });
      return exitCode === 0 ? Buffer.from(stdout) : undefined;
    },
    writeFileAtomic: async (path, input, { mode }) =>
      void (await commands.run("sh", ["-c", 'cat | install -D -m "$0" /dev/stdin "$1"', mode.toString(8), path], {
        timeoutMs,
        input,
      })),
    removeFile: async (path) => void (await commands.run("rm", ["-f", path], { timeoutMs })),
    folders: {
      isThere: async (path) =>
        (await commands.run("test", ["-e", path], { timeoutMs, exitCodes: [0, 1] })).exitCode === 0,
      list: async (path) =>
        (await commands.run("ls", ["-A", path], { timeoutMs, exitCodes: [0, 2] })).stdout.split("\n").filter(Boolean),
      remove: async (path) => void (await commands.run("rm", ["-rf", path], { timeoutMs })),
      make: async (path, mode) =>
        void (await commands.run("mkdir", ["-p", "-m", mode.toString(8), path], { timeoutMs })),
    },
  };
  return { ...commands, systemd: systemdByCommands(commands) } as Host;
}

const CREATE_POOL = 'truncate -s "$1" /srv/tank; zpool create -m /run/pool tank /srv/tank; zfs create tank/guests';

/** A host with its own kernel. Its crash is a power cut. */
async function startKernelZfs(poolBytes: number): Promise<StorageHost> {
  const machine = await ZfsHost.start();
  await machine.shell(CREATE_POOL, String(poolBytes));
  const host = hostAt(machine.ssh);
  return {
    host,
    reach: machine.ssh,
    zfs: async (...args) => (await host.run("zfs", args, { timeoutMs: 300_000 })).stdout,
    crash: () => machine.cutPower(),
    recover: async () => void (await machine.shell("zpool import -d /srv tank")),
    [Symbol.asyncDispose]: () => machine[Symbol.asyncDispose](),
  };
}
