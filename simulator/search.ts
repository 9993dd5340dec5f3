/**
 * The fault search. It plays random worlds until enough faults have happened, or until an invariant fails. A failing world is reduced to a small
 * one. World `i` of a seed is always the same.
 */
import { DATA_DEFECTS } from "./disks/data-defects.ts";
import { randomDiskWorld } from "./disks/random-disks.ts";
import { LIVE_DEFECTS } from "./live/defects.ts";
import { randomLiveWorld } from "./live/random-moves.ts";
import { Random } from "./random.ts";
import { isFault, randomWorld, scenarioFile, scenarioOf, type World } from "./random-world.ts";
import { parseScenario, type Scenario } from "./scenario.ts";
import { shrink } from "./shrink.ts";
import { World as Cluster } from "./world.ts";

export interface SearchOptions {
  readonly seed: number;
  /** The search ends with the world in which so many faults are reached. */
  readonly faults: number;
  /** A name of DEFECTS. */
  readonly defect?: string;
  /** The guests have local disks, as always with a defect that loses data. */
  readonly disks?: boolean;
  /** After each world. */
  readonly onProgress?: (progress: Progress) => void;
}

export interface Progress {
  readonly faults: number;
  readonly worlds: number;
}

export interface SearchResult extends Progress {
  readonly found?: Found;
}

/** What went wrong first. */
export interface Violation {
  readonly kind: string;
  readonly subject: string;
  /** Virtual seconds. */
  readonly t: number;
  readonly text: string;
}

export interface Found {
  /** Of the world. */
  readonly index: number;
  readonly violation: Violation;
  /** A scenario file in which the same happens, as small as was found. */
  readonly scenario: Record<string, unknown>;
}

export async function search({
  seed,
  faults: wanted,
  defect,
  disks,
  onProgress,
}: SearchOptions): Promise<SearchResult> {
  let faults = 0;
  for (let index = 0; ; index += 1) {
    const world = worldOf(seed, index, defect, disks);
    const violation = await firstViolation(world);
    faults += countFaults(world);
    const progress = { faults, worlds: index + 1 };
    if (violation)
      return { ...progress, found: { index, ...(await smallest(world, violation, `search-${seed}-${index}`)) } };
    onProgress?.(progress);
    if (faults >= wanted) return progress;
  }
}

/** Of the worlds with disks, every third has machines, which move live. */
export function worldOf(seed: number, index: number, defect?: string, disks = false): World {
  const isLive = Object.hasOwn(LIVE_DEFECTS, defect ?? "") || (disks && defect === undefined && index % 3 === 2);
  if (isLive) return randomLiveWorld(new Random(seed, index), defect);
  const hasDisks = disks || Object.hasOwn(DATA_DEFECTS, defect ?? "");
  return (hasDisks ? randomDiskWorld : randomWorld)(new Random(seed, index), defect);
}

export function countFaults(world: World): number {
  return world.history.filter(({ op }) => isFault(op)).length;
}

/** An exception is one too. */
export function firstViolation(world: World): Promise<Violation | undefined> {
  // Requests fail all the time, and nobody reads where.
  Error.stackTraceLimit = 0;
  return violationIn(() => scenarioOf(world));
}

async function violationIn(scenario: () => Scenario): Promise<Violation | undefined> {
  try {
    const cluster = await Cluster.make(scenario());
    await cluster.run({ untilViolation: true });
    const event = cluster.recorder.violation;
    if (event === undefined) return undefined;
    const { i: _i, t, actor: _actor, class: _class, kind, subject = "", ...shown } = event;
    return { kind, subject, t, text: `${kind} ${subject} ${JSON.stringify(shown)}` };
  } catch (thrown) {
    const text = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown);
    return { kind: "exception", subject: "", t: 0, text };
  }
}

/** What comes after the violation is not played again, where the world shows it without. */
async function smallest(world: World, first: Violation, name: string): Promise<Omit<Found, "index">> {
  const description = `found by the fault search: ${first.kind}`;
  const play = (candidate: World, end?: number) =>
    violationIn(() => parseScenario(scenarioFile(candidate, name, description, end)));
  const then = Math.ceil(first.t) + 1;
  const end = (await play(world, then))?.kind === first.kind ? then : undefined;
  const small = await shrink(world, async (candidate) => (await play(candidate, end))?.kind === first.kind);
  return { violation: (await play(small, end)) ?? first, scenario: scenarioFile(small, name, description, end) };
}
