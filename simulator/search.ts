/**
 * The fault search. It plays random worlds until enough faults have happened, or until an invariant fails. A failing
 * world is reduced to a small one. World `i` of a kind and a seed is always the same.
 */

import { systemClock } from "../lib/clock.ts";
import { DATA_DEFECTS } from "./disks/data-defects.ts";
import { randomDiskWorld } from "./disks/random-disks.ts";
import { LIVE_DEFECTS } from "./live/defects.ts";
import { randomLiveWorld } from "./live/random-moves.ts";
import { makeWorld } from "./make-world.ts";
import { STATUS_DEFECTS } from "./protection/defects.ts";
import { Random } from "./random.ts";
import { isFault, randomWorld, scenarioFile, scenarioOf, type World } from "./random-world.ts";
import { parseScenario, type Scenario } from "./scenario.ts";
import { shrink } from "./shrink.ts";
import { SITE_DEFECTS } from "./sites/defects.ts";
import { addCounts, type PairCounts } from "./sites/overlaps.ts";
import { randomSiteWorld } from "./sites/random-sites.ts";
import { withStorageMoves } from "./storage-moves/random-storage-moves.ts";
import { SYNC_DEFECTS } from "./sync/defects.ts";
import { withSynchronous } from "./sync/faults.ts";
import { randomSessionWorld } from "./sync/random-sessions.ts";

/** One cluster without disks, one with disks, two sites with all features, or one synchronous guest. */
export const KINDS = ["cluster", "disks", "sites", "sync"] as const;
export type Kind = (typeof KINDS)[number];

/** How a search of several kinds divides its time. */
const SHARES: Readonly<Record<Kind, number>> = { cluster: 1, disks: 1, sites: 4, sync: 1 };
/** The most replays for shrinking. A world with two sites takes seconds. */
const REPLAYS: Readonly<Record<Kind, number>> = { cluster: 200, disks: 200, sites: 50, sync: 50 };

export interface SearchOptions {
  readonly seed: number;
  /** The search ends with the world in which so many faults are reached. */
  readonly faults: number;
  /** It also ends with the world in which this time is over. */
  readonly seconds?: number;
  /** A name of DEFECTS. */
  readonly defect?: string;
  /** Default: the simplest kind that shows the defect. */
  readonly kinds?: readonly Kind[];
  /** After each world. */
  readonly onProgress?: (progress: Progress) => void;
  /** With the whole world, before it is shrunk. That can take minutes. */
  readonly onViolation?: (found: Found) => void;
}

export interface Progress {
  readonly faults: number;
  readonly worlds: number;
  readonly overlaps: PairCounts;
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
  readonly kind: Kind;
  readonly index: number;
  readonly violation: Violation;
  /** A scenario file in which the same happens, as small as was found. */
  readonly scenario: Record<string, unknown>;
}

export async function search(options: SearchOptions): Promise<SearchResult> {
  const { seed, seconds = Infinity, defect, kinds = [kindFor(defect)] } = options;
  const played = kinds.map((kind) => ({ kind, worlds: 0, ms: 0 }));
  const overlaps: PairCounts = {};
  for (let [faults, worlds] = [0, 1]; ; worlds += 1) {
    const next = played.reduce((a, b) => (b.ms / SHARES[b.kind] < a.ms / SHARES[a.kind] ? b : a));
    const [{ kind }, index, began] = [next, next.worlds++, systemClock.elapsedMs()];
    const world = worldOf(seed, index, defect, kind, overlaps);
    const violation = await firstViolation(world, overlaps);
    next.ms += systemClock.elapsedMs() - began;
    faults += countFaults(world);
    const progress = { faults, worlds, overlaps };
    const name = `search-${kind}-${seed}-${index}`;
    if (violation) {
      options.onViolation?.({ kind, index, violation, scenario: scenarioFile(world, name, violation.kind) });
      return { ...progress, found: { kind, index, ...(await smallest(world, violation, name, REPLAYS[kind])) } };
    }
    options.onProgress?.(progress);
    if (faults >= options.faults || played.reduce((sum, { ms }) => sum + ms, 0) >= seconds * 1000) return progress;
  }
}

function kindFor(defect = ""): Kind {
  if (Object.hasOwn(SITE_DEFECTS, defect) || Object.hasOwn(STATUS_DEFECTS, defect)) return "sites";
  return [DATA_DEFECTS, LIVE_DEFECTS, SYNC_DEFECTS].some((each) => Object.hasOwn(each, defect)) ? "disks" : "cluster";
}

/**
 * Of the worlds with disks, every third has machines, which move live, and half of those replicate synchronously.
 * Some move volumes to another storage too.
 * @param overlaps of the seed's earlier worlds with two sites, so that the next one prefers rare pairs of operations
 */
export function worldOf(
  seed: number,
  index: number,
  defect?: string,
  kind = kindFor(defect),
  overlaps: PairCounts = {},
): World {
  const random = new Random(seed, index);
  if (kind === "sites") return randomSiteWorld(random, overlaps, defect);
  if (kind === "cluster") return randomWorld(random, defect);
  if (kind === "sync") return randomSessionWorld(random, defect);
  const isSync = defect === undefined ? index % 6 === 5 : Object.hasOwn(SYNC_DEFECTS, defect);
  const isLive = defect === undefined ? index % 3 === 2 : isSync || Object.hasOwn(LIVE_DEFECTS, defect);
  const plain = (isLive ? randomLiveWorld : randomDiskWorld)(random, defect);
  const world = isSync ? withSynchronous(random, plain) : plain;
  return defect === undefined && random.chance(isLive ? 0.6 : 0.15) ? withStorageMoves(random, world) : world;
}

export function countFaults(world: World): number {
  return world.history.filter(({ op }) => isFault(op)).length;
}

/** An exception is one too. @param overlaps gets those of this world added */
export function firstViolation(world: World, overlaps?: PairCounts): Promise<Violation | undefined> {
  // Requests fail all the time, and nobody reads where.
  Error.stackTraceLimit = 0;
  return violationIn(() => scenarioOf(world), overlaps);
}

async function violationIn(scenario: () => Scenario, overlaps: PairCounts = {}): Promise<Violation | undefined> {
  try {
    const cluster = await makeWorld(scenario());
    await cluster.run({ untilViolation: true });
    if ("overlaps" in cluster) addCounts(overlaps, cluster.overlaps.counts);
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
async function smallest(
  world: World,
  first: Violation,
  name: string,
  replays: number,
): Promise<Omit<Found, "kind" | "index">> {
  const description = `found by the fault search: ${first.kind}`;
  const play = (candidate: World, end?: number) =>
    violationIn(() => parseScenario(scenarioFile(candidate, name, description, end)));
  const then = Math.ceil(first.t) + 1;
  const end = (await play(world, then))?.kind === first.kind ? then : undefined;
  const history = world.history.filter(({ at }) => at <= (end ?? Infinity));
  const small = await shrink(
    { ...world, history },
    async (candidate) => (await play(candidate, end))?.kind === first.kind,
    replays,
  );
  return { violation: (await play(small, end)) ?? first, scenario: scenarioFile(small, name, description, end) };
}
