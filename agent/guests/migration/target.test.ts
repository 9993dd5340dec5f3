import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { GuestRecords, GuestWatch, readGuestRecords } from "../drivers/index.ts";
import { IDLE_COLLABORATORS } from "../drivers/testing/idle-collaborators.ts";
import { clusterRecords } from "./cluster-records.ts";
import { Target } from "./target.ts";

const guestWith = (...volumes) => ({ metadata: { name: "web", uid: "u" }, spec: {}, status: { vmid: 100, volumes } });

function prepare(memory, guest) {
  const nothing = async () => {};
  const records = clusterRecords(
    {},
    { guests: new GuestWatch({}, { ...IDLE_COLLABORATORS, memory }), announce: nothing },
  );
  const target = new Target({
    marks: { get: () => undefined, set: nothing, stuck: new WeakSet() },
    mechanics: { addressesOf: () => [], receive: nothing },
    records: { ...records, admit: async () => guest, refresh: nothing },
  });
  return target.answer({ op: "prepare", move: { guest: "web", source: "n1", target: "n2" } });
}

test("a guest that arrives live does not get the volume records of its earlier run on the target", async () => {
  using host = new FakeHost();
  const memory = new GuestRecords(host, "lab");
  const detached = { name: "old", lastNodeName: "n3" };
  await memory.keep(guestWith({ name: "data", lastNodeName: "n1" }, detached));
  const guest = guestWith({ name: "data" });
  await prepare(memory, guest);
  const { status } = await new GuestRecords(host, "lab").complete(guest, true);
  assert.deepEqual(status.volumes, [{ name: "data" }, detached]);
});

test("a target does not remember a guest that has not run there", async () => {
  using host = new FakeHost();
  await prepare(new GuestRecords(host, "lab"), guestWith({ name: "data" }));
  assert.deepEqual(await readGuestRecords(host, "lab"), []);
});
