/** Tells of the changes that are made through a driver, so that nobody has to poll a storage. */
import type { StorageDriver } from "./driver.ts";
import type { VolumeId } from "./names.ts";
import type { Arrival, Receiving } from "./replication-storage.ts";
import type { Stamp } from "./stamp.ts";

export interface StorageChange {
  readonly storage: string;
  /** Absent: a branch has changed, or any volume may have. */
  readonly vmid?: number | undefined;
  /** Only snapshots were added, removed or stamped: the stamp is that of the newest, where one is given. */
  readonly snapshots?: { readonly stamp?: Stamp | undefined };
}

/** These change neither the role of a volume nor the data that a guest would start from. Any other method is taken to. */
const HARMLESS = new Set(
  `inspect list health isUnchanged requireGuest grow deactivate atomicSnapshots send positionOf failure mark moveCursor holdsOn hold release
  poolBytes open close`.split(/\s+/),
);

export function withChanges(driver: StorageDriver, tell: (change: StorageChange) => void): StorageDriver {
  const storage = driver.name;
  const after = (method: string, [first, second, version]: unknown[], result: Promise<unknown>) => {
    const vmid = ([first].flat()[0] as Partial<VolumeId> | undefined)?.vmid;
    if (method === "receive") return result.then((it) => receiving(it as Receiving, { storage, vmid }, tell));
    const isOfSnapshots = method === "snapshot" || method === "discard" || (method === "stamp" && version);
    const snapshots = method === "stamp" ? { stamp: second as Stamp | undefined } : {};
    return result.finally(() => tell({ storage, vmid, ...(isOfSnapshots ? { snapshots } : {}) }));
  };
  const watch = <T extends object>(target: T, parts: Record<PropertyKey, unknown> = {}): T =>
    new Proxy(target, {
      get: (_, key) => {
        const value: unknown = Object.hasOwn(parts, key) ? parts[key] : Reflect.get(target, key);
        if (typeof value !== "function") return value;
        return (...args: unknown[]) => {
          const result: unknown = value.apply(target, args);
          return result instanceof Promise && !HARMLESS.has(String(key)) ? after(String(key), args, result) : result;
        };
      },
    });
  const { replication, branches } = driver;
  return watch(driver, { replication: replication && watch(replication), branches: branches && watch(branches) });
}

function receiving(stream: Receiving, change: StorageChange, tell: (change: StorageChange) => void): Receiving {
  const commit = (arrival: Arrival) =>
    stream.commit(arrival).finally(() => tell({ ...change, snapshots: { stamp: arrival.stamp } }));
  return { ...stream, commit };
}
