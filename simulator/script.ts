/** Plays the steps of a scenario at their times, and ends the run when the world has recovered from the last one. */
import type { Op, Scenario } from "./scenario.ts";
import type { Alarm, VirtualTime } from "./virtual-time.ts";

/** Seconds before `settled_at`. A guest that is up at one of these times counts as running. */
const SETTLING = [20, 15, 10, 5];
/** Seconds from the last fault to the first check whether the run can end. */
const WELL_AFTER = 25;
const RECHECK_MS = 5_000;
/** An early step leaves the previous one at least this long to take effect. */
const EFFECT_MS = 10_000;
const POLL_MS = 2_000;

export interface Scripted {
  readonly scenario: Scenario;
  readonly time: VirtualTime;
  /** Nothing has a fault, and nothing is left to do. */
  readonly isWell: boolean;
  inject(op: Op): void;
  /** Whether the guests have recovered from the fault that this operation ends. */
  hasRecovered(op: Op): boolean;
  settling(): void;
  settled(): void;
}

interface Entry {
  readonly atMs: number;
  readonly run: () => void;
  /** The entry's operation, if it has `early` and so may run as soon as the guests have recovered. */
  readonly early?: Op | undefined;
}

export class Script {
  /** How far early steps have put the script ahead of virtual time. */
  skippedMs = 0;
  readonly #world: Scripted;
  readonly #pending = new Map<Entry, Alarm>();
  #steppedAt = 0;

  constructor(world: Scripted) {
    this.#world = world;
  }

  begin(): void {
    const world = this.#world;
    const { batches, settledAt, endTime } = world.scenario;
    const add = (seconds: number, run: () => void, early?: Op) => this.#schedule({ atMs: seconds * 1000, run, early });
    for (const { at, ops } of batches)
      for (const op of ops) add(at, () => world.inject(op), op.early === true ? op : undefined);
    add(endTime, () => world.time.stop());
    if ([...this.#pending.keys()].some(({ early }) => early)) this.#poll();
    if (settledAt === undefined) return;
    for (const before of SETTLING) add(settledAt - before, () => world.settling());
    add(settledAt, () => world.settled());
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

  /** Brings the rest of the script forward if its next step ends a fault that has had its effect. */
  #poll(): void {
    const { time } = this.#world;
    time.after(POLL_MS, () => this.#poll());
    const [next] = [...this.#pending.keys()].sort((a, b) => a.atMs - b.atMs);
    if (!next?.early || time.now - this.#steppedAt < EFFECT_MS || !this.#world.hasRecovered(next.early)) return;
    this.skippedMs = next.atMs - time.now;
    for (const [entry, alarm] of this.#pending) {
      time.cancel(alarm);
      this.#schedule(entry);
    }
  }

  #endWhenWell(wasWell: boolean): void {
    const { isWell, time } = this.#world;
    if (!isWell || !wasWell) return void time.after(RECHECK_MS, () => this.#endWhenWell(isWell));
    this.#world.settled();
    time.stop();
  }
}
