import { HostMemory } from "../../guests/index.ts";
import type { StorageDriver } from "../../storage/index.ts";
import { PlayedStorages } from "../../storage/testing/played-storages.ts";
import { GuestOwner, type GuestOwnerOptions } from "../guest-owner.ts";

/** A played storage activates and grows any volume, unless the test says otherwise. */
class UsableStorages extends PlayedStorages {
  override of(name: string): StorageDriver | undefined {
    const played = super.of(name);
    const usable = { activate: async () => ({ path: "/tank/disk.raw", direct: false }), grow: async () => false };
    return played && ("activate" in (played as object) ? played : Object.assign(Object.create(played), usable));
  }
}

/** The owner with storages that a test may play. */
export class OwnerOfPlayedDisks extends GuestOwner {
  readonly storages: PlayedStorages;

  constructor(options: Omit<GuestOwnerOptions, "memory" | "storages">) {
    const storages = new UsableStorages();
    super({ ...options, memory: new HostMemory(options.host, options.namespace), storages });
    this.storages = storages;
  }
}
