/** Form fields for schedules, and their full validation. The API server checks a schedule's syntax only roughly. */
import { jobScheduleProblem, nextRun, parseSchedule } from "../../../lib/schedule/index.ts";
import { clock } from "../../shared/command-line.ts";
import { usageError } from "../../shared/failures.ts";
import { choicesOf, field } from "./form.ts";
import type { Field } from "./model.ts";

type Examples = readonly (readonly [schedule: string, meaning: string])[];

const REPLICATION_SCHEDULES: Examples = [
  ["*/15", "every 15 minutes"],
  ["22:30", "every night"],
  ["hourly", "every hour"],
];

export const POLICY_SCHEDULES: Examples = [
  ["02:00", "every night"],
  ["sat 03:00", "every Saturday"],
  ["hourly", "every hour"],
];

export const nowSeconds = (): number => Math.floor(clock.wallMs() / 1000);

export function scheduleField(
  name: string,
  label: string,
  value: string,
  examples: Examples,
  more: Partial<Field> = {},
): Field {
  const hint = `Such as ${examples
    .slice(0, 2)
    .map(([text, meaning]) => `${text} (${meaning})`)
    .join(" or ")}`;
  return field("text", name, label, { required: true, value, hint, choices: choicesOf(examples), ...more });
}

/** The fields for when to replicate. An interval overrides the schedule, which therefore shows only without one. */
export function replicationFields(
  { schedule = "*/15", intervalSeconds }: { schedule?: string; intervalSeconds?: number | undefined },
  { suffix = "", of = "", when = {} }: { suffix?: string; of?: string; when?: Field["when"] },
): Field[] {
  return [
    field("number", `interval${suffix}`, `Interval${of} in seconds`, {
      when,
      value: intervalSeconds?.toString(),
      specFields: ["intervalSeconds"],
      hint: "A failover can lose that much. From 5; empty for a schedule",
    }),
    scheduleField(`schedule${suffix}`, `Schedule${of}`, schedule, REPLICATION_SCHEDULES, {
      when: { [`interval${suffix}`]: "" },
    }),
  ];
}

export function timeZoneField(value = "UTC"): Field {
  const choices = choicesOf(["UTC", ...Intl.supportedValuesOf("timeZone")]);
  return field("text", "timeZone", "Time zone", { required: true, value, choices });
}

/** Throws unless the schedule is valid for a ReplicationJob: at least once a week, and at most once a minute. */
export function requireJobSchedule(text: string, timeZone: string): void {
  const problem = jobScheduleProblem(parseSchedule(text), nowSeconds(), timeZone);
  if (problem !== undefined) throw usageError(problem);
}

/** A sentence with the next three times at which a schedule fires. Throws if it is invalid, or never fires again. */
export function nextRuns(text: string, timeZone: string): string {
  const schedule = parseSchedule(text);
  const times: number[] = [];
  while (times.length < 3) {
    const time = nextRun(schedule, times.at(-1) ?? nowSeconds(), timeZone);
    if (time === undefined) break;
    times.push(time);
  }
  if (times.length === 0) throw usageError(`schedule "${text}" never runs again; leave out the year`);
  // The Swedish locale gives an ISO-like format: 2026-01-31 13:00.
  const format = new Intl.DateTimeFormat("sv-SE", { timeZone, dateStyle: "short", timeStyle: "short" });
  return `Next runs (${timeZone}): ${times.map((time) => format.format(time * 1000)).join(", ")}.`;
}
