import { CLUSTERS, isSettlingRestore, nodeLeaseName, predatesRestore } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { type KubeObject, LEASES, subscribeToFingerprints, type WatchCache } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import type { Ledger } from "./ledger.ts";

const SETTLE_WITHIN_MS = 60_000;
const POLL_MS = 1_000;

/** Delays requests that replace or destroy data, until the controllers have withdrawn any from an etcd backup. */
export interface RequestGuard {
  /**
   * Whether an etcd restore is ruled out or settled. If so, read the request again, uncached, before executing it.
   * @param requestTime replaces that read for a request that is never withdrawn, which must be later than any restore
   */
  isSettled(requestTime?: string): Promise<boolean>;
  /** Waits for `isSettled`, and until the named Guest shows its last run. @throws QuorateError Aborted */
  untilSettled(guestName: string, signal?: AbortSignal): Promise<void>;
  /**
   * Saves the ledger when a request changes or ends, so that its revival is detected even after a reboot.
   * @param requestOf whether the object's spec has an open request, or else a fingerprint of its requests
   */
  track<T extends KubeObject>(cache: WatchCache<T>, requestOf: (object: T) => boolean | string): void;
}

export function requestGuard(
  { client, caches, clock, namespace, node }: NodeContext,
  { ledger, mayBeRestored }: { readonly ledger: Ledger; readonly mayBeRestored: () => boolean },
): RequestGuard {
  const isSettled = async (requestTime?: string) => {
    // The next Lease renewal and the cached Cluster would both show a restore too late.
    const isBehind = await ledger.isLeaseRestored(() => client.get(LEASES, { namespace, name: nodeLeaseName(node) }));
    const cluster = caches.cluster();
    if (isBehind || mayBeRestored() || cluster === undefined) return false;
    const current = await client.get(CLUSTERS, cluster.metadata);
    return !isSettlingRestore(current) && !predatesRestore(current, requestTime);
  };
  const lacksRun = (name: string) => {
    const guest = caches.guest(name);
    return guest !== undefined && ledger.knowsLaterRun(guest);
  };
  return {
    isSettled,
    untilSettled: async (guestName, signal) => {
      const deadline = clock.elapsedMs() + SETTLE_WITHIN_MS;
      while (!(await isSettled()) || lacksRun(guestName)) {
        if (clock.elapsedMs() >= deadline)
          throw new QuorateError(
            "Aborted",
            `${node} cannot rule out an etcd restore; bring the other hosts back or confirm that they are off, and try again`,
          );
        await clock.sleep(POLL_MS, signal);
      }
    },
    track: (cache, requestOf) => {
      subscribeToFingerprints(
        cache,
        (object) =>
          object !== undefined && requestOf(object) ? `${object.metadata.generation} ${requestOf(object)}` : "",
        () => ledger.recordChange(),
      );
    },
  };
}
