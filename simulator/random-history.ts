/** A random history: faults as they happen to clusters, and what people do to them meanwhile, some of it at once. */
import type { Motif, Timed } from "./motif.ts";
import type { Random } from "./random.ts";
import {
  COMMANDS,
  deletesNamespace,
  goesDown,
  OBJECT_CHANGES,
  overridden,
  SETTING_CHANGES,
  unguarded,
} from "./random-administration.ts";
import {
  AGENT_FAULTS,
  API_FAULTS,
  agentRestarts,
  apiFlaps,
  bootsAgain,
  cut,
  HOST_FAULTS,
  outlives,
  powerFails,
} from "./random-faults.ts";

/** @param first seconds of the first one. @returns the history in the order of its times. */
export function randomHistory(
  random: Random,
  nodes: readonly string[],
  services: readonly string[],
  first: number,
): Timed[] {
  const { motifs: all, rhythm } = random.pick(KINDS);
  const some = random.some(all, rhythm.share);
  const motifs = some.length === 0 ? all : some;
  const victim = random.pick(nodes);
  const node = (): string => (random.chance(0.5) ? victim : random.pick(nodes));
  const history: Timed[] = [];
  let at = first + random.between(0, 10);
  for (let i = random.int(...rhythm.count); i > 0; i -= 1) {
    const motif = random.chance(0.2) ? random.pick(COMMANDS) : random.pick(motifs);
    history.push(...motif({ random, nodes, services, at, node }));
    at += rhythm.pause(random);
  }
  history.push({ at: Math.max(first, ...history.map((each) => each.at)) + rhythm.rest, op: { op: "delay" } });
  return history.map(({ at, op }) => ({ at: Math.round(at * 10) / 10, op })).sort((a, b) => a.at - b.at);
}

interface Rhythm {
  /** At least and at most so many motifs. */
  readonly count: readonly [number, number];
  /** Of the motifs so many are played in one world: a few that come often meet in more ways than all that come once. */
  readonly share: number;
  /** Seconds after the last one before anything is repaired. */
  readonly rest: number;
  /** Seconds until the next one. */
  readonly pause: (random: Random) => number;
}

/** Much happens at once, and now and then nothing for as long as a recovery takes. */
const CROWDED: Rhythm = {
  count: [5, 60],
  share: 1,
  rest: 0,
  pause: (random) => {
    if (random.chance(0.08)) return random.between(20, 45);
    return random.chance(0.6) ? random.between(0, 0.5) : random.between(0.5, 5);
  },
};
/**
 * Who changes a cluster mostly looks what comes of it before the next change: what is never at rest shows little of
 * what a change does.
 */
const WATCHED: Rhythm = {
  count: [3, 12],
  share: 0.4,
  // As long as a recovery takes.
  rest: 40,
  pause: (random) => (random.chance(0.25) ? random.between(0, 3) : random.between(3, 35)),
};

const ADMINISTRATION = [...OBJECT_CHANGES, ...SETTING_CHANGES];
const QUIET = [...API_FAULTS, ...AGENT_FAULTS];
const ALL = [...QUIET, ...HOST_FAULTS, overridden, goesDown];
const EVERYTHING = { motifs: ALL, rhythm: CROWDED };

/** Each as often as it stands here. */
const KINDS: readonly { readonly motifs: readonly Motif[]; readonly rhythm: Rhythm }[] = [
  // By themselves what must never fence anybody.
  { motifs: [...API_FAULTS, apiFlaps], rhythm: CROWDED },
  { motifs: AGENT_FAULTS, rhythm: CROWDED },
  { motifs: QUIET, rhythm: CROWDED },
  // Hosts die while the API server flaps.
  { motifs: [...ALL, apiFlaps, apiFlaps, apiFlaps], rhythm: CROWDED },
  // What administrators do must end no guest and reset no host, whatever fails of the API meanwhile.
  { motifs: [...ADMINISTRATION, ...API_FAULTS, agentRestarts, deletesNamespace], rhythm: WATCHED },
  {
    motifs: [...ADMINISTRATION, cut, cut, powerFails, bootsAgain, agentRestarts, unguarded, outlives],
    rhythm: WATCHED,
  },
  { motifs: OBJECT_CHANGES, rhythm: WATCHED },
  { motifs: [...SETTING_CHANGES, cut, powerFails], rhythm: WATCHED },
  EVERYTHING,
  EVERYTHING,
  EVERYTHING,
  EVERYTHING,
  // An override does its harm only after its end, to a host that nobody has repaired.
  { motifs: [overridden], rhythm: { ...WATCHED, count: [1, 3] } },
];
