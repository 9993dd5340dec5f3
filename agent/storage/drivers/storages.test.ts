import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Cluster, Guest } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import type { StorageDriver } from "./driver.ts";
import { Storages } from "./storages.ts";

const cluster = {
  spec: {
    storages: [
      { name: "tank", type: "ZFS", dataset: "tank/guests", shared: false },
      { name: "nfs", type: "Directory", path: "/srv/nfs", shared: true },
      { name: "fast", type: "Directory", path: "/srv/fast", shared: false, nodeNames: ["n2"] },
      { name: "half", type: "ZFS", shared: false },
      { name: "trees", type: "Btrfs", path: "/srv/trees", shared: false },
    ],
  },
} as unknown as Cluster;
const guest = {
  metadata: { name: "web" },
  status: { vmid: 100 },
  spec: { volumes: ["tank", "nfs", "fast", "half"].map((storageName) => ({ name: `on-${storageName}`, storageName })) },
} as unknown as Guest;

describe("the storages of a cluster on a node", () => {
  it("are those that the cluster names and this node has, each by its driver", () => {
    using host = new FakeHost();
    const storages = new Storages({ host, node: "n1", cluster: () => cluster });
    assert.deepEqual(
      ["tank", "trees", "nfs"].map((name) => [storages.of(name)?.type, storages.of(name)?.shared]),
      [
        ["ZFS", false],
        ["Btrfs", false],
        ["Directory", true],
      ],
    );
    for (const name of ["fast", "half", "none", "constructor"]) assert.equal(storages.of(name), undefined, name);
  });

  it("have the guest's volumes that each node has for itself, where this node has the storage or not", () => {
    using host = new FakeHost();
    const storages = new Storages({ host, node: "n1", cluster: () => cluster });
    assert.deepEqual(
      storages.localVolumes(guest).map(({ volume }) => volume),
      ["on-tank", "on-fast", "on-half"],
    );
  });

  it("repeat a rename without the readers that kept the volume busy, also with no listener for changes", async () => {
    using host = new FakeHost();
    class Busy {
      #tries = 0;
      async rollBackWithRecoveryPoint() {}
      async setAside() {
        if (++this.#tries === 1) throw new QuorateError("Locked", "busy");
        return "kept";
      }
      async usedBytes() {
        return this.#tries;
      }
    }
    const drivers = { Btrfs: () => ({ replication: new Busy() }) as unknown as StorageDriver };
    const interruptReaders = async () => new DisposableStack();
    const storages = new Storages({ host, node: "n1", cluster: () => cluster, drivers, interruptReaders });
    const [{ replication } = {}, id] = [storages.of("trees"), { vmid: 100, volume: "root" }];
    assert.deepEqual([await replication?.setAside(id, 0), await replication?.usedBytes?.(id)], ["kept", 2]);
  });

  it("may use a driver that no other code knows", () => {
    using host = new FakeHost();
    const trees = { name: "trees", type: "Btrfs", shared: false } as StorageDriver;
    const storages = new Storages({ host, node: "n1", cluster: () => cluster, drivers: { Btrfs: () => trees } });
    assert.equal(storages.of("trees"), trees);
    assert.equal(storages.of("tank"), undefined);
  });
});
