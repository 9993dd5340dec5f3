/**
 * Guests and volumes with a backup as their source, on btrfs and on a shared directory. The test makes the volumes in
 * place of a download.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { DRILL_LABEL, GUESTS, volumesOf } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { btrfsMissing, until } from "../../storage/drivers/testing/index.ts";
import { STORAGES } from "../backups/testing/index.ts";
import { DISK_BYTES, Site } from "../backups/testing/site.ts";
import { GuestSources } from "./sources.ts";
import { VolumeSources } from "./volume-sources.ts";

const names = ["data", "root", "tpm-state", "uefi-vars"];

describe("disks from a backup", { skip: btrfsMissing() }, () => {
  const listeners = new Set<() => void>();
  const end = new AbortController();
  let site: Site;
  let running: Promise<unknown>;
  /** The volumes whose download has begun, and what happens after their disk is created. */
  const downloads: string[] = [];
  let afterDisk = async (_signal: AbortSignal) => {};
  let betweenDisks = async () => {};
  let newest = "0123abcd";
  /** The backup from which each attempt filled the disks. */
  const used: string[] = [];
  const processes = new Set<string>();
  const notify = () => {
    for (const listener of listeners) listener();
  };
  const disks = async (storage: string, vmid: number) =>
    (await site.parts.storages.of(storage).list()).flatMap(({ id }) => (id.vmid === vmid ? id.volume : [])).sort();
  const untilNoRecord = (uid: string) =>
    until("its record to go", async () => !(await site.sh("ls /var/lib/quorate/sources")).includes(uid));
  const untilFilled = (name: string) => until("its disks", () => site.get(GUESTS, name).status.volumes !== undefined);

  async function add(name: string, vmid: number, storageName: string, labels = {}, beforeBinding = async (_uid) => {}) {
    const spec = {
      resources: { cpu: 1, memory: "96Mi" },
      machine: { driver: "QEMU", firmware: "UEFI", tpm: "Enabled" },
      volumes: ["root", "data"].map((name) => ({ name, storageName, size: "4Mi" })),
      source: { backup: { storeName: "vault", guestName: "web" } },
    };
    const { metadata } = await site.create(GUESTS, name, { metadata: { labels }, spec });
    await beforeBinding(metadata.uid);
    await site.setStatus(GUESTS, name, { nodeName: "n1", vmid });
    notify();
    return metadata;
  }

  before(async () => {
    site = await Site.start({});
    const subscribe = (listener: () => void) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    };
    const ofVolumes = new VolumeSources({
      ...site.parts,
      caches: { ...site.parts.caches, subscribe },
      volumeFromBackup: async ({ guest, ref, signal }) => {
        downloads.push(`${guest.metadata.name}/${ref.volume}`);
        await site.parts.storages
          .of(ref.storage)
          .ensureVolume(ref, { sizeBytes: DISK_BYTES, guest: guest.metadata.uid });
        await afterDisk(signal);
      },
    }).run(end.signal);
    const ofGuests = new GuestSources({
      ...site.parts,
      caches: { ...site.parts.caches, subscribe },
      guests: {
        listed: () => new Map([...processes].map((name) => [name, ""])),
        holds: ({ metadata, status }) => site.setStatus(GUESTS, metadata.name, status),
      },
      drivers: { ...site.parts.drivers, kill: async ({ name }) => void processes.delete(name) },
      fromBackup: async ({ metadata, spec, status }, _signal, choice) => {
        used.push(spec.source.backup.id ?? choice.id ?? newest);
        await choice.record(used.at(-1));
        const storage = site.parts.storages.of(spec.volumes[0].storageName);
        for (const volume of names) {
          await storage.ensureVolume({ vmid: status.vmid, volume }, { sizeBytes: DISK_BYTES, guest: metadata.uid });
          await betweenDisks();
        }
        return { dataTime: "2026-01-01T02:00:00Z", filled: names };
      },
    }).run(end.signal);
    running = Promise.all([ofVolumes, ofGuests]);
  });
  after(async () => {
    end.abort();
    await running;
    await site[Symbol.asyncDispose]();
  });

  for (const [vmid, storage] of [
    [201, "tank"],
    [202, "nas"],
  ] as const)
    it(`are removed with the clone of a drill, on ${storage}`, async () => {
      const metadata = await add("drill-1", vmid, storage, { [DRILL_LABEL]: "drill" });
      await untilFilled("drill-1");
      assert.deepEqual(await disks(storage, vmid), names);
      await site.client.delete(GUESTS, metadata);
      notify();
      await untilNoRecord(metadata.uid);
      assert.deepEqual(await disks(storage, vmid), []);
    });

  it("are removed with a running drill clone whose Guest is deleted, while other guests keep running", async () => {
    const guests = [await add("kept", 212, "nas"), await add("drill-2", 213, "nas", { [DRILL_LABEL]: "drill" })];
    for (const metadata of guests) {
      await untilFilled(metadata.name);
      processes.add(metadata.name);
      await site.client.delete(GUESTS, metadata);
      notify();
      await untilNoRecord(metadata.uid);
    }
    assert.deepEqual([[...processes], await disks("nas", 212), await disks("nas", 213)], [["kept"], names, []]);
  });

  it("are all made again after a failure between two of them", async () => {
    betweenDisks = async () => {
      betweenDisks = async () => {};
      throw new QuorateError("NoSpace", "the storage is full");
    };
    await add("db", 203, "nas");
    await untilFilled("db");
    assert.deepEqual(await disks("nas", 203), names);
  });

  it("are completed on a shared storage after the loss of the node that began them", async () => {
    const nas = site.parts.storages.of("nas");
    await add("moved", 210, "nas", {}, async (guest) => {
      await site.patch(GUESTS, "moved", { spec: { source: { backup: { id: "0123abcd" } } } });
      await nas.ensureVolume({ vmid: 210, volume: "root" }, { sizeBytes: DISK_BYTES, guest });
    });
    await untilFilled("moved");
    assert.deepEqual(await disks("nas", 210), names);
  });

  it("are completed from the backup that they were begun with, although a newer one exists", async () => {
    const hasLeft = Promise.withResolvers();
    betweenDisks = async () => {
      betweenDisks = async () => {};
      hasLeft.resolve(await site.setStatus(GUESTS, "latest", { nodeName: "n2" }));
      throw new QuorateError("NoSpace", "the storage is full");
    };
    const { uid } = await add("latest", 211, "nas");
    await hasLeft.promise;
    notify();
    // Without its record, this node knows as little as another one.
    await untilNoRecord(uid);
    newest = "4567cdef";
    await site.setStatus(GUESTS, "latest", { nodeName: "n1" });
    notify();
    const status = () => site.get(GUESTS, "latest").status;
    await until("its result", () => status().volumes !== undefined || status().source.reason === "NameTaken");
    assert.deepEqual([await disks("nas", 211), used.at(-1)], [names, "0123abcd"]);
  });

  const others = {
    "runs elsewhere": (name) => site.setStatus(GUESTS, name, { nodeName: "n2", volumes: [{ name: "data" }] }),
    "is deleted": (name) => site.client.delete(GUESTS, { namespace: "lab", name }),
  };
  for (const [i, [what, happen]] of Object.entries(others).entries())
    it(`stay on a shared storage if the guest ${what} when this node resumes`, async () => {
      const hasHappened = Promise.withResolvers();
      betweenDisks = async () => {
        hasHappened.resolve(await happen(`app${i}`));
        throw new QuorateError("NoSpace", "the storage is full");
      };
      const { uid } = await add(`app${i}`, 204 + i, "nas");
      await hasHappened.promise;
      await untilNoRecord(uid);
      assert.deepEqual(await disks("nas", 204 + i), ["data"]);
    });

  describe("for a volume of an existing guest", () => {
    const root = { name: "root", storageName: "tank", size: "4Mi" };
    const source = { backup: { storeName: "vault", id: "0123abcd" }, volumeName: "root" };
    const fillOf = (name: string) => site.get(GUESTS, name).status.volumeSources?.[0];
    const untilState = (name: string, state: string) => until(state, () => fillOf(name)?.state === state);
    const untilForgotten = (uid: string) =>
      until("its record to go", async () => !(await site.sh("ls /var/lib/quorate/volume-sources")).includes(uid));
    const attached = [root, { name: "old" }];
    const change = (name: string, status: object) => site.setStatus(GUESTS, name, status).then(notify);

    async function attach(name: string, vmid: number, storageName = "tank", prepare = async (_uid) => {}, status = {}) {
      const volumes = [root, { ...root, name: "old", storageName, source }];
      const spec = { resources: { cpu: 1, memory: "96Mi" }, machine: { driver: "QEMU" }, volumes };
      const { uid } = (await site.create(GUESTS, name, { spec })).metadata;
      await prepare(uid);
      await change(name, { nodeName: "n1", vmid, volumes: [root], ...status });
      return uid;
    }

    it("are created once, and never again after the guest has had them", async () => {
      const uid = await attach("once", 300);
      await untilState("once", "Filled");
      await change("once", { volumes: attached });
      await untilForgotten(uid);
      assert.deepEqual(await disks("tank", 300), ["old"]);
      // As on the node of a failover that has no copy.
      await site.parts.storages.of("tank").destroy({ vmid: 300, volume: "old" });
      await change("once", { volumeSources: [{ name: "old", state: "Filling", nodeName: "n2" }] });
      await until("the report", () => fillOf("once").reason === "NotFilled");
      assert.deepEqual([await disks("tank", 300), downloads], [[], ["once/old"]]);
    });

    it("are created again, or taken from the copy, if the guest has moved before its hot-plug", async () => {
      const status = {
        lastNodeName: "n1",
        volumes: [root, { name: "old", unused: true }],
        volumeSources: [{ name: "old", state: "Filled", nodeName: "n2" }],
      };
      const [tank, copy] = [site.parts.storages.of("tank"), { vmid: 307, volume: "old" }];
      await attach("uncopied", 306, "tank", undefined, status);
      const receive = async (guest: string) => {
        await tank.ensureVolume(copy, { sizeBytes: DISK_BYTES, guest });
        await tank.replication.snapshot([copy], "quorate-307-1-20260101T000000Z", "307-1");
        const record = `${STORAGES.Btrfs.path}/vm-307-old/volume.json`;
        await site.sh(`sed -i 's/^{/{"replicaOf":"307-1",/' ${record}`);
        assert.equal((await tank.inspect([copy]))[0].replicaOf, "307-1");
      };
      await attach("copied", 307, "tank", receive, status);
      for (const name of ["uncopied", "copied"])
        await until(name, () => fillOf(name).state === "Filled" && fillOf(name).nodeName === "n1");
      assert.deepEqual([await disks("tank", 306), downloads.includes("copied/old")], [["old"], false]);
      assert.equal((await tank.inspect([copy]))[0].replicaOf, undefined);
    });

    it("never replace a disk that a restored status does not know", async () => {
      await attach("used", 301, "tank", (guest) =>
        site.parts.storages.of("tank").ensureVolume({ vmid: 301, volume: "old" }, { sizeBytes: DISK_BYTES, guest }),
      );
      await untilState("used", "Failed");
      assert.deepEqual(
        [site.condition("VolumesFilled", GUESTS, "used"), await disks("tank", 301)],
        ["False/NameTaken", ["old"]],
      );
    });

    it("are removed after a failure, which leaves the guest its other volumes and is retried", async () => {
      afterDisk = () => Promise.reject(new QuorateError("NoSpace", "the storage is full"));
      await attach("full", 302);
      await untilState("full", "Failed");
      assert.deepEqual(volumesOf(site.get(GUESTS, "full")), [root]);
      await until("its disk to go", async () => (await disks("tank", 302)).length === 0);
      afterDisk = async () => {};
      await untilState("full", "Filled");
    });

    it("do not delay a start, and are created again after it", async () => {
      const hasBegun = Promise.withResolvers();
      const hasStarted = Promise.withResolvers();
      afterDisk = async (signal) => {
        afterDisk = async () => {};
        hasBegun.resolve();
        await hasStarted.promise;
        signal.throwIfAborted();
      };
      await attach("starting", 303);
      await hasBegun.promise;
      (await site.parts.locks.acquire("starting", { operation: "Start" })).release();
      hasStarted.resolve();
      await untilState("starting", "Filled");
      assert.equal(downloads.filter((name) => name === "starting/old").length, 2);
    });

    for (const [vmid, storage, left] of [
      [304, "tank", []],
      [305, "nas", ["old"]],
    ] as const)
      it(`that the guest has left behind on ${storage} ${left.length > 0 ? "stay" : "make way for the copy"}`, async () => {
        const uid = await attach(`left-${storage}`, vmid, storage);
        await untilState(`left-${storage}`, "Filled");
        const volumeSources = [{ name: "old", state: "Filled", nodeName: "n2" }];
        await change(`left-${storage}`, { nodeName: "n2", volumeSources, volumes: attached });
        await untilForgotten(uid);
        assert.deepEqual(await disks(storage, vmid), left);
      });
  });
});
