import type { Clock } from "../../lib/clock.ts";

const FIRST_PAUSE_MS = 1_000;
const LONGEST_PAUSE_MS = 60_000;

interface Task {
  /** What it was begun for. */
  readonly wish: string;
  readonly abort: AbortController;
  done: Promise<void> | undefined;
  failures: number;
  /** On the clock's elapsedMs. */
  againAt: number;
}

/** Background work by key. It is done once for each wish, one at a time. After a failure it is repeated, with growing pauses. */
export class Tasks {
  readonly #clock: Clock;
  readonly #onEnd: () => void;
  readonly #tasks = new Map<string, Task>();

  constructor(clock: Clock, onEnd: () => void) {
    this.#clock = clock;
    this.#onEnd = onEnd;
  }

  get running(): number {
    return [...this.#tasks.values()].filter(({ done }) => done !== undefined).length;
  }

  isDue(key: string, wish: string): boolean {
    const task = this.#tasks.get(key);
    return task?.done === undefined && (task?.wish !== wish || this.#clock.elapsedMs() >= task.againAt);
  }

  /** @param work is told how often it has failed for this wish. It reports its failures itself */
  begin(key: string, wish: string, work: (signal: AbortSignal, failures: number) => Promise<void>): void {
    const before = this.#tasks.get(key);
    const failures = before?.wish === wish ? before.failures : 0;
    const task: Task = { wish, abort: new AbortController(), done: undefined, failures, againAt: Infinity };
    this.#tasks.set(key, task);
    task.done = work(task.abort.signal, failures)
      .catch(() => {
        task.againAt = this.#clock.elapsedMs() + Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * 2 ** task.failures++);
      })
      .finally(() => {
        task.done = undefined;
        this.#onEnd();
      });
  }

  /** Ends and forgets the tasks whose key or wish is unwanted. @returns when they have ended */
  async drop(isUnwanted: (key: string, wish: string) => boolean): Promise<void> {
    const chosen = [...this.#tasks].filter(([key, { wish }]) => isUnwanted(key, wish));
    for (const [, { abort }] of chosen) abort.abort();
    await Promise.all(chosen.map(([, { done }]) => done));
    for (const [key, task] of chosen) if (this.#tasks.get(key) === task) this.#tasks.delete(key);
  }
}
