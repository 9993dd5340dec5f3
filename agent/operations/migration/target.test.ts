import assert from "node:assert/strict";
import { test } from "node:test";
import { GuestRecords, GuestWatch, readGuestRecords } from "../../guests/drivers/index.ts";
import { IDLE_COLLABORATORS } from "../../guests/drivers/testing/idle-collaborators.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { clusterRecords } from "./cluster-records.ts";
import { Target } from "./target.ts";

const guestWith = (...volumes) => ({ metadata: { name: "web", uid: "u" }, spec: {}, status: { vmid: 100, volumes } });

function prepare(guestRecords, guest) {
  const nothing = async () => {};
  const records = clusterRecords(
    {},
    { guests: new GuestWatch({}, { ...IDLE_COLLABORATORS, guestRecords }), announce: nothing },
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
  const guestRecords = new GuestRecords(host, "lab");
  const detached = { name: "old", lastNodeName: "n3" };
  await guestRecords.keep(guestWith({ name: "data", lastNodeName: "n1" }, detached));
  const guest = guestWith({ name: "data" });
  await prepare(guestRecords, guest);
  const { status } = await new GuestRecords(host, "lab").complete(guest, true);
  assert.deepEqual(status.volumes, [{ name: "data" }, detached]);
});

test("a target does not remember a guest that has not run there", async () => {
  using host = new FakeHost();
  await prepare(new GuestRecords(host, "lab"), guestWith({ name: "data" }));
  assert.deepEqual(await readGuestRecords(host, "lab"), []);
});
