/** Counts the work that one change causes among many guests. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { dataLocator } from "./ha/located-data.ts";
import { changedGuests } from "./replication/changed-guests.ts";
import { inventoryWithoutProgress } from "./runtime/index.ts";

const { freeze } = Object;
const volumes = [{ name: "root", storageName: "tank", size: "1Gi", replicate: true }];
const guest = (id: number, vmid = id) =>
  freeze({
    metadata: { name: `vm${id}` },
    spec: { volumes },
    status: { vmid, nodeName: "n1", lastNodeName: "n1", volumes },
  });
const job = (id: number) => freeze({ metadata: { name: `job${id}` }, spec: { guestName: `vm${id}` } });
const copy = (vmid: number, sequence = 1, volume = "root") => ({
  vmid,
  volume,
  storageName: "tank",
  role: "Copy",
  run: 1,
  sequence,
  snapshotName: `s${sequence}`,
});
const inventory = (disks, state = "Available") =>
  freeze({ metadata: { name: "n2" }, status: { disks, storages: [{ name: "tank", state }] } });

describe("among 1,000 guests", () => {
  const ids = Array.from({ length: 1000 }, (_, i) => 100 + i);
  const [guests, jobs] = [ids.map((id) => guest(id)), ids.map(job)];

  it("the replication controller plans only the guests that a change affects", () => {
    const last = { guests, jobs, common: [1], unsettled: new Set() };
    const planned = (change, before = last) => changedGuests(before, { ...last, ...change });
    assert.deepEqual(planned({}), new Set());
    assert.deepEqual(planned({ guests: guests.with(5, guest(105)) }), new Set(["vm105"]));
    assert.deepEqual(planned({ jobs: jobs.slice(1) }), new Set(["vm100"]));
    assert.deepEqual(planned({ guests: [...guests, guest(2000, 107)] }), new Set(["vm2000", "vm107"]));
    assert.deepEqual(planned({}, { ...last, unsettled: new Set(["vm109"]) }), new Set(["vm109"]));
    assert.equal(planned({ common: [2] }), undefined);
  });

  it("the CRM locates only the data that have changed", () => {
    const cluster = { spec: freeze({ storages: [{ name: "tank", type: "ZFS" }] }) };
    let known = new Set();
    const computed = (all, report) => {
      const locate = dataLocator({ cluster, inventories: [report], nodes: ["n1", "n2"], wallMs: 0 });
      const before = known;
      known = new Set(all.map((each) => locate(each)));
      return known.difference(before).size;
    };
    const disks = () => ids.map((id) => copy(id));
    const edited = guests.with(5, guest(105));
    assert.equal(computed(guests, inventory(disks())), 1000);
    assert.equal(computed(guests, inventory(disks())), 0);
    assert.equal(computed(edited, inventory(disks())), 1);
    assert.equal(computed(edited, inventory(disks().with(7, copy(107, 2)))), 1);
    assert.equal(computed(edited, inventory(disks(), "Full")), 1000);
  });
});

it("a newer copy wakes no controller, but a partial copy or a failed storage does", () => {
  const of = (root, data, state?) =>
    inventoryWithoutProgress(inventory([copy(100, root), copy(100, data, "data")], state));
  assert.equal(of(2, 2), of(1, 1));
  assert.notEqual(of(2, 1), of(1, 1));
  assert.notEqual(of(1, 1, "Full"), of(1, 1));
});
