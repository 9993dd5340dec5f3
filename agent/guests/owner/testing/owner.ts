import { GuestLocks, TransferSlots } from "../../../runtime/index.ts";
import type { StorageDriver } from "../../../storage/drivers/index.ts";
import { FakeStorages } from "../../../storage/drivers/testing/fake-storages.ts";
import { GuestRecords } from "../../drivers/index.ts";
import { Departures } from "../departures.ts";
import { GuestOwner, type GuestOwnerOptions } from "../guest-owner.ts";
import { type StoppedGuests, stoppedGuests } from "../stopped-guests.ts";

/** Fake storages whose `activate` and `grow` succeed, unless the test overrides them. */
class UsableStorages extends FakeStorages {
  override of(name: string): StorageDriver | undefined {
    const played = super.of(name);
    const usable = { activate: async () => ({ path: "/tank/disk.raw", direct: false }), grow: async () => false };
    return played && ("activate" in (played as object) ? played : Object.assign(Object.create(played), usable));
  }
}

/** A GuestOwner with fake storages. */
export class OwnerWithFakeDisks extends GuestOwner {
  readonly storages: FakeStorages;
  readonly locks: GuestLocks;
  readonly stopped: StoppedGuests;

  constructor(options: Omit<GuestOwnerOptions, "departures" | "locks" | "memory" | "storages">) {
    const { clock, host, namespace, node } = options;
    const locks = new GuestLocks(clock);
    const departures = new Departures({
      node,
      clock,
      locks,
      slots: new TransferSlots(() => 4),
      record: () => undefined,
    });
    const all = {
      ...options,
      locks,
      departures,
      memory: new GuestRecords(host, namespace),
      storages: new UsableStorages(),
    };
    super(all);
    this.storages = all.storages;
    this.locks = locks;
    this.stopped = stoppedGuests(all);
  }
}
