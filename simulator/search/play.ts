/** Simulates one generated scenario until it first violates an invariant. */
import type { Verdicts } from "../judge.ts";
import { makeWorld } from "../make-world.ts";
import { addCounts, type PairCounts } from "../sites/overlaps.ts";
import { countFaults, isOrdinary, type Plan, scenarioOf } from "./plan.ts";

export interface Violation {
  readonly kind: string;
  /** When the invariant was violated, in virtual seconds. */
  readonly t: number;
  /** When the invariant was violated, in scenario seconds. Unlike `t`, it includes waits that the simulator skipped. */
  readonly at: number;
  readonly text: string;
}

export interface Counts {
  readonly totals: { worlds: number; ordinary: number; faults: number; starts: number; exemptStarts: number };
  readonly verdicts: Verdicts;
  readonly overlaps: PairCounts;
  /** The starts that lacked writes, by their justification. */
  readonly losses: Record<string, number>;
}

export interface Outcome extends Counts {
  /** How many API writes and storage changes followed the request under test. Each is a possible crash point. */
  changes: number;
  violation?: Violation;
}

export type Player = (plan: Plan) => Promise<Outcome>;

/** Simulates a generated scenario until its first invariant violation. An exception counts as one. */
export async function play(plan: Plan): Promise<Outcome> {
  // Capture no stack traces: injected faults make many simulated requests throw, and each trace is expensive.
  Error.stackTraceLimit = 0;
  const outcome = emptyOutcome(plan);
  try {
    const world = await makeWorld(scenarioOf(plan));
    await world.run({ untilViolation: true });
    outcome.changes = world.disks.migrations.changes;
    if ("overlaps" in world) addCounts(outcome.overlaps, world.overlaps.counts);
    for (const { judge } of "clusters" in world ? world.clusters.values() : [world]) {
      addCounts(outcome.verdicts, judge.verdicts);
      addCounts(outcome.totals, { starts: judge.starts, exemptStarts: judge.exemptStarts.size });
    }
    for (const { kind, justification } of world.recorder.events)
      if (kind === "data.loss") addCounts(outcome.losses, { [String(justification)]: 1 });
    if (world.recorder.violation === undefined) return outcome;
    const { i: _i, t, actor: _actor, class: _class, kind, subject = "", ...details } = world.recorder.violation;
    const text = `${kind} ${subject} ${JSON.stringify(details)}`;
    return { ...outcome, violation: { kind, t, at: t + world.script.skippedMs / 1000, text } };
  } catch (thrown) {
    return { ...outcome, violation: exception(thrown) };
  }
}

export function emptyOutcome(plan: Plan): Outcome {
  const ordinary = Number(isOrdinary(plan));
  const totals = { worlds: 1, ordinary, faults: countFaults(plan), starts: 0, exemptStarts: 0 };
  return { totals, verdicts: {}, overlaps: {}, losses: {}, changes: 0 };
}

export function exception(thrown: unknown): Violation {
  return { kind: "exception", t: 0, at: 0, text: String(thrown) };
}
