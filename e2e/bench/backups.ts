/** Times an incremental backup, compared with restic on the whole file and with the storage's incremental send. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Host } from "../../agent/host/index.ts";
import { type Restic, STORAGES, storeAt, testDisk } from "../../agent/protection/backups/testing/index.ts";
import {
  btrfsMissing,
  startBtrfsHost,
  startZfsFuseHost,
  zfsFuseMissing,
} from "../../agent/storage/drivers/testing/index.ts";
import { median } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

const MIB = 2 ** 20;

interface Sizes {
  readonly fullMib: number;
  readonly deltaMib: number;
  readonly runs: number;
}

export async function backups(sizes: Sizes): Promise<void> {
  const title = `backups: seconds after ${sizes.deltaMib} MiB were changed, medians of ${sizes.runs}; ${machine()}`;
  for (const type of ["Btrfs", "ZFS"] as const) {
    const why = type === "ZFS" ? zfsFuseMissing() : btrfsMissing();
    if (why) return console.log(`\nbackups: not run on ${type}: ${why}`);
    const small = type === "ZFS" ? Math.ceil(sizes.fullMib / 10) : sizes.fullMib;
    const rows = await measure(type, [small, 10 * small], sizes);
    printTable(title, [`MiB on ${type}`, "Quorate", "restic, whole file", "send", "restic / Quorate"], rows);
  }
}

/** Interleaves all sizes and methods, so that background load affects them equally. */
async function measure(type: keyof typeof STORAGES, fullMibs: number[], { deltaMib, runs }: Sizes) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-backups-"));
  try {
    await using nodes = new AsyncDisposableStack();
    const disks = [];
    for (const fullMib of fullMibs) {
      const [poolBytes, own] = [(2 * fullMib + 1024) * MIB, `${folder}/${fullMib}`];
      const { host } = nodes.use(await (type === "ZFS" ? startZfsFuseHost({ poolBytes }) : startBtrfsHost("unused")));
      await sh(host, `mkdir -p ${own}/cache; mount --bind ${own}/cache /var/cache`);
      const [pool, { path }] = [`${own}/pool.img`, STORAGES.Btrfs];
      if (type === "Btrfs")
        await sh(host, `truncate -s ${poolBytes} ${pool}; mkfs.btrfs -q ${pool}; mount -m -o loop ${pool} ${path}`);
      disks.push({ fullMib, ...(await firstBackups(host, type, fullMib, own)), seconds: [[], [], []] as number[][] });
    }
    for (let run = 0; run < runs; run++)
      for (const way of [0, 1, 2])
        for (const { fullMib, write, ways, seconds } of disks) {
          if (way === 0) await write(deltaMib, Math.floor(((fullMib - deltaMib) * run) / runs));
          const begun = performance.now();
          await ways[way]?.();
          seconds[way]?.push((performance.now() - begun) / 1000);
        }
    return disks.map(({ fullMib, seconds }) => {
      const [ours = 0, whole = 0, send = 0] = seconds.map(median);
      return [String(fullMib), number(ours, 2), number(whole, 2), number(send, 2), number(whole / ours)];
    });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Fills a disk and backs it up.
 * @returns the ways to back it up again: Quorate with its snapshot, restic, and the difference of that snapshot
 */
async function firstBackups(host: Host, type: keyof typeof STORAGES, fullMib: number, folder: string) {
  const disk = await testDisk(host, STORAGES[type], fullMib * MIB, folder);
  // Faster than /dev/urandom, and as incompressible.
  const random = "openssl enc -aes-128-ctr -K $(openssl rand -hex 16) -iv 0 </dev/zero 2>/dev/null";
  const write = (mib: number, at: number) =>
    sh(host, `${random} | dd of=${disk.path} bs=1M count=${mib} seek=${at} iflag=fullblock conv=notrunc,fsync`);
  await write(fullMib, 0);
  const versions: Awaited<ReturnType<typeof disk.snapshot>>[] = [];
  const inNewStore = async (name: string, backUp: (restic: Restic) => Promise<unknown>) => {
    const store = storeAt(host, { folder: { path: `${folder}/${name}` } });
    await store((restic) => restic.run(["init"]).then(() => backUp(restic)));
    return () => store(backUp);
  };
  const ours = await inNewStore("pieces", async (restic) => {
    const version = await disk.snapshot();
    versions.unshift(version);
    return disk.save(restic, version, { batchBytes: 1024 * MIB });
  });
  const whole = await inNewStore("whole", (restic) => restic.run(["backup", "--quiet", disk.path]));
  const send = async () => {
    const [to, from] = versions;
    if (to === undefined || from === undefined) throw new Error("there is no difference yet");
    const { command, args } = disk.send(from, to);
    await host.run("sh", ["-c", `"$@" >${folder}/stream`, "sh", command, ...args], { timeoutMs: 600_000 });
  };
  await sh(host, "sync");
  return { write, ways: [ours, whole, send] };
}

function sh(host: Host, line: string): Promise<unknown> {
  return host.run("sh", ["-ec", line], { timeoutMs: 3_600_000 });
}
