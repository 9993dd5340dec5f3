/** Limits on a machine's use of its disks. Its processors and its network go on. */
import { bytesOf, type GuestVolumeLimits } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { VolumeDefinition } from "../driver.ts";

export type Qmp = (command: string, args?: Readonly<Record<string, unknown>>) => Promise<unknown>;

type Block = { qdev?: string; inserted?: { group?: string } };

const GROUP = "quorate-writes";
const FIRST_WRITE_MS = 250;
const POLL_MS = 20;

/** Gives each disk the limits of its volume. One that `limitWrites` holds gets them back after that. */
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

/** For all volumes together, in place of their own limits. 0 lifts the limit. */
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
 * Makes writes wait. QEMU lets the first one pass any limit, so that one is awaited for a moment.
 * @returns see `completedWrites`
 */
export async function stallWrites(qmp: Qmp, clock: Clock): Promise<number> {
  await limitWrites(qmp, 1);
  const [first, until] = [await completedWrites(qmp), clock.elapsedMs() + FIRST_WRITE_MS];
  for (let before = first; ; ) {
    await clock.sleep(POLL_MS);
    const now = await completedWrites(qmp);
    if ((now !== first && now === before) || clock.elapsedMs() >= until) return now;
    before = now;
  }
}

/**
 * How many writes the guest was told are done. Snapshots between two equal counts show one moment, as after a power
 * cut.
 */
export async function completedWrites(qmp: Qmp): Promise<number> {
  const disks = (await qmp("query-blockstats")) as { stats: { wr_operations: number } }[];
  return disks.reduce((sum, { stats }) => sum + stats.wr_operations, 0);
}
