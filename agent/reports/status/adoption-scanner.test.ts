import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { afterEach, beforeEach, describe, it } from "node:test";
import { pino } from "pino";
import type { Cluster, Guest } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { writeGuestRecord } from "../../guests/drivers/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import type { FoundVolume, StorageDriver } from "../../storage/drivers/index.ts";
import { AdoptionScanner } from "./adoption-scanner.ts";

const log = pino({ level: "silent" });
const volume = (vmid: number, more: Partial<FoundVolume> = {}, name = "root"): FoundVolume => ({
  id: { vmid, volume: name },
  ...more,
});

describe("a host's report on a cluster whose objects are gone", () => {
  let host: FakeHost;
  let clock: ManualClock;
  let running: string[];
  /** Storage of the Cluster -> what it lists, or the reason why it does not. */
  let storages: Record<string, FoundVolume[] | string>;
  let listings: number;
  let found: AdoptionScanner;

  beforeEach(() => {
    host = new FakeHost();
    clock = new ManualClock();
    running = [];
    storages = { tank: [] };
    listings = 0;
    found = new AdoptionScanner(
      { namespace: "lab", host, clock, log },
      {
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
      },
    );
  });
  afterEach(() => host[Symbol.dispose]());

  it("is empty on a new host", async () => {
    assert.deepEqual(await found.observe(), { guests: [], disks: [] });
  });

  it("has the disks as soon as the Cluster names their storage", async () => {
    storages = {};
    await found.observe();
    storages = { tank: [volume(100)] };
    assert.equal((await found.observe()).disks.length, 1);
  });

  it("has corosync's configuration, and only a fingerprint of its key", async () => {
    await host.writeFileAtomic("/etc/corosync/corosync.conf", "totem {\n\tkey: secret\n}\n", { mode: 0o644 });
    await host.writeFileAtomic("/etc/corosync/authkey", "secret key", { mode: 0o400 });
    const { corosyncConf, keyFingerprint } = await found.observe();
    assert.equal(corosyncConf, "totem {\n\tkey: (not shown)\n}\n");
    assert.equal(keyFingerprint, createHash("sha256").update("secret key").digest("hex"));
  });

  it("has a running guest with its id, its former objects and its disk", async () => {
    running = ["web"];
    await writeGuestRecord(host, "lab", { guest: "web", vmid: 100, uids: ["u2", "u1"] });
    storages = { tank: [volume(100, { guest: "u2" })] };
    assert.deepEqual(await found.observe(), {
      guests: [{ name: "web", running: true, vmid: 100, uids: ["u2", "u1"] }],
      disks: [{ vmid: 100, volume: "root", storageName: "tank", uid: "u2" }],
    });
  });

  it("has a guest that ran here earlier, with or without a disk", async () => {
    await writeGuestRecord(host, "lab", { guest: "gone", vmid: 101, uids: ["u1"] });
    assert.deepEqual((await found.observe()).guests, [{ name: "gone", running: false, vmid: 101, uids: ["u1"] }]);
  });

  it("has a running guest without a record, and invents no id for it", async () => {
    running = ["new"];
    assert.deepEqual((await found.observe()).guests, [{ name: "new", running: true }]);
  });

  it("identifies a copy by its job, and marks shared volumes", async () => {
    storages = { nfs: [volume(103)], tank: [volume(102, { guest: "u5", replicaOf: "102-0" })] };
    assert.deepEqual((await found.observe()).disks, [
      { vmid: 102, volume: "root", storageName: "tank", uid: "u5", replicaOf: "102-0" },
      { vmid: 103, volume: "root", storageName: "nfs", shared: true },
    ]);
  });

  it("includes a disk of another object, and two guests that claim one id", async () => {
    await writeGuestRecord(host, "lab", { guest: "a", vmid: 100, uids: ["u1"] });
    await writeGuestRecord(host, "lab", { guest: "b", vmid: 100, uids: ["u9"] });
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

  it("excludes other namespaces, even with the same prefix", async () => {
    await writeGuestRecord(host, "lab-2", { guest: "web", vmid: 100, uids: ["u1"] });
    await writeGuestRecord(host, "other", { guest: "web", vmid: 100, uids: ["u1"] });
    assert.deepEqual((await found.observe()).guests, []);
  });

  it("for unbound Guests has only what matches their names, uids and vmids", async () => {
    running = ["web"];
    await writeGuestRecord(host, "lab", { guest: "db", vmid: 101, uids: ["u1"] });
    await writeGuestRecord(host, "lab", { guest: "other", vmid: 102, uids: ["u2"] });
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

  it("is withheld while a storage does not answer, which would appear empty", async () => {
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

  it("scans disks every ten seconds, and processes each time", async () => {
    await found.observe();
    storages = { tank: [volume(100)] };
    running = ["web"];
    const soon = await found.observe();
    assert.deepEqual([soon.guests?.length, soon.disks?.length, listings], [1, 0, 1]);
    clock.freeze(10_000);
    assert.deepEqual([(await found.observe()).disks?.length, listings], [1, 2]);
  });
});
