/**
 * The storage on which the tests of replication run. `QUORATE_STORAGE` chooses it; `make test-long` goes through all.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { basename } from "node:path";
import { Machine, whyNoMachine } from "../../../lab/machines/machine.ts";
import { openSsh } from "../../../lab/machines/ssh.ts";
import { type Host, localHost, podHost } from "../../host/index.ts";
import { btrfsMissing, type StorageHost, startBtrfsNode, startZfsFuseHost, zfsFuseMissing } from "./index.ts";

const ZFS = { name: "tank", type: "ZFS", dataset: "tank/guests" } as const;
const IN_KERNEL = { start: startKernelZfs, missing: whyNoMachine() ?? false, isKernelZfs: true } as const;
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

/** Options of tests, by what they need. */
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
  const commands: Pick<Host, "run" | "spawn" | "readFile" | "writeFileAtomic" | "removeFile"> & {
    folders: Partial<Host["folders"]>;
  } = {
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
      make: async (path, mode) =>
        void (await commands.run("mkdir", ["-p", "-m", mode.toString(8), path], { timeoutMs })),
    },
  };
  return commands as Host;
}

/**
 * All machines resume from one saved state, and would give unrelated snapshots the same GUID. ZFS takes its seed from
 * the kernel when it is loaded. 0x5207 is RNDRESEEDCRNG.
 */
const RESEED = 'open(my $f, ">", "/dev/urandom") or die; syswrite($f, $ARGV[0]); ioctl($f, 0x5207, 0) or die';

let machines = 0;

/** A virtual machine. Its crash is a power cut. */
async function startKernelZfs(poolBytes: number): Promise<StorageHost> {
  const machine = await Machine.start({
    name: `${basename(process.argv[1] ?? "", ".host.test.ts")}-${name}-${++machines}`,
    purpose: "Storage",
    progress: (line) => process.stderr.write(`${line}\n`),
  });
  const reach = await openSsh(machine);
  const host = hostAt(reach);
  const run = async (command: string, ...args: string[]) =>
    (await host.run(command, args, { timeoutMs: 300_000 })).stdout;
  await run("perl", "-e", RESEED, randomUUID());
  await run("sh", "-ec", "rmmod zfs spl; modprobe zfs");
  await run(
    "sh",
    "-ec",
    `date -s @${Math.round(Date.now() / 1000)}; truncate -s ${poolBytes} /srv/tank; zpool create -m /run/pool tank /srv/tank; zfs create tank/guests`,
  );
  return {
    host,
    reach,
    zfs: (...args) => run("zfs", ...args),
    crash: async () => {
      await localHost().run("ssh", ["-O", "exit", ...reach], { timeoutMs: 10_000 });
      await machine.cutPower();
      await openSsh(machine);
      await run("modprobe", "zfs");
    },
    recover: async () => void (await run("zpool", "import", "-d", "/srv", "tank")),
    [Symbol.asyncDispose]: () => machine.end(),
  };
}
