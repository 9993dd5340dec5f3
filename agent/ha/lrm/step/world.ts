/** What a decision may look at: what the step was given, and what it has decided so far. */
import { named } from "../../../../lib/named.ts";
import type { LrmPolicy } from "./policy.ts";
import type { DecidedState, LrmEffect, LrmParameters, LrmState, LrmView, Milliseconds } from "./types.ts";

export interface World {
  readonly view: LrmView;
  readonly now: Milliseconds;
  readonly parameters: LrmParameters;
  readonly policy: LrmPolicy;
  /** As the step found it. */
  readonly before: LrmState;
  readonly state: LrmState;
  readonly effects: readonly LrmEffect[];
}

/** The Lease is this boot's, under the epoch that this agent acquired. */
export function holdsLease({ view, state }: World): boolean {
  return view.lease.holder === "self" && state.epoch === view.lease.epoch;
}

/** The host is quorate, holds its Lease, and knows the present objects. Nothing is begun otherwise. */
export function mayAct(world: World): boolean {
  const { quorate, storeReadable, unlisted, watchdog } = world.view;
  return holdsLease(world) && quorate && storeReadable && unlisted !== true && !watchdog.expiring;
}

/** How much more work may begin now. */
export function freeWorkers(world: World): number {
  const running = Object.values(world.view.work).filter((work) => work.outcome === undefined);
  return Math.max(0, world.parameters.maxWorkers - running.length - begunWork(world).length);
}

/** The agent has tried to arm the watchdog for so long that starts and answers no longer wait for it. */
export function hasArmingTimedOut({ policy, parameters, state, now }: World): boolean {
  const { unarmedSince } = state;
  return !policy.waitsForWatchdog || (unarmedSince !== undefined && now - unarmedSince >= parameters.watchdogPatience);
}

const INACTIVE_STATES = new Set<DecidedState>([
  "Stopped",
  "Freeze",
  "Error",
  "RequestStart",
  "Ignored",
  "Fence",
  "Recovery",
]);

function underHa({ guests }: LrmView): readonly string[] {
  return Object.keys(guests).filter((id) => named(guests, id)?.withoutHa === undefined);
}

/** HA guests that need this agent: here and not at rest, or on their way here. */
export function activeGuests({ view }: World): readonly string[] {
  const { node, guests } = view;
  return underHa(view).filter((id) => {
    const guest = named(guests, id);
    return guest !== undefined && (guest.target === node || (guest.node === node && !INACTIVE_STATES.has(guest.state)));
  });
}

/** HA guests that may run here. */
export function mayRun({ view }: World): readonly string[] {
  const { guests, work, strays } = view;
  const here = underHa(view).filter(
    (id) => named(guests, id)?.running !== false || named(work, id)?.action === "start",
  );
  return [...here, ...strays];
}

/** The guests of this node that may have a process here, sorted. @param ids of these [those under HA] */
export function runningHere(view: LrmView, ids: readonly string[] = underHa(view)): readonly string[] {
  const { guests, node } = view;
  return ids
    .filter((id) => {
      const guest = named(guests, id);
      return guest?.node === node && guest.running !== false;
    })
    .sort();
}

/** Includes work that this step has just begun. */
export function workRuns(world: World): boolean {
  return Object.values(world.view.work).some((work) => work.outcome === undefined) || begunWork(world).length > 0;
}

/** The same, without the work on guests that have no HA: neither the watchdog nor the Lease waits for that. */
export function guardedWorkRuns(world: World): boolean {
  const { work, guests } = world.view;
  const running = Object.keys(work).filter((id) => named(work, id)?.outcome === undefined);
  return [...running, ...begunWork(world)].some((id) => named(guests, id)?.withoutHa === undefined);
}

/** The guests for which this step began work. */
export function begunWork({ effects }: Pick<World, "effects">): readonly string[] {
  return effects.flatMap((effect) =>
    effect.type === "start" || effect.type === "stop" || effect.type === "handOver" || effect.type === "move"
      ? [effect.guest]
      : [],
  );
}
