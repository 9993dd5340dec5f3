import { type BackoffLimits, backoffMs } from "../backoff.ts";
import type { Clock } from "../clock.ts";
import { classify, type QuorateError } from "../errors.ts";
import { counter, histogram } from "./metrics.ts";

export interface TaskRunnerOptions {
  /** The runner's name, used as the `queue` label of its Prometheus metrics. */
  readonly name: string;
  readonly clock: Clock;
  /** The retry backoff for an error; by default from one second to one minute. */
  readonly backoff?: (error: QuorateError) => BackoffLimits;
  /** Called after a task has ended, when its key can be started again. Must not throw. */
  readonly onEnd?: (key: string, task: Task) => void;
}

/** The running or most recent task of one key. Times are in `Clock.elapsedMs` time. */
export interface Task {
  /** Identifies the task's input. A task for the same key with a different input may start without backoff. */
  readonly fingerprint: string;
  readonly abort: AbortController;
  readonly startedAt: number;
  isRunning: boolean;
  /** Resolves when the task has ended. Never rejects. */
  done: Promise<void>;
  error?: QuorateError;
  /** How many times in a row the task has failed with the same input. */
  failures: number;
  /** When a retry is due. Infinity unless the task has failed. */
  retryAt: number;
}

const BACKOFF = { baseMs: 1_000, maxMs: 60_000 };

const retries = counter("quorate_queue_retries_total", "Keys that failed and are tried again.", ["queue", "class"]);
const duration = histogram("quorate_queue_work_duration_seconds", "Time to reconcile a key.", ["queue"]);

/**
 * Runs one task per key, with cancellation, backoff and metrics. `WorkQueue` adds the scheduling. Use the runner
 * directly where the caller decides when a task starts, such as by a schedule or by free transfer slots.
 */
export class TaskRunner {
  readonly #options: TaskRunnerOptions;
  readonly #tasks = new Map<string, Task>();
  readonly #running = new Set<Task>();

  constructor(options: TaskRunnerOptions) {
    this.#options = options;
  }

  get running(): number {
    return this.#running.size;
  }

  get(key: string): Readonly<Task> | undefined {
    return this.#tasks.get(key);
  }

  keys(): string[] {
    return [...this.#tasks.keys()];
  }

  isRunning(key: string): boolean {
    return this.#tasks.get(key)?.isRunning === true;
  }

  /** Whether to start the key's task: none is running, and its input (`fingerprint`) is new or a retry is due. */
  isDue(key: string, fingerprint: string): boolean {
    const task = this.#tasks.get(key);
    return !task?.isRunning && (task?.fingerprint !== fingerprint || this.#options.clock.elapsedMs() >= task.retryAt);
  }

  /** Starts a task, calling `work` synchronously. Throws if the key already has a running task. */
  start(key: string, fingerprint: string, work: (signal: AbortSignal, failures: number) => Promise<unknown>): Task {
    const last = this.#tasks.get(key);
    if (last?.isRunning) throw new TypeError(`task "${key}" of ${this.#options.name} is already running`);
    const task: Task = {
      fingerprint,
      abort: new AbortController(),
      startedAt: this.#options.clock.elapsedMs(),
      isRunning: true,
      done: Promise.resolve(),
      failures: last?.fingerprint === fingerprint && last.error !== undefined ? last.failures : 0,
      retryAt: Infinity,
    };
    this.#tasks.set(key, task);
    this.#running.add(task);
    task.done = this.#finish(key, task, new Promise((resolve) => resolve(work(task.abort.signal, task.failures))));
    return task;
  }

  /** Aborts the key's task, and forgets its result and failures. Resolves when it has ended. */
  async cancel(key: string): Promise<void> {
    const task = this.#tasks.get(key);
    if (!task?.isRunning) return void this.#tasks.delete(key);
    task.abort.abort();
    await task.done;
  }

  async cancelAll(matches: (key: string, fingerprint: string) => boolean = () => true): Promise<void> {
    const chosen = [...this.#tasks].filter(([key, { fingerprint }]) => matches(key, fingerprint));
    await Promise.all(chosen.map(([key]) => this.cancel(key)));
  }

  /** Resolves when no task is running. */
  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.all([...this.#running].map(({ done }) => done));
  }

  longestRunningMs(): number {
    const now = this.#options.clock.elapsedMs();
    return Math.max(0, ...[...this.#running].map(({ startedAt }) => now - startedAt));
  }

  async #finish(key: string, task: Task, work: Promise<unknown>): Promise<void> {
    const { name: queue, clock, backoff, onEnd } = this.#options;
    const measured = duration.startTimer({ queue });
    try {
      await work;
    } catch (error) {
      task.error = classify(error);
      task.retryAt = clock.elapsedMs() + backoffMs(++task.failures, backoff?.(task.error) ?? BACKOFF);
      if (!task.abort.signal.aborted) retries.inc({ queue, class: task.error.class });
    }
    measured();
    task.isRunning = false;
    this.#running.delete(task);
    if (task.abort.signal.aborted) this.#tasks.delete(key);
    onEnd?.(key, task);
  }
}
