import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { afterEach, beforeEach, describe, it } from "node:test";
import { pino } from "pino";
import type { Cluster, Guest } from "../../crds/index.ts";
import { ManualClock } from "../../kube/testing/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { remember } from "../guests/index.ts";
import { FakeHost } from "../host/testing/fake-host.ts";
import type { FoundVolume, StorageDriver } from "../storage/index.ts";
import { FoundHere } from "./found.ts";

const log = pino({ level: "silent" });
const volume = (vmid: number, more: Partial<FoundVolume> = {}, name = "root"): FoundVolume => ({
  id: { vmid, volume: name },
  ...more,
});

describe("what a host has of a cluster whose objects are gone", () => {
  let host: FakeHost;
  let clock: ManualClock;
  let running: string[];
  /** Storage of the Cluster -> what it lists, or the reason why it does not. */
  let storages: Record<string, FoundVolume[] | string>;
  let listings: number;
  let found: FoundHere;

  beforeEach(() => {
    host = new FakeHost();
    clock = new ManualClock();
    running = [];
    storages = { tank: [] };
    listings = 0;
    found = new FoundHere({
      namespace: "lab",
      host,
      clock,
      log,
      cluster: () => ({ spec: { storages: Object.keys(storages).map((name) => ({ name })) } }) as unknown as Cluster,
      storage: (name) => {
        const listed = storages[name];
        // As for a storage that the Cluster gives to other nodes only.
        if (listed === undefined || listed === "elsewhere") return undefined;
        const list = async () => {
          listings += 1;
          if (typeof listed === "string")
            throw new QuorateError({ class: "environment", reason: listed }, `storage ${name}`);
          return listed;
        };
        return { shared: name === "nfs", list } as unknown as StorageDriver;
      },
      here: () => running,
    });
  });
  afterEach(() => host[Symbol.dispose]());

  it("is nothing on a new host", async () => {
    assert.deepEqual(await found.observe(), { guests: [], disks: [] });
  });

  it("has the disks as soon as the Cluster names their storage", async () => {
    storages = {};
    await found.observe();
    storages = { tank: [volume(100)] };
    assert.equal((await found.observe()).disks.length, 1);
  });

  it("is corosync's configuration, and of its key no more than tells it from others", async () => {
    await host.writeFileAtomic("/etc/corosync/corosync.conf", "totem {\n\tkey: secret\n}\n", { mode: 0o644 });
    await host.writeFileAtomic("/etc/corosync/authkey", "secret key", { mode: 0o400 });
    const { corosyncConf, keyFingerprint } = await found.observe();
    assert.equal(corosyncConf, "totem {\n\tkey: (not shown)\n}\n");
    assert.equal(keyFingerprint, createHash("sha256").update("secret key").digest("hex"));
  });

  it("is an own guest that runs, with the id and the objects it ran for, and its disk", async () => {
    running = ["web"];
    await remember(host, "lab", { guest: "web", vmid: 100, uids: ["u2", "u1"] });
    storages = { tank: [volume(100, { guest: "u2" })] };
    assert.deepEqual(await found.observe(), {
      guests: [{ name: "web", running: true, vmid: 100, uids: ["u2", "u1"] }],
      disks: [{ vmid: 100, volume: "root", storageName: "tank", uid: "u2" }],
    });
  });

  it("is a guest that ran here and does not any more, disk or not", async () => {
    await remember(host, "lab", { guest: "gone", vmid: 101, uids: ["u1"] });
    assert.deepEqual((await found.observe()).guests, [{ name: "gone", running: false, vmid: 101, uids: ["u1"] }]);
  });

  it("is a guest that runs and is not remembered: its id is not made up", async () => {
    running = ["new"];
    assert.deepEqual((await found.observe()).guests, [{ name: "new", running: true }]);
  });

  it("is a copy, told from a disk by its job, and a volume that all nodes see, told as shared", async () => {
    storages = { nfs: [volume(103)], tank: [volume(102, { guest: "u5", replicaOf: "102-0" })] };
    assert.deepEqual((await found.observe()).disks, [
      { vmid: 102, volume: "root", storageName: "tank", uid: "u5", replicaOf: "102-0" },
      { vmid: 103, volume: "root", storageName: "nfs", shared: true },
    ]);
  });

  it("is what is foreign too, as it says: a disk of another object, two guests that claim one id", async () => {
    await remember(host, "lab", { guest: "a", vmid: 100, uids: ["u1"] });
    await remember(host, "lab", { guest: "b", vmid: 100, uids: ["u9"] });
    storages = { tank: [volume(100, { guest: "stranger" }), volume(100, {}, "data")] };
    const { guests, disks } = await found.observe();
    assert.deepEqual(
      guests?.map(({ name, vmid }) => [name, vmid]),
      [
        ["a", 100],
        ["b", 100],
      ],
      "which of them is right is not for one host to say",
    );
    assert.deepEqual(disks, [
      { vmid: 100, volume: "data", storageName: "tank" },
      { vmid: 100, volume: "root", storageName: "tank", uid: "stranger" },
    ]);
  });

  it("is nothing of another namespace, whatever its name begins with", async () => {
    await remember(host, "lab-2", { guest: "web", vmid: 100, uids: ["u1"] });
    await remember(host, "other", { guest: "web", vmid: 100, uids: ["u1"] });
    assert.deepEqual((await found.observe()).guests, []);
  });

  it("of Guests without a node is what their names, uids and numbers lead to, and no more", async () => {
    running = ["web"];
    await remember(host, "lab", { guest: "db", vmid: 101, uids: ["u1"] });
    await remember(host, "lab", { guest: "other", vmid: 102, uids: ["u2"] });
    storages = { tank: [volume(100, { guest: "lost" }), volume(101, { guest: "u1" }), volume(102), volume(103)] };
    const sought = (name: string, uid: string, spec: object = {}) => ({ metadata: { name, uid }, spec }) as Guest;
    const { guestUids, guests, disks } = await found.searchFor([
      sought("db", "new"),
      sought("lost", "lost"),
      sought("wish", "w", { vmid: 103 }),
    ]);
    assert.deepEqual(guestUids, ["new", "lost", "w"]);
    assert.deepEqual(guests, [{ name: "db", running: false, vmid: 101, uids: ["u1"] }]);
    assert.deepEqual(
      disks?.map(({ vmid }) => vmid),
      [100, 101, 103],
    );
  });

  it("is not told at all while a storage does not answer: what it has would be taken for nothing", async () => {
    storages = { tank: [volume(100)], nas: "StorageFailed" };
    await assert.rejects(found.observe(), { reason: "StorageFailed" });
    storages = { tank: [volume(100)], nas: "StorageMissing", far: "elsewhere" };
    assert.equal((await found.observe()).disks?.length, 1, "one that is missing does not hold up the others");
  });

  it("names the local storages that are missing, since they may hold disks", async () => {
    storages = { tank: "StorageMissing", nfs: "StorageMissing", far: "elsewhere" };
    assert.deepEqual((await found.observe()).missingStorages, ["tank"]);
    assert.deepEqual((await found.searchFor([])).missingStorages, ["tank"]);
  });

  it("is searched for on disks every ten seconds, and among processes each time", async () => {
    await found.observe();
    storages = { tank: [volume(100)] };
    running = ["web"];
    const soon = await found.observe();
    assert.deepEqual([soon.guests?.length, soon.disks?.length, listings], [1, 0, 1]);
    clock.freeze(10_000);
    assert.deepEqual([(await found.observe()).disks?.length, listings], [1, 2]);
  });
});
