import { WorkQueue } from "../../kube/index.ts";
import { classify } from "../../lib/errors.ts";
import type { SnapshotParts } from "./parts.ts";

const RETRY = { baseMs: 1_000, maxMs: 300_000 };

export interface GuestQueueOptions extends Pick<ConstructorParameters<typeof WorkQueue>[0], "name" | "reconcile"> {
  /** By key, all that its reconcile depends on. A key is worked on when its word is new, another, or gone. */
  readonly words: () => ReadonlyMap<string, string>;
  /** Is repeated until it succeeds, before any key is worked on. */
  readonly prepare: () => Promise<unknown>;
  /** More that calls for a comparison of the words. */
  readonly subscribe?: (onChange: () => void) => void;
}

/** Works on guests when something about them has changed, until the signal aborts. Nothing is done for objects that have not adopted this host. */
export async function runGuestQueue(
  { caches, clock, log }: Pick<SnapshotParts, "caches" | "clock" | "log">,
  { name, reconcile, words, prepare, subscribe }: GuestQueueOptions,
  signal: AbortSignal,
): Promise<void> {
  const stopped = new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
  for (let isPrepared = false; !isPrepared && !signal.aborted; )
    try {
      await Promise.race([prepare(), stopped]);
      isPrepared = true;
    } catch (error) {
      log.warn({ reason: classify(error).reason }, `${name} cannot begin: ${classify(error).message}`);
      await clock.sleep(30_000, signal).catch(() => {});
    }
  if (signal.aborted) return;
  const queue = new WorkQueue({
    ...{ name, clock, log, concurrency: 8 },
    retry: { transient: { ...RETRY, maxMs: 30_000 }, environment: RETRY, user: RETRY },
    reconcile: async (key, stopping) => (caches.continues() ? reconcile(key, stopping) : undefined),
  });
  let before: ReadonlyMap<string, string> = new Map();
  let isDue = false;
  // A list reports each of its objects, and the words are compared once for all.
  const onChange = () => {
    if (isDue) return;
    isDue = true;
    queueMicrotask(() => {
      isDue = false;
      const now = caches.continues() && !signal.aborted ? words() : new Map<string, string>();
      for (const key of new Set([...before.keys(), ...now.keys()]))
        if (before.get(key) !== now.get(key)) queue.add(key);
      before = now;
    });
  };
  const unsubscribe = caches.subscribe(onChange);
  subscribe?.(onChange);
  onChange();
  await stopped;
  unsubscribe();
  await queue.stop();
}
