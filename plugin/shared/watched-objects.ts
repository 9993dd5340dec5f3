import type { Clock } from "../../lib/clock.ts";
import { classify, type QuorateError } from "../../lib/errors.ts";
import { type KubeApi, type KubeObject, LEASES, type ResourceType, WatchCache } from "../../lib/kube/index.ts";
import { processLog } from "../../lib/log.ts";

type Api = Pick<KubeApi, "list" | "watch" | "readText" | "answeredAtMs">;

const PROBE_EVERY_MS = 2_000;
const PROBE_TIMEOUT_MS = 4_000;
/** A broken watch is reported only after this delay, because it usually reconnects sooner. */
const GRACE_MS = 1_000;
/** The retry delay after a refused list. It is long because each refusal adds a line to the audit log. */
const REFUSED_AGAIN_MS = 30_000;
const LEAST_PAUSE_MS = 100;

interface Failure {
  readonly error: QuorateError;
  readonly sinceMs: number;
}

interface Kind {
  readonly cache: WatchCache<KubeObject>;
  /** Resolved when the first list request has succeeded or failed. */
  readonly tried: PromiseWithResolvers<void>;
  /** Set if the user may not list this kind, or its CRD is not installed. */
  refusal?: QuorateError | undefined;
  /** Set while the list or watch is failing, so that the cache may be stale. */
  failure?: Failure | undefined;
}

/**
 * The objects of a namespace, kept current by watches. It stands in for a client's `list`, and watches each kind from
 * its first use on.
 */
export class WatchedObjects {
  readonly #client: Api;
  readonly #namespace: string;
  readonly #clock: Clock;
  readonly #kinds = new Map<string, Kind>();
  readonly #listeners = new Set<() => void>();
  readonly #stop = new AbortController();
  #silence: Failure | undefined;

  constructor(client: Api, namespace: string, clock: Clock) {
    this.#client = client;
    this.#namespace = namespace;
    this.#clock = clock;
    void this.#probe();
  }

  /** The error of a failing watch or API server probe, which means that the cached objects may be stale. */
  get lost(): string | undefined {
    const failures = [this.#silence, ...this.#readable().map(({ failure }) => failure)];
    return failures.find((each) => each && this.#clock.elapsedMs() - each.sinceMs >= GRACE_MS)?.error.message;
  }

  /**
   * Lists objects from the kind's watch cache, ignoring selectors. Other namespaces are read from the API server.
   * @throws ApiError if the user may not list the kind, or the cache's first list has not succeeded
   */
  readonly list: Api["list"] = async <T extends KubeObject>(
    type: ResourceType<T>,
    options: { namespace?: string | undefined } = {},
  ) => {
    if (options.namespace !== this.#namespace) return this.#client.list(type, options);
    const kind = this.#kinds.get(type.plural) ?? this.#watch(type);
    await kind.tried.promise;
    const error = kind.refusal ?? (kind.cache.synced ? undefined : kind.failure?.error);
    if (error !== undefined) throw error;
    return { items: [...kind.cache.list()] as T[], resourceVersion: "" };
  };

  /**
   * Calls `draw` now, after each change, and at least every `everyMs`, until the signal aborts. After each call it
   * pauses for as long as the call took, up to `everyMs`, to limit CPU use.
   */
  async follow(draw: () => Promise<void>, everyMs: number, signal: AbortSignal): Promise<void> {
    const clock = this.#clock;
    while (!signal.aborted) {
      const changed = new AbortController();
      const listener = () => changed.abort();
      this.#listeners.add(listener);
      try {
        const beganMs = clock.elapsedMs();
        await draw();
        await this.#pause(Math.min(everyMs, Math.max(LEAST_PAUSE_MS, clock.elapsedMs() - beganMs)), signal);
        await this.#pause(everyMs, AbortSignal.any([signal, changed.signal]));
      } finally {
        this.#listeners.delete(listener);
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await Promise.all([...this.#kinds.values()].map(({ cache }) => cache.stop()));
  }

  #watch(type: ResourceType): Kind {
    const log = processLog("plugin").child({}, process.env.QUORATE_LOG_LEVEL === undefined ? { level: "silent" } : {});
    // Leases change constantly and only affect displayed ages, so they trigger no redraw.
    const onChange = () => type !== LEASES && this.#changed();
    const client = this.#observed(() => kind);
    const cache = new WatchCache({ client, type, namespace: this.#namespace, clock: this.#clock, log, onChange });
    const kind: Kind = { cache, tried: Promise.withResolvers() };
    this.#kinds.set(type.plural, kind);
    cache.start().then(kind.tried.resolve, () => kind.tried.resolve());
    return kind;
  }

  /** Wraps the client to record failed requests, because a WatchCache retries forever without reporting them. */
  #observed(kindOf: () => Kind): Api {
    const client = this.#client;
    const failed = (thrown: unknown) => {
      const [kind, error] = [kindOf(), classify(thrown)];
      if (error.reason === "Gone" || error.reason === "ListAgain") return;
      kind.failure = { error, sinceMs: kind.failure?.sinceMs ?? this.#clock.elapsedMs() };
    };
    return {
      get answeredAtMs() {
        return client.answeredAtMs;
      },
      readText: (path, options) => client.readText(path, options),
      list: async (type, options) => {
        const kind = kindOf();
        if (kind.refusal !== undefined) await this.#clock.sleep(REFUSED_AGAIN_MS, options?.signal);
        return client.list(type, options).catch((thrown: unknown) => {
          const error = classify(thrown);
          if (error.reason !== "Forbidden" && error.reason !== "KindNotServed") failed(error);
          else Object.assign(kind, { refusal: error, failure: undefined });
          kind.tried.resolve();
          throw thrown;
        });
      },
      async *watch(type, options) {
        const onBytes = () => {
          Object.assign(kindOf(), { refusal: undefined, failure: undefined });
          options.onBytes?.();
        };
        try {
          yield* client.watch(type, { ...options, onBytes });
        } catch (error) {
          failed(error);
          throw error;
        }
      },
    };
  }

  /** Polls the API server, because a hung server or dropped packets leave watches open without an error. */
  async #probe(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      await this.#pause(PROBE_EVERY_MS, signal);
      try {
        await this.#client.readText("/version", { timeoutMs: PROBE_TIMEOUT_MS, signal });
        if (this.#silence !== undefined) await Promise.race([this.#relist(), this.#pause(REFUSED_AGAIN_MS, signal)]);
        this.#silence = undefined;
      } catch (error) {
        this.#silence = { error: classify(error), sinceMs: this.#silence?.sinceMs ?? this.#clock.elapsedMs() };
      }
    }
  }

  async #relist(): Promise<void> {
    await Promise.allSettled(this.#readable().map(({ cache }) => cache.relist()));
  }

  #readable(): Kind[] {
    return [...this.#kinds.values()].filter(({ refusal }) => refusal === undefined);
  }

  #pause(ms: number, signal: AbortSignal): Promise<void> {
    return this.#clock.sleep(ms, signal).catch(() => {});
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }
}
