import assert from "node:assert/strict";
import { test } from "node:test";
import { startHold } from "../../crds/index.ts";
import { planRestore } from "./restores.ts";

function planned(guestName: string, { source, annotations, guestMirrors = [], resources = [] } = {}) {
  const spec = { machine: { driver: "Libvirt" }, source };
  const definition = JSON.stringify({ metadata: { name: "web1", annotations }, spec });
  const world = {
    namespace: "lab",
    guests: [],
    inventories: [],
    clusters: [],
    alive: ["n1"],
    wallMs: 0,
    guestMirrors,
    resources,
    backupStores: [{ metadata: { name: "vault" }, spec: {} }],
    backups: [{ metadata: { name: "b" }, spec: { storeName: "vault", guestName: "web1" }, status: { id: "0123abcd" } }],
  };
  const restore = { metadata: { uid: "u" }, spec: { backupName: "b" }, status: { guestName, definition } };
  return planRestore(world, restore)[0];
}

const restored = (...args) => planned(...args).write.object;

const sourceOfRestored = (guestName: string, source?: object) => restored(guestName, { source }).spec.source.backup;

test("a guest that is restored under another name knows its original, also after its own restore", () => {
  const backup = { storeName: "vault", id: "0123abcd" };
  assert.deepEqual(sourceOfRestored("web2"), { ...backup, guestName: "web1" });
  assert.deepEqual(sourceOfRestored("web1"), backup);
  assert.deepEqual(sourceOfRestored("web1", { backup: { guestName: "web0" } }), { ...backup, guestName: "web0" });
});

test("a mirrored guest that is restored under its name is held, because it may run at the peer", () => {
  const annotations = { "quorate.dev/mirror": "id" };
  const holdOf = (guest, record) =>
    (guest.metadata.annotations["quorate.dev/mirror"] && startHold(guest, record, undefined, []))?.reason;
  const withRecord = (status) => {
    const record = { metadata: { name: "web1" }, spec: { id: "id" }, status };
    return holdOf(restored("web1", { guestMirrors: [record] }), record);
  };
  assert.equal(holdOf(restored("web1", { annotations })), "MirrorMissing");
  assert.equal(withRecord(undefined), "WaitsForPeer", "the record is from an export");
  assert.equal(withRecord({ role: "Standby", phase: "Following" }), "MirrorMissing", "it is not the standby's copy");
  assert.equal(holdOf(restored("web2", { annotations })), undefined);
  assert.equal(holdOf(restored("web1")), undefined);
});

test("a Restore fails if its Guest finds or adopts the disks of an earlier one", () => {
  const phaseWith = (status, adopt) => {
    const annotations = { "quorate.dev/restore": "u", "quorate.dev/adopt": adopt };
    const guests = [{ metadata: { name: "web1", uid: "g", annotations }, spec: {}, status }];
    const world = { namespace: "lab", guests, backups: [], wallMs: 0, isLost: () => false };
    const restore = {
      metadata: { uid: "u" },
      spec: { backupName: "b" },
      status: { guestName: "web1", definition: "{}" },
    };
    return JSON.stringify(planRestore(world, restore)).match(/"phase":"(\w+)"/)[1];
  };
  const waiting = (reason) => ({ conditions: [{ type: "Ready", status: "False", reason, message: "" }] });
  assert.equal(phaseWith(waiting("NotAdopted")), "Failed");
  assert.equal(phaseWith(waiting("PlaceUnclear"), "g@n2"), "Failed");
  assert.equal(phaseWith({ nodeName: "n1", adoptedFrom: ["earlier"] }), "Failed");
  assert.equal(phaseWith(waiting("PlaceUnclear")), "Running", "its disks may be lost");
  assert.equal(phaseWith(waiting("NotAdopted"), "new/g"), "Running");
});

test("a Restore fails if an HAResource would start its guest", () => {
  const beside = (state) => planned("web1", { resources: [{ metadata: { name: "web1" }, spec: { state } }] });
  assert.match(JSON.stringify(beside("Started")), /"Failed".*kubectl delete haresource web1 -n lab/);
  assert.equal(beside("Stopped").write.object.metadata.name, "web1");
});
