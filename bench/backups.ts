/** What the second backup of a disk costs: Quorate's changed pieces, beside restic on the whole file and the storage's own difference. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Restic, STORAGES, storeAt, testDisk } from "../agent/backups/testing/index.ts";
import type { Host } from "../agent/host/index.ts";
import { btrfsMissing, startBtrfsHost, startZfsFuseHost, zfsFuseMissing } from "../agent/storage/testing/index.ts";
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
    const rows = [];
    for (const fullMib of [small, 10 * small]) rows.push(await measure(type, { ...sizes, fullMib }));
    printTable(title, [`MiB on ${type}`, "Quorate", "restic, whole file", "send", "restic / Quorate"], rows);
  }
}

async function measure(type: keyof typeof STORAGES, { fullMib, deltaMib, runs }: Sizes): Promise<string[]> {
  const poolBytes = (2 * fullMib + 1024) * MIB;
  const folder = mkdtempSync(join(tmpdir(), "quorate-backups-"));
  try {
    await using node = await (type === "ZFS" ? startZfsFuseHost({ poolBytes }) : startBtrfsHost("unused"));
    const { host } = node;
    await sh(host, `mkdir ${folder}/cache; mount --bind ${folder}/cache /var/cache`);
    const pool = `${folder}/pool.img`;
    if (type === "Btrfs")
      await sh(
        host,
        `truncate -s ${poolBytes} ${pool}; mkfs.btrfs -q ${pool}; mount -m -o loop ${pool} ${STORAGES.Btrfs.path}`,
      );
    const disk = await testDisk(host, STORAGES[type], fullMib * MIB, folder);
    // Faster than /dev/urandom, and as incompressible.
    const write = (mib: number, at: number) =>
      sh(
        host,
        `openssl enc -aes-128-ctr -K $(openssl rand -hex 16) -iv 0 </dev/zero 2>/dev/null | dd of=${disk.path} bs=1M count=${mib} seek=${at} iflag=fullblock conv=notrunc,fsync status=none`,
      );
    const afterChanges = async (work: () => Promise<unknown>) => {
      const seconds = [];
      for (let run = 0; run < runs; run++) {
        await write(deltaMib, Math.floor(((fullMib - deltaMib) * run) / runs));
        const begun = performance.now();
        await work();
        seconds.push((performance.now() - begun) / 1000);
      }
      return median(seconds);
    };
    await write(fullMib, 0);
    const inNewStore = async (backUp: (restic: Restic) => Promise<unknown>) => {
      const store = storeAt(host, { folder: { path: `${folder}/repository` } });
      await store((restic) => restic.run(["init"]).then(() => backUp(restic)));
      const seconds = await afterChanges(() => store(backUp));
      await sh(host, `rm -rf ${folder}/repository`);
      return seconds;
    };
    const ours = await inNewStore(async (restic) =>
      disk.save(restic, await disk.snapshot(), { batchBytes: 2048 * MIB }),
    );
    const whole = await inNewStore((restic) => restic.run(["backup", "--quiet", disk.path]));
    let base = await disk.snapshot();
    const send = await afterChanges(async () => {
      const from = base;
      base = await disk.snapshot();
      const { command, args } = disk.send(from, base);
      await host.run("sh", ["-c", `"$@" >${folder}/stream`, "sh", command, ...args], { timeoutMs: 600_000 });
    });
    return [String(fullMib), number(ours, 2), number(whole, 2), number(send, 2), number(whole / ours)];
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function sh(host: Host, line: string): Promise<unknown> {
  return host.run("sh", ["-ec", line], { timeoutMs: 3_600_000 });
}
