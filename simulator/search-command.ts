/** `quorate search`: looks for a history of faults in which something happens that must not, and writes it down. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { systemClock } from "../lib/clock.ts";
import { classify, QuorateError } from "../lib/errors.ts";
import { DEFECTS, defectNamed } from "./defects.ts";
import { type Found, KINDS, type Kind, type Progress, type SearchResult, search } from "./search.ts";
import { overlapTable } from "./sites/overlaps.ts";

const USAGE = `usage: quorate search [--faults N | --minutes M] [--seed S] [--disks | --sites | --sync | --all] [--break RULE] [--out DIR]

Plays random histories of faults and commands on the real decisions, in virtual time, and looks after each step whether what must hold
does: no guest runs twice or starts without its node's lease, every wanted guest runs again in the end, no start is tried more often than
allowed, and nobody is fenced because API server, agents or controllers failed.

  --faults N    how many faults [10000]
  --minutes M   for how long instead
  --seed S      which random numbers, a whole number; the same seed gives the same worlds [1]
  --disks       guests have local disks and jobs, pools fail, and the rules on data must hold too
  --sites       two sites with all features; prints how often each pair of operations overlapped
  --sync        one synchronous guest, which is changed and moved while its target is away
  --all         all four kinds of worlds
  --break RULE  plants a known defect, which the search has to find; "list" shows all
  --out DIR     where a violation is written as a scenario for quorate simulate [.]

Exit: 0 nothing found, 1 a violation, 64 wrong use.
`;

/** Milliseconds. */
const PROGRESS_EVERY = 5000;

interface SearchRequest {
  readonly faults: number;
  readonly seed: number;
  readonly seconds: number;
  readonly kinds: readonly Kind[] | undefined;
  readonly defect: string | undefined;
  readonly out: string;
}

export async function main(args: string[]): Promise<void> {
  try {
    const request = parse(args);
    if (request === undefined) return;
    const from = systemClock.elapsedMs();
    const result = await search({
      seed: request.seed,
      faults: request.faults,
      seconds: request.seconds,
      ...(request.kinds && { kinds: request.kinds }),
      ...(request.defect === undefined ? {} : { defect: request.defect }),
      onProgress: printer(from),
      onViolation: (found) => process.stdout.write(`${report(found, request)}shrinking it\n`),
    });
    if (request.kinds?.includes("sites")) process.stdout.write(overlapTable(result.overlaps));
    if (result.found) process.stdout.write(report(result.found, request));
    process.stdout.write(closing(result, request, systemClock.elapsedMs() - from));
    process.exitCode = result.found ? 1 : 0;
  } catch (thrown) {
    const error = classify(thrown);
    const wrongUse = error.class === "user" || isParseError(thrown);
    process.stderr.write(`quorate search: ${error.message}\n${wrongUse ? `\n${USAGE}` : ""}`);
    process.exitCode = wrongUse ? 64 : 1;
  }
}

/** @returns undefined when only something about the command was asked. */
function parse(args: string[]): SearchRequest | undefined {
  const { values } = parseArgs({
    args,
    options: {
      faults: { type: "string" },
      minutes: { type: "string" },
      seed: { type: "string", default: "1" },
      disks: { type: "boolean", default: false },
      sites: { type: "boolean", default: false },
      sync: { type: "boolean", default: false },
      all: { type: "boolean", default: false },
      break: { type: "string" },
      out: { type: "string", default: "." },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help === true || values.break === "list") {
    const rows = Object.entries(DEFECTS).map(([name, { summary }]) => `  ${name.padEnd(28)}${summary}`);
    process.stdout.write(`${values.help === true ? `${USAGE}\nRULE is one of\n\n` : ""}${rows.join("\n")}\n`);
    return undefined;
  }
  if (values.break !== undefined) defectNamed(values.break);
  const { minutes, faults = minutes === undefined ? "10000" : undefined } = values;
  const kinds = KINDS.filter((kind) => values.all || (kind !== "cluster" && values[kind]));
  return {
    faults: faults === undefined ? Infinity : whole("faults", faults, 1),
    seconds: minutes === undefined ? Infinity : whole("minutes", minutes, 1) * 60,
    seed: whole("seed", values.seed, 0),
    kinds: kinds.length > 0 ? kinds : undefined,
    defect: values.break,
    out: values.out,
  };
}

function whole(option: string, text: string, least: number): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value >= least) return value;
  throw new QuorateError("InvalidOption", `--${option} ${text}: give a whole number from ${least} on`);
}

function isParseError(thrown: unknown): boolean {
  return thrown instanceof TypeError && "code" in thrown && String(thrown.code).startsWith("ERR_PARSE_ARGS");
}

function printer(from: number): (progress: Progress) => void {
  let next = from + PROGRESS_EVERY;
  return ({ faults, worlds }) => {
    const now = systemClock.elapsedMs();
    if (now < next) return;
    next = now + PROGRESS_EVERY;
    process.stdout.write(`${faults} faults in ${worlds} worlds, ${rate(faults, now - from)}\n`);
  };
}

function report({ violation, scenario }: Found, { out }: SearchRequest): string {
  mkdirSync(out, { recursive: true });
  const file = join(out, `${String(scenario.name)}-${violation.kind.replaceAll(".", "-")}.json`);
  writeFileSync(file, `${JSON.stringify(scenario, undefined, 2)}\n`);
  return `violation at ${violation.t} virtual s: ${violation.text}\nwritten as ${file}; look at it with: quorate simulate ${file} --timeline out.svg\n`;
}

function closing(
  { faults, worlds, found }: SearchResult,
  { seed, defect }: SearchRequest,
  milliseconds: number,
): string {
  const planted = defect === undefined ? "" : ` with defect ${defect}`;
  const end = found
    ? `${found.violation.kind} in world ${found.index}${found.kind === "cluster" ? "" : ` with ${found.kind}`}`
    : "no violation";
  return `search: ${faults} faults in ${worlds} worlds of seed ${seed}${planted} in ${(milliseconds / 1000).toFixed(1)} s, ${rate(faults, milliseconds)}: ${end}\n`;
}

function rate(faults: number, milliseconds: number): string {
  return `${Math.round((faults * 1000) / Math.max(1, milliseconds))} faults/s`;
}
