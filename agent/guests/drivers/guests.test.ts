import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Guest } from "../../../crds/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import type { StorageDriver } from "../../storage/drivers/index.ts";
import { guestDefinition, guestProcess } from "./definition.ts";
import { Guests } from "./guests.ts";
import { FakeDriver } from "./testing/fake-driver.ts";

const guest = (name: string, spec: object, nodeName = "n1"): Guest =>
  ({
    apiVersion: "quorate.dev/v1alpha1",
    kind: "Guest",
    metadata: { name, namespace: "lab" },
    spec: { resources: { cpu: 1, memory: "16Mi" }, ...spec },
    status: { vmid: 100, nodeName },
  }) as unknown as Guest;
const web = guest("web", { service: { unit: "web.service" } });

describe("all guests of a host", () => {
  it("are run by the matching driver, which no other code needs to know", async () => {
    using host = new FakeHost();
    const driver = new FakeDriver();
    const guests = new Guests({ host, storage: () => undefined, drivers: [driver] });
    const definition = guestDefinition(web, "lab");
    await guests.start(definition, { disks: [] });
    assert.deepEqual(await guests.here([web], "lab", "n1"), new Map([["web", { state: "Running" }]]));
    assert.deepEqual(await guests.remaining(), ["lab.web"]);
    assert.deepEqual(await guests.runningUnits("lab", []), ["played-web.service"]);
    assert.equal(guests.canPause(definition), true);
    assert.equal(guests.conflict(web), undefined);
    await guests.upkeep();
    assert.deepEqual(await guests.resumeForgotten(), []);
    await guests.stop(definition, { timeoutSeconds: 0 });
    assert.deepEqual(await guests.here([web], "lab", "n1"), new Map([["web", { state: "Stopped" }]]));
  });

  it("are detected when they run without a Guest, or are bound elsewhere", async () => {
    using host = new FakeHost();
    const driver = new FakeDriver();
    const guests = new Guests({ host, storage: () => undefined, drivers: [driver] });
    driver.started.add("web").add("gone");
    const elsewhere = guest("web", { service: { unit: "web.service" } }, "n2");
    const here = await guests.here([elsewhere], "lab", "n1");
    assert.deepEqual([...here.keys()].sort(), ["gone", "web"]);
    assert.ok([...here.values()].every(({ state }) => state === "Running"));
  });

  it("are killed by namespace and name, without their Guest", async () => {
    using host = new FakeHost();
    const driver = new FakeDriver();
    const guests = new Guests({ host, storage: () => undefined, drivers: [driver] });
    driver.started.add("web").add("gone");
    await guests.kill({ namespace: "other", name: "web" });
    await guests.kill({ namespace: "lab", name: "gone" });
    assert.deepEqual(await guests.remaining(), ["lab.web"]);
  });

  it("that were recreated with another driver are seen and stopped where they run, and not started beside it", async () => {
    using host = new FakeHost();
    const [earlier, own] = [new FakeDriver(), Object.assign(new FakeDriver(), { name: "New" })];
    earlier.started.add("web");
    const guests = new Guests({ host, storage: () => undefined, drivers: [own, earlier] });
    const definition = { ...guestDefinition(web, "lab"), driver: "New" };
    assert.deepEqual(await guests.states([definition]), [{ state: "Running" }]);
    await assert.rejects(guests.start(definition, { disks: [] }), /still runs with its earlier driver/);
    await assert.rejects(guests.quiesce(definition, "Pause"), { reason: "Locked" });
    await guests.stop(definition, { timeoutSeconds: 0 });
    assert.deepEqual([await guests.states([definition]), await guests.remaining()], [[{ state: "Stopped" }], []]);
  });

  it("are not looked up in other drivers once one finds a process", async () => {
    using host = new FakeHost();
    const [first, second] = [new FakeDriver(), new FakeDriver()];
    const seen: string[][] = [];
    first.started.add("web");
    second.findCandidates = async (guests) => {
      seen.push(guests.map(({ metadata }) => metadata.name));
      return { ask: [], withoutObject: [] };
    };
    const guests = new Guests({ host, storage: () => undefined, drivers: [first, second] });
    await guests.here([web, guest("db", { service: { unit: "db.service" } }, "n2")], "lab", "n1");
    assert.deepEqual(seen, [["db"]]);
  });

  it("get disks for their new volumes only, and the image on the one that they boot from", async () => {
    using host = new FakeHost();
    const made: string[] = [];
    const storage = {
      ensureVolume: async ({ volume }: { volume: string }, { image = "empty" }: { image?: string }) =>
        void made.push(`${volume}: ${image}`),
    } as unknown as StorageDriver;
    const guests = new Guests({ host, storage: () => storage });
    const machine = { driver: "QEMU", image: "debian-12" };
    const volume = (name: string, more: object = {}) => ({ name, storageName: "tank", size: "1Gi", ...more });
    const definitionOf = (...volumes: object[]) => guestDefinition(guest("vm", { machine, volumes }), "lab");
    await guests.provision(definitionOf(volume("root"), volume("data")), new Set(["root", "data"]));
    await guests.provision(definitionOf(volume("root"), volume("data")), new Set(["data"]));
    await guests.provision(definitionOf(volume("data"), volume("root", { bootOrder: 9 })), new Set(["root", "data"]));
    const image = "/var/lib/quorate/images/debian-12";
    assert.deepEqual(made, [`root: ${image}`, "data: empty", "data: empty", "data: empty", `root: ${image}`]);
  });

  it("that no driver would run are refused", async () => {
    using host = new FakeHost();
    const guests = new Guests({ host, storage: () => undefined });
    const [told] = await guests.states([{ namespace: "lab", name: "web", driver: "Other", unit: "web.service" }]);
    assert.equal(told?.state, "Unknown");
    assert.equal(guestProcess(guest("box", {}), "lab"), undefined);
    assert.throws(() => guestDefinition(guest("box", {}), "lab"), { reason: "NotSupported" });
    assert.throws(() => guestDefinition(guest("vm", { machine: { driver: "Other" } }), "lab"), {
      reason: "NotSupported",
      message: /Guest "vm": the Other driver cannot be run/,
    });
  });
});
