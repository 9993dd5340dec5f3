/** Computes `Cluster.status.storages`: the storages that hold guest volumes, with their datasets or paths. Pure. */
import {
  byAge,
  type Cluster,
  type ClusterStatus,
  type ClusterStorage,
  type Guest,
  STORAGE_IN_USE,
  type StorageInUse,
  volumeMoves,
  volumesOf,
} from "../../crds/index.ts";
import { conditionsOf, type Finding } from "../conditions.ts";

/** The most guests listed per entry of `Cluster.status.storages`, so that not every new guest causes a write. */
const NAMED_GUESTS = 3;

/**
 * Lists the storages in use, for Cluster.status. Each keeps the dataset or path that it had when it got its first
 * volume, even if the spec changes, because the volumes are still there.
 * @param now RFC 3339
 */
export function storagesStatus(
  { spec, status, metadata }: Cluster,
  guests: readonly Guest[],
  now: string,
): ClusterStatus {
  const users = usersOf(guests);
  const used = [...users].flatMap(([name, guestNames]): StorageInUse[] => {
    const known = status?.storages?.find((each) => each.name === name);
    const declared = spec.storages?.find((each) => each.name === name);
    const { type, place } = known ?? { type: declared?.type, place: declared && placeOf(declared) };
    // Skip a storage that a Guest names but the Cluster never declared. The Guest's status reports that error.
    return type === undefined || place === undefined ? [] : [{ name, type, place, guestNames }];
  });
  const problem = changed(used, spec.storages ?? []);
  return {
    ...(used.length === 0 ? {} : { storages: used.sort((a, b) => (a.name < b.name ? -1 : 1)) }),
    conditions: problem === undefined ? [] : conditionsOf([problem], status?.conditions, metadata.generation, now),
  };
}

/** The storages that the guest's volumes are on, or are moving to. */
export function storagesOf(guest: Guest): Set<string> {
  const targets = volumeMoves(guest).map(({ targetStorageName }) => targetStorageName);
  return new Set([...volumesOf(guest).map(({ storageName }) => storageName), ...targets]);
}

/** Storage name -> the names of the oldest guests with a volume on it, at most `NAMED_GUESTS`. */
function usersOf(guests: readonly Guest[]): Map<string, string[]> {
  const users = new Map<string, string[]>();
  for (const guest of guests.toSorted(byAge)) {
    for (const storage of storagesOf(guest)) {
      const names = users.getOrInsert(storage, []);
      if (names.length < NAMED_GUESTS) names.push(guest.metadata.name);
    }
  }
  return users;
}

/**
 * Reports storages that hold volumes, but were removed from the Cluster's spec or given another path or dataset. Such
 * an edit passes the CRD's validation if it is made before `Cluster.status.storages` lists the storage.
 */
function changed(used: readonly StorageInUse[], declared: readonly ClusterStorage[]): Finding | undefined {
  const lost = used.filter(
    ({ name, type, place }) =>
      !declared.some((each) => each.name === name && each.type === type && placeOf(each) === place),
  );
  if (lost.length === 0) return undefined;
  const each = lost.map(
    ({ name, type, place, guestNames }) => `"${name}" (type ${type}, ${place}; guests ${guestNames.join(", ")})`,
  );
  const message =
    `guests have volumes on storages that spec.storages no longer has in that place: ${each.join("; ")}; ` +
    "they cannot start there until it has them again";
  return { type: STORAGE_IN_USE, status: "True", reason: "StorageChanged", message };
}

function placeOf({ dataset, path }: ClusterStorage): string | undefined {
  return dataset ?? path;
}
