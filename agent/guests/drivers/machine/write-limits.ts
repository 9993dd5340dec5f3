/** Throttles a machine's disk I/O in QEMU. Its CPUs and network are not affected. */
import { bytesOf, type GuestVolumeLimits } from "../../../../crds/index.ts";
import type { Clock } from "../../../../lib/clock.ts";
import type { VolumeDefinition } from "../driver.ts";

export type Qmp = (command: string, args?: Readonly<Record<string, unknown>>) => Promise<unknown>;

type Block = { qdev?: string; inserted?: { group?: string } };

const GROUP = "quorate-writes";
const FIRST_WRITE_MS = 250;
const POLL_MS = 20;

/** Applies each volume's I/O limits, except while a migration or snapshot throttles the disks (`limitWrites`). */
export async function limitVolumes(qmp: Qmp, volumes: readonly VolumeDefinition[]): Promise<void> {
  const blocks = (await qmp("query-block")) as { qdev?: string; inserted?: Record<string, unknown> }[];
  for (const { qdev: id = "", inserted } of blocks) {
    const volume = volumes.find(({ volume }) => id.split("/").includes(`volume-${volume}`));
    if (volume === undefined || inserted === undefined || inserted.group === GROUP) continue;
    const throttle = throttleOf(volume.limits);
    if (Object.entries(throttle).some(([name, value]) => inserted[name] !== value))
      await qmp("block_set_io_throttle", { id, group: `volume-${volume.volume}`, ...throttle });
  }
}

function throttleOf({ bandwidth, readBandwidth, writeBandwidth, iops, readIops, writeIops }: GuestVolumeLimits = {}) {
  const bytes = (quantity = "0") => bytesOf(quantity);
  return {
    bps: bytes(bandwidth),
    bps_rd: bytes(readBandwidth),
    bps_wr: bytes(writeBandwidth),
    iops: iops ?? 0,
    iops_rd: readIops ?? 0,
    iops_wr: writeIops ?? 0,
  };
}

/** Sets one write limit for all volumes together, replacing their own limits. 0 removes it. */
export async function limitWrites(qmp: Qmp, bytesPerSecond: number): Promise<void> {
  const blocks = (await qmp("query-block")) as Block[];
  const none = { bps: 0, bps_rd: 0, iops: 0, iops_rd: 0, iops_wr: 0 };
  for (const { qdev: id, inserted } of blocks)
    if (bytesPerSecond === 0 ? inserted?.group === GROUP : id?.includes("volume-"))
      await qmp("block_set_io_throttle", { id, group: GROUP, ...none, bps_wr: Math.ceil(bytesPerSecond) });
}

export async function areWritesLimited(qmp: Qmp): Promise<boolean> {
  return ((await qmp("query-block")) as Block[]).some(({ inserted }) => inserted?.group === GROUP);
}

/**
 * Blocks a machine's disk writes with a throttle of 1 byte/s. Waits briefly for the one write that QEMU still admits.
 * @returns the count of `completedWrites` afterwards
 */
export async function stallWrites(qmp: Qmp, clock: Clock): Promise<number> {
  await limitWrites(qmp, 1);
  const [first, until] = [await completedWrites(qmp), clock.elapsedMs() + FIRST_WRITE_MS];
  for (let before = first; ;) {
    await clock.sleep(POLL_MS);
    const now = await completedWrites(qmp);
    if ((now !== first && now === before) || clock.elapsedMs() >= until) return now;
    before = now;
  }
}

/**
 * Counts the disk writes that QEMU has acknowledged to the guest. If the count is the same before and after its disks
 * are snapshotted one by one, the snapshots are consistent with each other.
 */
export async function completedWrites(qmp: Qmp): Promise<number> {
  const disks = (await qmp("query-blockstats")) as { stats: { wr_operations: number } }[];
  return disks.reduce((sum, { stats }) => sum + stats.wr_operations, 0);
}
