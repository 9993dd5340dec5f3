import type { Clock } from "../lib/clock.ts";
import type { Alarm, VirtualTime } from "./virtual-time.ts";

interface Sleeper {
  readonly alarm: Alarm;
  readonly reject: (reason: unknown) => void;
}

/**
 * As Node's timers. A shorter one may not move time at all, and who sleeps until a moment would ask for ever how long
 * that is.
 */
const LEAST_SLEEP_MS = 1;

/** When the world begins, for people who read its objects. */
const BEGINNING = Date.UTC(2026, 0, 1);

/** A wall clock that is so far behind its last answer was set back. */
const STEP_BACK_MS = 500;

/**
 * A process of the simulated cluster. Everything that it waits for passes through this class. So the world can freeze
 * it: results are kept until it goes on. And the world can kill it: then no result arrives any more, and the process
 * stops at that point for ever.
 */
export class Process implements Clock {
  readonly time: VirtualTime;
  readonly #bootedAt: number;
  #freezes = 0;
  #isDead = false;
  #kept: (() => void)[] = [];
  #lastWall = 0;
  readonly #sleepers = new WeakMap<AbortSignal, Set<Sleeper>>();
  /** What its wall clock is wrong by, in milliseconds. */
  readonly #wallOffset: () => number;

  /** @param bootedAt virtual milliseconds: its host's own clock counts from there */
  constructor(time: VirtualTime, bootedAt: number, wallOffset: () => number = () => 0) {
    this.time = time;
    this.#bootedAt = bootedAt;
    this.#wallOffset = wallOffset;
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  get runs(): boolean {
    return !this.#isDead && this.#freezes === 0;
  }

  kill(): void {
    this.#isDead = true;
    this.#kept = [];
  }

  /** Stands still until it was thawed as often as it was frozen. */
  freeze(): void {
    this.#freezes += 1;
  }

  thaw(): void {
    this.#freezes -= 1;
    if (this.#freezes > 0) return;
    const kept = this.#kept;
    this.#kept = [];
    for (const work of kept) this.deliver(work);
  }

  /** Something that it waits for has come. */
  deliver(work: () => void): void {
    if (this.#isDead) return;
    if (this.#freezes > 0) this.#kept.push(work);
    else work();
  }

  elapsedMs(): number {
    return this.time.now - this.#bootedAt;
  }

  /** No two answers are the same, as none are where each request takes its time. */
  wallMs(): number {
    const wall = BEGINNING + Math.floor(this.time.now) + this.#wallOffset();
    this.#lastWall = wall <= this.#lastWall && wall > this.#lastWall - STEP_BACK_MS ? this.#lastWall + 1 : wall;
    return this.#lastWall;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason);
      if (signal === undefined) {
        this.time.after(Math.max(LEAST_SLEEP_MS, ms), () => this.deliver(resolve));
        return;
      }
      const sleepers = this.#sleepersOf(signal);
      const alarm = this.time.after(Math.max(LEAST_SLEEP_MS, ms), () => {
        sleepers.delete(sleeper);
        this.deliver(resolve);
      });
      const sleeper = { alarm, reject };
      sleepers.add(sleeper);
    });
  }

  /** One listener for all who sleep under a signal: most are woken by time, and each would add and remove its own. */
  #sleepersOf(signal: AbortSignal): Set<Sleeper> {
    const known = this.#sleepers.get(signal);
    if (known !== undefined) return known;
    const sleepers = new Set<Sleeper>();
    this.#sleepers.set(signal, sleepers);
    const onAbort = () => {
      for (const { alarm, reject } of sleepers) {
        this.time.cancel(alarm);
        reject(signal.reason);
      }
      sleepers.clear();
    };
    signal.addEventListener("abort", onAbort, { once: true });
    return sleepers;
  }
}
