/**
 * Runs on a host with ZFS: the disk phase of a live migration, for a disk file and a guest that keeps writing. QEMU
 * asks for the holes of each changed range, which can make ZFS sync the pool. The mirror's target discards the data.
 */
import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { systemClock as clock } from "../../../../lib/clock.ts";
import { localHost } from "../../../host/index.ts";
import { bytesLeft, dropMirrors, holdMirrors, linkOf, mirrorToLink } from "../machine/migration/mirrors.ts";
import { MigrationMonitor } from "../machine/migration/monitor.ts";
import { QmpClient } from "../machine/qmp.ts";
import { bootSector } from "./machines.ts";

const FILE = "/tank/root.raw";
const disk = { node: "root", size: 2 ** 30 };
/** Writes of the guest while the mirror is held, as during the transfer of the snapshot. */
const BACKLOG = 200;
const WINDOW_MS = 20_000;
/** For n = 1, 2, ...: writes n, kept at 0x8000, to the n-th 32 KiB of the disk, and waits for the timer. */
const WRITER = "31c08ed88ed0bc007cfb66ff06008066a1008066c1e00666a3887cb280b80043be807ccd13f4ebe2";

const host = localHost();
await host.run("zfs", ["set", "recordsize=16K", "tank"], { timeoutMs: 60_000 });
writeFileSync(FILE, bootSector(`${WRITER.padEnd(0x80 * 2, "0")}1000010000800000`));
truncateSync(FILE, disk.size);
const options = `-nodefaults -display none -accel tcg,tb-size=16 -m 16 -daemonize -qmp unix:/run/qmp,server=on,wait=off
  -blockdev raw,node-name=root,file.driver=file,file.filename=${FILE} -device virtio-blk,drive=root`;
await host.run("qemu-system-x86_64", options.split(/\s+/), { timeoutMs: 120_000 });
const qmp = await MigrationMonitor.connect(clock, { namespace: "lab", name: "web1" }, async () => ({
  qmp: await QmpClient.connect("/run", "qmp", { timeoutMs: 60_000 }),
}));
const signal = AbortSignal.timeout(900_000);
const writes = async () =>
  Number((await qmp.run<string>("human-monitor-command", { "command-line": "xp /1wx 0x8000" })).split(":")[1]);
const syncs = () => Number(readFileSync("/proc/spl/kstat/zfs/tank/txgs", "utf8").match(/^\d+/gm)?.at(-1));

for (const setting of ["1", "0"]) {
  writeFileSync("/sys/module/zfs/parameters/zfs_dmu_offset_next_sync", setting);
  await holdMirrors(qmp, [disk], signal);
  for (const from = await writes(); (await writes()) < from + BACKLOG;) await clock.sleep(500, signal);
  await qmp.run("blockdev-add", { driver: "null-co", "node-name": linkOf(disk.node), size: disk.size });
  const before = { writes: await writes(), syncs: syncs() };
  await mirrorToLink(qmp, disk.node, true);
  await clock.sleep(WINDOW_MS);
  const row = [setting, syncs() - before.syncs, (await writes()) - before.writes, (await bytesLeft(qmp)) / 1024];
  process.stdout.write(`row ${row.join(" ")}\n`);
  await dropMirrors(qmp, signal);
}
process.exit();
