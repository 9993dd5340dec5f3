import type { KubeObject, WatchEvent } from "../../lib/kube/index.ts";
import type { ApiLink } from "./api-link.ts";
import type { Change } from "./store.ts";

type WatchResult = IteratorResult<WatchEvent<KubeObject>, undefined>;

export interface WatchParts {
  readonly link: ApiLink;
  readonly isSelected: (object: KubeObject) => boolean;
  /** Schedules `work` in virtual time. */
  readonly after: (ms: number, work: () => void) => void;
  readonly now: () => number;
  /** Runs a callback in the watching process. */
  readonly deliver: (work: () => void) => void;
  readonly onBytes: () => void;
  readonly onEnd: () => void;
}

/** A watch for one client. It delivers the events in order, with the delay of the client's link. */
export class Watch implements AsyncGenerator<WatchEvent<KubeObject>, undefined> {
  readonly #parts: WatchParts;
  /** Undelivered changes, with their delivery times. */
  readonly #coming: { readonly change: Change; readonly dueMs: number }[] = [];
  #reader: PromiseWithResolvers<WatchResult> | undefined;
  #end: { readonly error?: Error } | undefined;
  readonly #unsubscribe: () => void;

  constructor(parts: WatchParts) {
    this.#parts = parts;
    this.#unsubscribe = parts.link.subscribe(() => this.#pump());
  }

  /** Queues a watch event. An object that starts or stops matching the watch's selectors is ADDED or DELETED. */
  push(given: Change): void {
    const { isSelected } = this.#parts;
    const was = given.before !== undefined && isSelected(given.before);
    const is = given.type !== "DELETED" && isSelected(given.object);
    if (!was && !is) return;
    const change: Change = was === is ? given : { ...given, type: is ? "ADDED" : "DELETED" };
    const { watchLagMs } = this.#parts.link.state;
    this.#coming.push({ change, dueMs: this.#parts.now() + watchLagMs });
    if (watchLagMs > 0) this.#parts.after(watchLagMs, () => this.#pump());
    else this.#pump();
  }

  /** Ends the watch, dropping undelivered changes. */
  end(error?: Error): void {
    if (this.#end !== undefined) return;
    this.#end = error === undefined ? {} : { error };
    this.#coming.length = 0;
    this.#unsubscribe();
    this.#parts.onEnd();
    this.#pump();
  }

  next(): Promise<WatchResult> {
    this.#reader = Promise.withResolvers<WatchResult>();
    const { promise } = this.#reader;
    this.#pump();
    return promise;
  }

  async return(): Promise<WatchResult> {
    this.end();
    return { done: true, value: undefined };
  }

  async throw(error: unknown): Promise<WatchResult> {
    this.end();
    throw error;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.end();
  }

  #pump(): void {
    const reader = this.#reader;
    if (reader === undefined) return;
    if (this.#end !== undefined) {
      this.#reader = undefined;
      const { error } = this.#end;
      this.#parts.deliver(() =>
        error === undefined ? reader.resolve({ done: true, value: undefined }) : reader.reject(error),
      );
      return;
    }
    const [first] = this.#coming;
    if (first === undefined || this.#parts.link.state.cut || first.dueMs > this.#parts.now()) return;
    this.#coming.shift();
    this.#reader = undefined;
    const { type, object } = first.change;
    this.#parts.deliver(() => {
      this.#parts.onBytes();
      reader.resolve({ done: false, value: { type, object } as WatchEvent<KubeObject> });
    });
  }
}
