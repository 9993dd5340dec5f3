/** Retention by a grid such as `24x1h|7x1d`. Pure. */
import type { Version } from "../storage/index.ts";

const SECONDS: Readonly<Record<string, number>> = { m: 60, h: 3_600, d: 86_400, w: 604_800 };
/** The first Monday of the epoch, so that weeks begin with one. */
const ORIGIN = 4 * 86_400;

/**
 * The versions that a grid keeps: for `7x1d` the first one of each of the last 7 days that have one. The present time has no part in it. So a job
 * that rests loses nothing, and a run under a wrong clock costs one interval.
 * @param versions in the order of their creation
 * @param grid as the API server has checked it
 */
export function keptByGrid(versions: readonly Version[], grid = ""): ReadonlySet<Version> {
  const parts = [...grid.matchAll(/(\d+)x(\d+)([mhdw])/g)];
  return new Set(
    parts.flatMap(([, count, length, unit = ""]) => {
      const seconds = Number(length) * (SECONDS[unit] ?? 1);
      const intervals = Map.groupBy(versions, ({ createdAt }) => Math.floor((createdAt - ORIGIN) / seconds));
      return [...intervals.values()].slice(-Number(count)).flatMap((those) => those.slice(0, 1));
    }),
  );
}
