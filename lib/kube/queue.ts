import type { BackoffLimits } from "../backoff.ts";
import { type Clock, systemClock } from "../clock.ts";
import { classify, type ErrorClass, type QuorateError } from "../errors.ts";
import { LiveSet } from "../live-set.ts";
import { type Logger, processLog } from "../log.ts";
import { counter, gauge, histogram } from "./metrics.ts";
import { type Task, TaskRunner } from "./task-runner.ts";

export interface ReconcileResult {
  /** Reconcile the key again after this long, even if nothing changes. */
  requeueAfterMs?: number;
}

export interface WorkQueueOptions {
  /** The queue's name in metrics and logs. */
  name: string;
  /**
   * Reconciles the object of this key from its present state, never twice at a time. `signal` aborts when the key is
   * cancelled or the queue stops. The ErrorClass of what it throws decides when the key is tried again.
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: most reconcilers return nothing at all
  reconcile: (key: string, signal: AbortSignal) => Promise<ReconcileResult | undefined | void>;
  /** How many keys are reconciled at once; default 4. */
  concurrency?: number;
  /** Set for a queue of data transfers, which may take hours. It is left out of the metric for stuck reconciles. */
  transfersData?: boolean;
  /** Overrides the retry backoff for individual error classes. */
  retry?: Partial<Record<ErrorClass, BackoffLimits>>;
  /** Called on each failure, so that it can be reported in a condition or an event. */
  onError?: (key: string, error: QuorateError) => void;
  clock?: Clock;
  log?: Logger;
}

/**
 * The default retry backoff by error class. Invalid objects (`user`) and bugs are retried slowly, because a retry
 * rarely helps, and editing the object requeues it anyway.
 */
const RETRY: Record<ErrorClass, BackoffLimits> = {
  transient: { baseMs: 5, maxMs: 30_000 },
  environment: { baseMs: 1_000, maxMs: 300_000 },
  user: { baseMs: 300_000, maxMs: 300_000 },
  bug: { baseMs: 300_000, maxMs: 300_000 },
};

const adds = counter("quorate_queue_adds_total", "Keys added.", ["queue"]);
const waited = histogram("quorate_queue_wait_duration_seconds", "Time that a due key waited in the queue.", ["queue"]);
const queues = new LiveSet<WorkQueue>();
gauge("quorate_queue_depth", "Keys waiting in the queue.", ["queue"], (g) => {
  g.reset();
  for (const queue of queues) g.set({ queue: queue.name }, queue.depth);
});
gauge("quorate_queue_longest_running_seconds", "Age of the oldest reconcile that runs now.", ["queue"], (g) => {
  g.reset();
  for (const [queue, ageMs] of reconcileAges()) g.set({ queue }, ageMs / 1000);
});

/** The age in milliseconds of the oldest running reconcile, for each queue of this process. */
export function reconcileAges(): Map<string, number> {
  return new Map([...queues].filter((each) => !each.transfersData).map((each) => [each.name, each.longestRunningMs()]));
}

/**
 * A level-triggered queue of keys. A key added many times while waiting is reconciled once; one added during its
 * reconcile is reconciled once more. No events are stored, so a reconcile must read the current state.
 */
export class WorkQueue {
  readonly name: string;
  readonly transfersData: boolean;
  readonly #options: WorkQueueOptions;
  readonly #clock: Clock;
  readonly #log: Logger;
  #isStopped = false;
  /** The waiting keys in order of arrival, each with its arrival time. */
  readonly #ready = new Map<string, number>();
  readonly #tasks: TaskRunner;
  /** Keys that were added while being reconciled. */
  readonly #again = new Set<string>();
  /** When to reconcile each key again after a failure or `requeueAfterMs`. Cleared if the key is reconciled sooner. */
  readonly #retry = new Map<string, number>();
  #fingerprints: ReadonlyMap<string, string> = new Map();
  #alarm: { atMs: number; cancel: AbortController } | undefined;

  constructor(options: WorkQueueOptions) {
    this.name = options.name;
    this.transfersData = options.transfersData === true;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#log = (options.log ?? processLog("kube")).child({ queue: options.name });
    this.#tasks = new TaskRunner({
      name: this.name,
      clock: this.#clock,
      backoff: (error) => options.retry?.[error.class] ?? RETRY[error.class],
      onEnd: (key, task) => this.#ended(key, task),
    });
    queues.add(this);
  }

  /** Queues the key for a reconcile. Never throws; does nothing after `stop()`. */
  add(key: string): void {
    if (this.#isStopped) return;
    adds.inc({ queue: this.name });
    this.#enqueue(key);
    this.#work();
  }

  /**
   * Queues each key that was added to, changed in or removed from `fingerprints` since the last call.
   * @param fingerprints for each key, a string that changes whenever the key needs a reconcile
   * @param cancels whether to abort the key's running reconcile first
   */
  sync(fingerprints: ReadonlyMap<string, string>, cancels?: (key: string) => boolean): void {
    const before = this.#fingerprints;
    this.#fingerprints = fingerprints;
    for (const key of new Set([...before.keys(), ...fingerprints.keys()])) {
      if (before.get(key) === fingerprints.get(key)) continue;
      if (cancels?.(key)) void this.cancel(key);
      this.add(key);
    }
  }

  /** Aborts the key's reconcile, unqueues the key, and resets its backoff. Resolves when the reconcile has ended. */
  cancel(key: string): Promise<void> {
    for (const pending of [this.#ready, this.#again, this.#retry]) pending.delete(key);
    return this.#tasks.cancel(key);
  }

  /** Aborts running reconciles and drops waiting keys. Resolves when all reconciles have ended. */
  async stop(): Promise<void> {
    queues.delete(this);
    this.#isStopped = true;
    this.#ready.clear();
    this.#again.clear();
    this.#retry.clear();
    this.#alarm?.cancel.abort();
    await this.#tasks.cancelAll();
  }

  get depth(): number {
    return this.#ready.size;
  }

  /** The number of running reconciles. */
  get inFlight(): number {
    return this.#tasks.running;
  }

  longestRunningMs(): number {
    return this.#tasks.longestRunningMs();
  }

  #enqueue(key: string): void {
    if (this.#tasks.isRunning(key)) this.#again.add(key);
    else if (!this.#ready.has(key)) this.#ready.set(key, this.#clock.elapsedMs());
  }

  #work(): void {
    for (const [key, sinceMs] of this.#ready) {
      if (this.#tasks.running >= (this.#options.concurrency ?? 4)) return;
      this.#ready.delete(key);
      this.#retry.delete(key);
      waited.observe({ queue: this.name }, (this.#clock.elapsedMs() - sinceMs) / 1000);
      this.#tasks.start(key, "", (signal) => this.#reconcile(key, signal));
    }
  }

  async #reconcile(key: string, signal: AbortSignal): Promise<void> {
    // Yield first, so that several synchronous `add` calls for a key cause one reconcile.
    await Promise.resolve();
    if (signal.aborted) return;
    this.#again.delete(key);
    const result = await this.#options.reconcile(key, signal);
    if (result?.requeueAfterMs !== undefined && !signal.aborted) this.#later(key, result.requeueAfterMs);
  }

  #ended(key: string, { abort, error, failures, retryAt }: Task): void {
    // Forget the task of a key that was reconciled successfully. A failed key's task stays, to track its backoff.
    if (error === undefined) void this.#tasks.cancel(key);
    else if (!abort.signal.aborted) this.#failed(key, error, failures, retryAt - this.#clock.elapsedMs());
    if (this.#again.delete(key)) this.#enqueue(key);
    this.#work();
  }

  #failed(key: string, error: QuorateError, failures: number, retryMs: number): void {
    const level = error.class === "bug" ? "error" : error.class === "transient" && failures < 5 ? "debug" : "warn";
    const details = { key, class: error.class, reason: error.reason, failures, retryMs: Math.round(retryMs) };
    this.#log[level](error.class === "bug" ? { ...details, err: error.cause ?? error } : details, error.message);
    this.#later(key, retryMs);
    try {
      this.#options.onError?.(key, error);
    } catch (thrown) {
      this.#log.error({ key, err: classify(thrown) }, "onError threw");
    }
  }

  #later(key: string, ms: number): void {
    if (this.#isStopped) return;
    const dueMs = this.#clock.elapsedMs() + Math.max(0, ms);
    this.#retry.set(key, dueMs);
    this.#setAlarm(dueMs);
  }

  /** Sets the one timer that all delayed keys share, unless it already fires earlier. */
  #setAlarm(atMs: number): void {
    if (this.#alarm !== undefined) {
      if (this.#alarm.atMs <= atMs) return;
      this.#alarm.cancel.abort("earlier");
    }
    const alarm = { atMs, cancel: new AbortController() };
    this.#alarm = alarm;
    // `elapsedMs` advances in 10 ms steps, so when the timer fires, the key may not appear due yet, and the timer is
    // set again for the remainder. The 1 ms minimum keeps that from becoming a busy loop.
    const ms = Math.max(1, atMs - this.#clock.elapsedMs());
    this.#clock.sleep(ms, alarm.cancel.signal).then(
      () => this.#ring(alarm),
      () => {},
    );
  }

  #ring(alarm: { atMs: number }): void {
    if (this.#alarm !== alarm) return;
    this.#alarm = undefined;
    const now = this.#clock.elapsedMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [key, dueMs] of this.#retry) {
      if (dueMs > now) nextMs = Math.min(nextMs, dueMs);
      else {
        this.#retry.delete(key);
        this.#enqueue(key);
      }
    }
    if (Number.isFinite(nextMs)) this.#setAlarm(nextMs);
    this.#work();
  }
}
