/** Builds and combines motifs: generators of short random sequences of faults and commands, which form scenarios. */
import type { LiveFault } from "../live/faults.ts";
import type { Random } from "../random.ts";
import type { Op } from "../scenario.ts";

/** Faults or commands to inject together, `at` seconds after their sequence begins. */
export type Step = readonly [at: number, ...ops: Op[]];

export interface Scene {
  readonly random: Random;
  readonly service: string;
  /** The hosts of one cluster, as placeholders such as `$host` (the guest's) and `$copy`. */
  readonly nodes: readonly string[];
  /** The host that the fault affects. */
  readonly node: string;
}

export type Motif = (scene: Scene) => Step[];
/** The operation that begins a fault, or with `isOver` ends it. */
export type Fault = (node: string, isOver: boolean) => Op;

export const want = (state: string): Op => ({ op: "service.want", state });
export const power: Fault = (node, on) => ({ op: "node.power", node, on });

/** A fault that the operation `op` begins with `up: false`, and ends with `up: true`. */
export function down(op: string): Fault {
  return (node, up) => ({ op, node, up });
}

export function between(begins: string, ends: string): Fault {
  return (node, isOver) => ({ op: isOver ? ends : begins, node });
}

/** A random duration of up to `longest` seconds, biased towards short ones. */
export function duration(random: Random, longest: number): number {
  return random.chance(0.4) ? random.between(0.1, longest / 6) : random.between(longest / 6, longest);
}

export function endOf(steps: readonly Step[]): number {
  return Math.max(0, ...steps.map(([at]) => at));
}

export function shifted(steps: readonly Step[], seconds: number): Step[] {
  return steps.map(([at, ...ops]) => [at + seconds, ...ops]);
}

export function once(op: string, fields?: (scene: Scene) => object): Motif {
  return (scene) => [[0, { op, ...fields?.(scene) }]];
}

/** Injects a fault for up to `longest` seconds. One in five instead lasts until the scenario's final repair. */
export function lasting(fault: Fault, longest = 90): Motif {
  return ({ random, node }) => [
    [0, fault(node, false)],
    ...random.some<Step>([[duration(random, longest), fault(node, true)]], 0.8),
  ];
}

/** Injects a fault long enough for a failover. With 80% probability, it is repaired as soon as the guests recover. */
export function outage(fault: Fault, longest = 90): Motif {
  return ({ random, node }) => [
    [0, fault(node, false)],
    [random.between(30, random.pick([50, longest])), { ...fault(node, true), early: random.chance(0.8) }],
  ];
}

/** A fault that comes and goes up to `times` times, each time for up to `longest` seconds. */
export function flapping(fault: Fault, times: number, longest: number): Motif {
  return ({ random, node }) => {
    let at = 0;
    return Array.from({ length: 2 * random.int(2, times) }, (_, i) => {
      at += random.between(longest / 20, longest);
      return [at, fault(node, i % 2 === 1)];
    });
  };
}

/** Picks a random fault, to be triggered at a random phase (`steps`) of a protocol such as live migration. */
export function atStep(op: string, steps: readonly string[], faults: (service: string) => Record<string, LiveFault>) {
  return once(op, ({ random, service }) => {
    const { ops, soon = [], ends = [], seconds = 0 } = random.pick(Object.values(faults(service)));
    const own = ends.filter((end) => end.op !== "repair");
    return { step: random.pick(steps), ops, soon, ends: own, seconds: random.int(1, seconds + 1) };
  });
}

/** Defers building a fault sequence until it is used, so that its parameters can be random each time. */
export function drawn(make: (scene: Scene) => Motif): Motif {
  return (scene) => make(scene)(scene);
}

export function oneOf(...motifs: readonly Motif[]): Motif {
  return drawn(({ random }) => random.pick(motifs));
}

export function on(node: string, ...motifs: readonly Motif[]): Motif {
  return (scene) => oneOf(...motifs)({ ...scene, node });
}

export function together(...motifs: readonly Motif[]): Motif {
  return (scene) => motifs.flatMap((motif) => motif(scene));
}

/**
 * Returns a function that combines two fault sequences: `first`, and a random one of `others`, often on another host.
 * @param begins computes the second sequence's start time from the first sequence's end time, both in seconds
 */
function joined(begins: (random: Random, end: number) => number) {
  return (first: Motif, ...others: readonly Motif[]): Motif =>
    (scene) => {
      const { random, nodes, node } = scene;
      const steps = first(scene);
      const next = on(random.pick([node, random.pick(nodes)]), ...others)(scene);
      return [...steps, ...shifted(next, begins(random, endOf(steps)))];
    };
}

/** Combines two fault sequences: the second begins within 5 seconds of the first one's start. */
export const within = joined((random) => random.between(0, 5));
export const during = joined((random, end) => random.between(0, end));
export const followed = joined((random, end) => end + duration(random, 25));
/** Combines two fault sequences, with a gap of 15 to 35 seconds in which the cluster can react to the first one. */
export const later = joined((random, end) => end + random.between(15, 35));

export function whileStopped(...motifs: readonly Motif[]): Motif {
  const stopped = followed(() => [[0, want("stopped")]], ...motifs);
  return drawn(({ random }) => random.pick([followed, later])(stopped, () => [[0, want("started")]]));
}
