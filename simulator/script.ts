/** Injects a scenario's operations at their times, and ends the simulation once the cluster has recovered. */
import type { Op, Scenario } from "./scenario.ts";
import type { Alarm, VirtualTime } from "./virtual-time.ts";

/** A guest passes the final check that it runs if it was up at any of these times, in seconds before that check. */
const SETTLING = [20, 15, 10, 5];
/** Seconds from the last fault to the first check of whether the simulation can end. */
const WELL_AFTER = 25;
const RECHECK_MS = 5_000;
/** The time that an injected fault or command gets to take effect, before the scenario may skip ahead to the next. */
const EFFECT_MS = 10_000;
const POLL_MS = 2_000;
const ATTEND_MS = 1_000;

export interface Scripted {
  readonly scenario: Scenario;
  readonly time: VirtualTime;
  /** Whether all faults have ended and the cluster has recovered, so that the simulation may end. */
  readonly isWell: boolean;
  inject(op: Op): void;
  /** Whether the guests have recovered from the fault that this operation ends. */
  hasRecovered(op: Op): boolean;
  /** Lets the administrator apply remedies. @returns a function to call each second, until it returns true */
  attend(isRepaired: boolean): () => boolean;
  settling(): void;
  settled(): void;
}

interface Entry {
  readonly atMs: number;
  readonly run: () => void;
  /** Set if this operation ends a fault, and may run ahead of its schedule once the guests have recovered. */
  readonly early?: Op | undefined;
}

export class Script {
  /** How much scheduled time was skipped by ending faults as soon as the guests had recovered, less the pauses. */
  skippedMs = 0;
  readonly #world: Scripted;
  readonly #pending = new Map<Entry, Alarm>();
  #steppedAt = 0;
  #isPaused = false;

  constructor(world: Scripted) {
    this.#world = world;
  }

  /** The latest end of the simulation. Pauses for remedies postpone the scenario's own. */
  get limitMs(): number {
    const { cluster, endTime } = this.#world.scenario;
    return cluster.followsRemedies ? Infinity : endTime * 1000;
  }

  begin(): void {
    const world = this.#world;
    const { batches, settledAt, endTime } = world.scenario;
    const add = (seconds: number, run: () => void, early?: Op) => this.#schedule({ atMs: seconds * 1000, run, early });
    const firstRepair = batches.flatMap(({ ops }) => ops).find(({ op }) => op === "repair");
    const inject = (op: Op) => (op === firstRepair ? this.#attend(false, () => world.inject(op)) : world.inject(op));
    for (const { at, ops } of batches)
      for (const op of ops) add(at, () => inject(op), op.early === true ? op : undefined);
    add(endTime, () => world.time.stop());
    if ([...this.#pending.keys()].some(({ early }) => early)) this.#poll();
    if (settledAt === undefined) return;
    for (const before of SETTLING) add(settledAt - before, () => world.settling());
    add(settledAt, () => this.#attend(true, () => world.settled()));
    const lastFault = batches.findLast(({ ops }) => ops.some(({ op }) => op !== "repair"))?.at ?? 0;
    add(lastFault, () => world.time.after(WELL_AFTER * 1000, () => this.#endWhenWell(false)));
  }

  #schedule(entry: Entry): void {
    const { time } = this.#world;
    const alarm = time.at(entry.atMs - this.skippedMs, () => {
      this.#pending.delete(entry);
      this.#steppedAt = time.now;
      entry.run();
    });
    this.#pending.set(entry, alarm);
  }

  /** Saves simulated time: ends a fault ahead of schedule once the guests have recovered, if `early` permits that. */
  #poll(): void {
    const { time } = this.#world;
    time.after(POLL_MS, () => this.#poll());
    const [next] = [...this.#pending.keys()].sort((a, b) => a.atMs - b.atMs);
    if (
      this.#isPaused ||
      !next?.early ||
      time.now - this.#steppedAt < EFFECT_MS ||
      !this.#world.hasRecovered(next.early)
    )
      return;
    this.#skip(next.atMs - time.now);
  }

  #skip(skippedMs: number): void {
    this.skippedMs = skippedMs;
    for (const [entry, alarm] of this.#pending) {
      this.#world.time.cancel(alarm);
      this.#schedule(entry);
    }
  }

  /** Pauses the scenario while the administrator applies remedies, if it has one who does. */
  #attend(isRepaired: boolean, next: () => void): void {
    const { scenario, time } = this.#world;
    const isDone = scenario.cluster.followsRemedies ? this.#world.attend(isRepaired) : () => true;
    if (isDone()) return void next();
    const pausedAt = time.now;
    this.#isPaused = true;
    for (const alarm of this.#pending.values()) time.cancel(alarm);
    const poll = (): void => {
      if (!isDone()) return void time.after(ATTEND_MS, poll);
      this.#isPaused = false;
      this.#steppedAt = time.now;
      this.#skip(this.skippedMs - (time.now - pausedAt));
      next();
    };
    time.after(ATTEND_MS, poll);
  }

  #endWhenWell(wasWell: boolean): void {
    const { isWell, time } = this.#world;
    if (this.#isPaused || !isWell || !wasWell) return void time.after(RECHECK_MS, () => this.#endWhenWell(isWell));
    this.#attend(true, () => {
      this.#world.settled();
      time.stop();
    });
  }
}
