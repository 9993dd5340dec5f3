/** Computes how far back a policy's backups or snapshots reach, from its retention and its schedule. Pure. */
import type { KeepRules } from "../../../crds/index.ts";
import { nextRun, parseSchedule, type Schedule } from "../../../lib/schedule/index.ts";

type Rule = keyof KeepRules;

export interface Keeping {
  readonly schedule: string;
  readonly retention: KeepRules;
}

const DAY = 86_400;
/** For each retention rule, the minimum seconds between two backups or snapshots that it keeps. */
const PERIODS: Readonly<Record<Rule, number>> = {
  last: 1,
  hourly: 3600,
  daily: DAY,
  weekly: 7 * DAY,
  monthly: 28 * DAY,
  yearly: 365 * DAY,
};
/** Tolerance factors for comparing how far back retention rules reach, because months and years vary in length. */
const SLACK: Partial<Record<Rule, number>> = { monthly: 31 / 28, yearly: 372 / 365 };

/**
 * Detects a policy edit that would expire backups or snapshots sooner. Returns an old retention rule, such as `daily`,
 * if no new rule reaches as far back at the same or a finer interval.
 * @throws QuorateError InvalidSchedule
 */
export function shortenedRule(before: Keeping, after: Keeping, nowSeconds: number): Rule | undefined {
  // Measure how far back each retention rule reaches from a fixed date, so that the result is the same all year.
  const from = Date.UTC(new Date(nowSeconds * 1000).getUTCFullYear(), 0) / 1000;
  const spansOf = ({ schedule, retention }: Keeping) =>
    (Object.keys(PERIODS) as Rule[]).flatMap((rule) => {
      const count = retention[rule];
      return count ? [{ rule, count, span: spanOf(parseSchedule(schedule), PERIODS[rule], count, from) }] : [];
    });
  const kept = spansOf(after);
  return spansOf(before).find(
    (old) =>
      !kept.some(({ rule, span }) => PERIODS[rule] <= old.span / old.count && span * (SLACK[rule] ?? 1) >= old.span),
  )?.rule;
}

/** How many seconds a scheduled backup or snapshot is kept by a rule that keeps `count` of them, one per `period`. */
function spanOf(schedule: Schedule, period: number, count: number, from: number): number {
  const first = nextRun(schedule, from, "UTC");
  let time = first;
  for (let runs = 0; runs < count && time !== undefined; runs++) time = nextRun(schedule, time + period - 1, "UTC");
  return time === undefined || first === undefined ? Number.POSITIVE_INFINITY : time - first;
}
