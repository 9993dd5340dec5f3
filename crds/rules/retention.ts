/** Selects the snapshots or backups to keep under retention rules such as `daily: 7`. Pure. */
import { isInFuture } from "./wrong-clock.ts";

/** How many snapshots or backups to keep for each period, 0 by default. An item stays if any rule keeps it. */
export interface KeepRules {
  readonly last?: number;
  readonly hourly?: number;
  readonly daily?: number;
  readonly weekly?: number;
  readonly monthly?: number;
  readonly yearly?: number;
}

const DAY_MS = 86_400_000;

/** Whether any rule has a number above 0. The API server refuses other rules, but 0.3.0 has stored them. */
export function hasKeepRule(rules: KeepRules | undefined): rules is KeepRules {
  return Object.values(rules ?? {}).some((count) => count > 0);
}

/**
 * The items to keep, always including the newest. `daily: 7` keeps the newest item of each of the last 7 days that have
 * one, so a suspended schedule expires nothing. Items dated in the future are kept, and displace no others.
 * Rules of only zeros keep everything.
 * @param timeOf milliseconds since the epoch
 * @param timeZone the IANA zone that defines days. Weeks begin on Monday.
 */
export function retained<T>(
  items: readonly T[],
  timeOf: (item: T) => number,
  rules: KeepRules,
  timeZone: string | undefined,
  wallMs: number,
): Set<T> {
  if (!hasKeepRule(rules)) return new Set(items);
  const { ahead = [], past = [] } = Object.groupBy(items, (item) =>
    isInFuture(timeOf(item), wallMs) ? "ahead" : "past",
  );
  const newestFirst = past.toSorted((a, b) => timeOf(b) - timeOf(a));
  // The Swedish locale formats dates like ISO 8601: 2026-01-31 13:00.
  const format = new Intl.DateTimeFormat("sv-SE", {
    timeZone: timeZone ?? "UTC",
    dateStyle: "short",
    timeStyle: "short",
  });
  const local = new Map(newestFirst.map((item) => [item, format.format(timeOf(item))]));
  const newestOf = (count = 0, period: (time: string) => unknown) =>
    [...Map.groupBy(newestFirst, (item) => period(local.get(item) ?? "")).values()]
      .slice(0, count)
      .flatMap((bucket) => bucket.slice(0, 1));
  return new Set([
    ...ahead,
    ...newestFirst.slice(0, Math.max(1, rules.last ?? 0)),
    ...newestOf(rules.hourly, (time) => time.slice(0, 13)),
    ...newestOf(rules.daily, (time) => time.slice(0, 10)),
    // 1970-01-01 was a Thursday, so adding 3 days makes weeks begin on Monday.
    ...newestOf(rules.weekly, (time) => Math.floor((Date.parse(time.slice(0, 10)) / DAY_MS + 3) / 7)),
    ...newestOf(rules.monthly, (time) => time.slice(0, 7)),
    ...newestOf(rules.yearly, (time) => time.slice(0, 4)),
  ]);
}
