/** Interrupts backups so that a volume can be renamed. zfs-fuse cannot rename it while a backup reads its snapshot. */
import { classify } from "../../../lib/errors.ts";
import type { StorageDriver } from "./driver.ts";
import type { VolumeId } from "./names.ts";

/** Interrupts the readers of a guest's snapshots, until the result is disposed. Undefined if there are none. */
export type InterruptReaders = (vmid: number) => Promise<Disposable | undefined>;

/** Wraps a driver: if a volume is too busy to rename, interrupts the backups that read its snapshots, and retries. */
export function withRewind(driver: StorageDriver, interrupt: InterruptReaders): StorageDriver {
  const repeated =
    <A extends unknown[], R>(change: (id: VolumeId, ...args: A) => Promise<R>) =>
    (id: VolumeId, ...args: A): Promise<R> =>
      change(id, ...args).catch(async (error: unknown) => {
        using interrupted = classify(error).reason === "Locked" ? await interrupt(id.vmid) : undefined;
        if (interrupted === undefined) throw error;
        return await change(id, ...args);
      });
  const { replication, recoveryPoints } = driver;
  return replacing(driver, {
    ...(replication && {
      replication: replacing(replication, {
        rollBackWithRecoveryPoint: repeated(replication.rollBackWithRecoveryPoint.bind(replication)),
        setAside: repeated(replication.setAside.bind(replication)),
      }),
    }),
    ...(recoveryPoints && {
      recoveryPoints: replacing(recoveryPoints, {
        replace: repeated(recoveryPoints.replace.bind(recoveryPoints)),
        retire: repeated(recoveryPoints.retire.bind(recoveryPoints)),
      }),
    }),
  });
}

/** Overrides members of an object. Uses a proxy, because a spread would lose the methods of a class. */
function replacing<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(Object.hasOwn(members, name) ? members : target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
