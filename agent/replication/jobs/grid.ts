/** Snapshot retention by a grid such as `24x1h|7x1d`, which keeps 24 hourly and 7 daily snapshots. Pure. */
import { type Snapshot, timeInName } from "../../storage/drivers/index.ts";

const SECONDS: Readonly<Record<string, number>> = { m: 60, h: 3_600, d: 86_400, w: 604_800 };
/** The first Monday after the Unix epoch, in seconds, so that weekly intervals begin on Mondays. */
const ORIGIN = 4 * 86_400;

/**
 * The snapshots that a retention grid keeps: for `7x1d`, the first snapshot of each of the last 7 days that have one.
 * The current time is not used, so a suspended job loses no snapshots, and a misdated one displaces only one other.
 * @param snapshots in the order of their creation
 * @param grid already validated by the API server
 */
export function keptByGrid(snapshots: readonly Snapshot[], grid = ""): ReadonlySet<Snapshot> {
  return new Set(
    partsOf(grid).flatMap(({ count, intervalOf }) => {
      const intervals = Map.groupBy(snapshots, ({ createdAt }) => intervalOf(createdAt));
      return [...intervals.values()].slice(-count).flatMap((bucket) => bucket.slice(0, 1));
    }),
  );
}

/**
 * Selects which snapshots received from a peer site to keep, by a retention such as `7x1d` (7 daily). The peer could
 * forge times, so intervals count back from this host's clock, and each keeps the snapshot that arrived first. Times
 * are parsed from snapshot names, so that all volumes of a guest keep the same snapshots.
 * @param snapshots in the order of their arrival
 */
export function keptUntilNow(snapshots: readonly Snapshot[], grid: string, wallMs: number): ReadonlySet<Snapshot> {
  return new Set(
    partsOf(grid).flatMap(({ count, intervalOf }) => {
      const intervals = Map.groupBy(
        snapshots,
        ({ name }) => intervalOf(wallMs / 1000) - intervalOf(timeInName(name) / 1000),
      );
      // Keep the first snapshot of each hour, day, etc. Allow one in the future: the peer site's clock may be ahead.
      return [...intervals].flatMap(([ago, bucket]) => (ago >= -1 && ago <= count ? bucket.slice(0, 1) : []));
    }),
  );
}

/** How long a retention such as `24x1h|7x1d` (24 hourly, 7 daily) can keep a snapshot received from a peer site. */
export function gridSpanMs(grid: string): number {
  return Math.max(0, ...partsOf(grid).map(({ count, seconds }) => (count + 1) * seconds * 1000));
}

function partsOf(grid: string) {
  return [...grid.matchAll(/(\d+)x(\d+)([mhdw])/g)].map(([, count, length, unit = ""]) => {
    const seconds = Number(length) * (SECONDS[unit] ?? 1);
    return { count: Number(count), seconds, intervalOf: (time: number) => Math.floor((time - ORIGIN) / seconds) };
  });
}
