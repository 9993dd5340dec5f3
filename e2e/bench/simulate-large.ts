/** A large cluster that loses a node, in virtual time: seconds and memory of `quorate simulate`. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { systemClock } from "../../lib/clock.ts";
import type { SimEvent } from "../../simulator/recorder.ts";
import type { ChildResult } from "./simulate-child.ts";
import { median } from "./statistics.ts";
import { machine, megabytes, number, printTable } from "./table.ts";

const NODES = 29;
/** All agents run in one process, and each watches every guest, which limits the size. */
const SERVICES = 300;
const CUT_AT_SECONDS = 60;
const END_SECONDS = 120;
const CUT = "node3";
const RUN_WITHIN_MS = 600_000;

interface Run extends ChildResult {
  readonly seconds: number;
  readonly events: number;
  readonly violations: number;
  readonly recovered: number;
}

export async function simulateLarge(options: { runs: number }): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-bench-"));
  try {
    const runs: Run[] = [];
    for (let i = 0; i < options.runs; i += 1) runs.push(await simulate(folder));
    printTable(
      `simulate-large: ${NODES} nodes, of which ${CUT} is cut off; ${machine()}; medians of ${options.runs}`,
      ["services", "virtual s", "wall s", "CPU s", "peak MB", "events", "recovered", "violations"],
      [row(runs)],
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function row(runs: readonly Run[]): string[] {
  const of = (field: keyof Run) => median(runs.map((run) => run[field]));
  return [
    String(SERVICES),
    String(END_SECONDS),
    number(of("seconds")),
    number(of("cpuSeconds")),
    megabytes(of("maxRssBytes")),
    number(of("events"), 0),
    `${of("recovered")}/${ownedByCut().length}`,
    number(of("violations"), 0),
  ];
}

const owner = (i: number): string => `node${(i % NODES) + 1}`;
const serviceId = (i: number): string => `vm:${101 + i}`;
const indexes = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

function ownedByCut(): string[] {
  return indexes(SERVICES)
    .filter((i) => owner(i) === CUT)
    .map(serviceId);
}

function largeScenario(): object {
  const nodes = indexes(NODES).map((i) => [owner(i), { power: true, network: true }]);
  const services = indexes(SERVICES).map((i) => [serviceId(i), { node: owner(i), want: "started" }]);
  return {
    name: "large",
    description: "a node of a large cluster is cut off",
    setup: { nodes: Object.fromEntries(nodes), services: Object.fromEntries(services) },
    steps: [[], [{ op: "node.network", node: CUT, up: false }]],
    step_times: [20, CUT_AT_SECONDS],
    end_time: END_SECONDS,
  };
}

async function simulate(folder: string): Promise<Run> {
  const scenario = join(folder, "scenario.json");
  writeFileSync(scenario, JSON.stringify(largeScenario()));
  const result = join(folder, "result.json");
  const output = join(folder, "events.jsonl");
  const from = systemClock.elapsedMs();
  const ended = await execa(
    process.execPath,
    ["--disable-warning=ExperimentalWarning", join(import.meta.dirname, "simulate-child.ts"), result, scenario],
    { stdout: { file: output }, timeout: RUN_WITHIN_MS, reject: false },
  );
  // Exit code 3 means that a guest ran twice, which the table shows.
  if (ended.exitCode !== 0 && ended.exitCode !== 3) throw new Error(`simulate: ${ended.shortMessage}\n${ended.stderr}`);
  const seconds = (systemClock.elapsedMs() - from) / 1000;
  const events = readFileSync(output, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as SimEvent);
  const moved = new Set(ownedByCut());
  const recovered = events.filter(
    ({ class: kind, subject = "", running_on: on, state }) =>
      kind === "final" && moved.has(subject) && state === "Started" && on !== CUT && on !== null && on !== undefined,
  );
  return {
    ...(JSON.parse(readFileSync(result, "utf8")) as ChildResult),
    seconds,
    events: events.length,
    violations: events.filter((event) => event.class === "violation").length,
    recovered: recovered.length,
  };
}
