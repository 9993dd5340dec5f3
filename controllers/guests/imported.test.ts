import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { dataByNode } from "../../crds/index.ts";
import { adoptGuest } from "./adopt-guest.ts";
import { importObstacle } from "./imported.ts";
import { whereaboutsOf } from "./whereabouts.ts";

const volume = { name: "disk-0", storageName: "tank", size: "1Gi", replicate: true };
const guestWith = (spec = {}, consent = "", status = undefined) => ({
  metadata: { name: "web", namespace: "lab", uid: "u", annotations: { "quorate.dev/adopt": consent } },
  spec: { vmid: 100, initialNodeName: "n1", source: { importedFrom: "Proxmox VE" }, volumes: [volume], ...spec },
  status,
});
const disk = (more = {}) => ({
  vmid: 100,
  volume: "disk-0",
  storageName: "tank",
  snapshotTime: "2026-01-01T10:00:00Z",
  ...more,
});
const says = (guest, disks) => {
  const nodes = Object.entries(disks).map(([name, one]) => ({
    metadata: { name },
    status: { sought: { disks: [one] } },
  }));
  const obstacle = importObstacle(guest, nodes);
  return obstacle === undefined ? "placed" : `${obstacle.reason}: ${obstacle.message}`;
};

describe("an imported machine", () => {
  const replicated = { n1: disk({ modified: true }), n2: disk(), n3: disk({ snapshotTime: "2026-01-01T09:45:00Z" }) };

  it("gets a node only with the consent for this very object", () => {
    for (const consent of ["", "other", "new/u"])
      assert.match(
        says(guestWith({}, consent), replicated),
        /^NotAdopted: it may still run under Proxmox VE.*adopt web -n lab.*vm-100-disk-0 .* on n1/,
      );
    assert.match(says(guestWith({ volumes: [{ ...volume, image: "file" }] }), {}), /^NotAdopted/);
    assert.equal(says(guestWith({}, "u"), replicated), "placed");
  });

  it("is not placed without its disks, or on a replica, whoever consents", () => {
    const guest = guestWith({}, "u");
    assert.match(
      says(guest, { n1: disk({ storageName: "other" }), n2: disk() }),
      /^PlaceUnclear: n1 has no vm-100-disk-0/,
    );
    assert.match(says(guestWith({ vmid: undefined }, "u"), replicated), /^PlaceUnclear: .*spec.vmid/);
    for (const newer of [{ modified: true }, { snapshotTime: "2026-01-01T10:05:00Z" }])
      assert.match(says(guest, { n1: disk(), n2: disk(newer) }), /^PlaceUnclear: vm-100-disk-0 on n2 may be newer/);
  });

  it("is not taken for a guest that has lost its status, until a disk names a Guest", () => {
    const on = (node, what) => ({ node, what });
    assert.equal(adoptGuest(guestWith(), [], [on("n1", disk())]), undefined);
    const ranHere = [on("n1", { name: "web", vmid: 100, uids: ["old"], running: false })];
    assert.equal(adoptGuest(guestWith(), ranHere, [on("n1", disk())]), undefined, "it was given back");
    assert.deepEqual(adoptGuest(guestWith(), ranHere, [on("n1", disk({ uid: "old" })), on("n2", disk())]), {
      guest: "web",
      node: "n1",
      vmid: 100,
      uids: ["old"],
    });
  });

  it("reports the hosts that could not be checked", () =>
    assert.match(
      says(guestWith(), replicated),
      /last snapshot 2026-01-01T10:00:00Z, written since.* n1, n2, n3 could not be asked/,
    ));

  it("does not continue from half an import, and without importedFrom needs consent too", () => {
    const found = [disk(), disk({ volume: "sata0", uid: "old" })].map((what) => ({ node: "n1", what }));
    assert.match(
      adoptGuest(guestWith(), [], found),
      /vm-100-sata0 from an earlier import, which did not adopt vm-100-disk-0/,
    );
    const nodes = [{ metadata: { name: "n1" }, status: { sought: { guestUids: ["u"], disks: [disk()] } } }];
    const of = (consent) =>
      whereaboutsOf(guestWith({ source: undefined }, consent), {
        nodes,
        alive: new Set(),
        resources: [],
        jobs: [],
        leases: [],
      });
    assert.deepEqual([of("").is, of("u").is, of("new/u").is], ["NotAdopted", "Known", "New"]);
  });

  it("can run on no other node before it has adopted its disks", () => {
    const sources = { cluster: { spec: { storages: [{ name: "tank" }] } }, inventories: [], jobs: [], wallMs: 0 };
    const data = dataByNode(guestWith({}, "u", { nodeName: "n1", vmid: 100 }), ["n1", "n2"], sources);
    assert.deepEqual(
      [...data.values()].map(({ is }) => is),
      ["Newest", "NoStorage"],
    );
  });
});
