/** `quorate schedule`: when a schedule fires, for trying one out before it is applied. */
import { parseArgs } from "node:util";
import { systemClock } from "../../lib/clock.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import { nextRun, parseSchedule } from "../../lib/schedule/index.ts";

const USAGE = `usage: quorate schedule [--tz ZONE] [--after EPOCH] [-n COUNT] [--dates] SCHEDULE

Prints the next run times of SCHEDULE as seconds since the epoch, one a line; "never" where there is none.
Exits with 2 if the schedule or an argument is invalid.

  --tz ZONE      time zone, an IANA name [UTC]
  --after EPOCH  seconds since the epoch: only runs after it [now]
  -n COUNT       how many run times [1]
  --dates        the weekday, date and time in ZONE after each number [on a terminal]

SCHEDULE is [day(s)] [[year-]month-day] [[hours:]minutes]: "*/15", "mon..fri 8..17:0/30", "sat 2:00", "hourly".
With dates: "*-01 03:00" (monthly), "sat *-1..7 02:00" (a month's first Saturday), "2030-01-15" (once, at midnight).
`;

/** Sets the exit status of the process: 0, or 2 for a schedule or an argument that is refused. */
export async function main(args: string[]): Promise<void> {
  try {
    process.stdout.write(run(args));
  } catch (error) {
    const problem = classify(error);
    if (problem.class !== "user") throw error;
    process.stderr.write(`quorate schedule: ${problem.message}\n`);
    process.exitCode = 2;
  }
}

function run(args: string[]): string {
  const { values, positionals } = readArguments(args);
  if (values.help) return USAGE;
  const [text, ...more] = positionals;
  if (text === undefined || more.length > 0)
    throw new QuorateError("Usage", `give one SCHEDULE, in quotes\n\n${USAGE.trimEnd()}`);
  const count = readInteger("-n", values.count, 1, 100_000);
  let after = readInteger("--after", values.after, 0, 1e12, "a number of seconds since the epoch (date +%s -d DATE),");
  const schedule = parseSchedule(text);
  for (const warning of schedule.warnings) process.stderr.write(`quorate schedule: warning: ${warning}\n`);
  const lines: string[] = [];
  while (lines.length < count) {
    const next = nextRun(schedule, after, values.tz);
    lines.push(values.dates && next !== undefined ? `${next}  ${dateOf(next, values.tz)}` : String(next ?? "never"));
    if (next === undefined) break;
    after = next;
  }
  if (lines[0] === "never") process.stderr.write("quorate schedule: warning: its date is past, or does not exist\n");
  return `${lines.join("\n")}\n`;
}

/** Such as `Mon 2026-12-28 22:30:00 GMT+1`. */
function dateOf(seconds: number, timeZone: string): string {
  const date = new Date(seconds * 1000);
  const weekday = date.toLocaleDateString("en", { timeZone, weekday: "short" });
  const zone = date.toLocaleTimeString("en", { timeZone, timeZoneName: "short" }).split(" ").at(-1);
  // The Swedish locale (`sv`) formats dates like ISO 8601.
  return `${weekday} ${date.toLocaleString("sv", { timeZone })} ${zone}`;
}

function readArguments(args: string[]) {
  try {
    return parseArgs({
      args,
      allowPositionals: true,
      options: {
        tz: { type: "string", default: "UTC" },
        after: { type: "string", default: String(Math.floor(systemClock.wallMs() / 1000)) },
        count: { type: "string", short: "n", default: "1" },
        dates: { type: "boolean", default: process.stdout.isTTY === true },
        help: { type: "boolean", short: "h", default: false },
      },
    });
  } catch (cause) {
    const message = cause instanceof Error ? cause.message : String(cause);
    throw new QuorateError("Usage", `${message}\n\n${USAGE.trimEnd()}`, { cause });
  }
}

function readInteger(name: string, text: string, min: number, max: number, what = "a whole number"): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw new QuorateError("Usage", `${name} ${JSON.stringify(text)} is not ${what} from ${min} to ${max}`);
}
