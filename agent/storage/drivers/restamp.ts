import type { Cluster } from "../../../crds/index.ts";
import { KeyedMutex, mapSettled } from "../../runtime/index.ts";
import { type VolumeRef, volumeName } from "./names.ts";
import type { Stamp } from "./stamp.ts";
import { requireDriver, type Storages } from "./storages.ts";

const mutexes = new WeakMap<object, KeyedMutex>();

/**
 * Derives new stamps for a guest's own disks from their current ones. Calls for one disk take turns, because a guest
 * can start while its last synchronous session is ending.
 * @param change returns undefined to leave a stamp unchanged
 * @param cluster defines the storages, instead of the current Cluster
 */
export async function restamp(
  storages: Pick<Storages, "of">,
  volumes: readonly VolumeRef[],
  change: (stamp: Stamp | undefined) => Stamp | undefined,
  cluster?: Cluster,
): Promise<void> {
  const mutex = mutexes.getOrInsertComputed(storages, () => new KeyedMutex());
  await mapSettled(volumes, (ref) =>
    mutex.run(volumeName(ref), async () => {
      const driver = requireDriver(storages, ref, cluster);
      const stamp = change((await driver.inspect([ref]))[0]?.stamp);
      if (stamp !== undefined) await driver.replication?.stamp(ref, stamp);
    }),
  );
}
