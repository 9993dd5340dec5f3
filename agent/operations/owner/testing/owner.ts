import type { NodeContext } from "../../../context.ts";
import { GuestRecords } from "../../../guests/drivers/index.ts";
import { GuestLocks, TransferSlots } from "../../../runtime/index.ts";
import type { StorageDriver } from "../../../storage/drivers/index.ts";
import { FakeStorages } from "../../../storage/drivers/testing/fake-storages.ts";
import { Departures } from "../departures.ts";
import { GuestOwner, type GuestOwnerOptions } from "../guest-owner.ts";
import { StartChecks, type StartPermit } from "../start-checks.ts";
import { type StoppedGuests, stoppedGuests } from "../stopped-guests.ts";
import { GuestStops } from "../stops.ts";

type Options = Pick<GuestOwnerOptions, "node" | "namespace" | "host" | "clock" | "log" | "drivers" | "guest"> & {
  permit: () => StartPermit;
} & GuestOwnerOptions["replication"] &
  Partial<Pick<GuestOwnerOptions, "holds"> & Pick<NodeContext["caches"], "twinsOf">> & {
    mirrors?: ConstructorParameters<typeof StartChecks>[1]["mirrors"];
    inventory?: GuestOwnerOptions["inventory"];
  };

const nothing = async () => undefined;
/** An inventory that lists no disks. */
const EMPTY = { disksOf: () => [], dataOf: async () => ({ is: "NoCopy" }) as never, flush: nothing };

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
  readonly #permit: () => StartPermit;

  constructor(options: Options) {
    const { clock, host, log, namespace, node, drivers, guest, permit } = options;
    const { twinsOf = () => undefined, holds = nothing, mirrors, inventory = EMPTY } = options;
    const [locks, storages] = [new GuestLocks(clock), new UsableStorages()];
    const context = { node, namespace, host, clock, log, locks, storages, caches: { isAdopted: () => true, twinsOf } };
    const guestRecords = new GuestRecords(host, namespace);
    super(context, {
      drivers,
      guest,
      holds,
      inventory,
      guestRecords,
      checks: new StartChecks(context, { sources: { requireDisks: nothing }, mirrors, inventory }),
      departures: new Departures(context, { slots: new TransferSlots(() => 4), record: () => undefined }),
      stops: new GuestStops(
        {
          ...context,
          events: { event: () => {} },
          caches: { guest, resource: () => undefined, subscribe: () => nothing },
        },
        drivers,
        () => false,
      ),
      health: { startEnded: () => {} },
      media: { of: async () => ({}) },
      replication: options,
      sync: { beforeStart: nothing, applyClones: nothing, pauses: () => false },
    });
    this.storages = storages;
    this.locks = locks;
    this.stopped = stoppedGuests(context, { drivers, guest, holds, guestRecords });
    this.#permit = permit;
  }

  override start(name: string, command: string, signal: AbortSignal): Promise<void> {
    return super.start(name, command, signal, this.#permit());
  }
}
