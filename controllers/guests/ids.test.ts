import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { API_VERSION, type Guest } from "../../crds/index.ts";
import { withDefaults } from "../../crds/testing/validate.ts";
import { fc } from "../../lib/testing/properties.ts";
import { allocateVmids } from "./ids.ts";

/** A guest with a node. @param vmid that it has */
const guest = (name: string, vmid?: number, created = "2026-01-01T00:00:00Z", requested?: number): Guest => ({
  apiVersion: API_VERSION,
  kind: "Guest",
  metadata: { name, creationTimestamp: created },
  ...defaulted<Guest>("Guest", {
    spec: { service: { unit: "x.service" }, ...(requested === undefined ? {} : { vmid: requested }) },
  }),
  status: { nodeName: "n1", ...(vmid === undefined ? {} : { vmid }) },
});
const asks = (name: string, requested: number) => guest(name, undefined, undefined, requested);
const range = { lower: 100, upper: 105 };
const vmids = (...guests: Guest[]) => Object.fromEntries(allocateVmids(guests, range).vmids);

describe("a vmid", () => {
  test("is the lowest free one, in order of age, then of name", () => {
    assert.deepEqual(vmids(guest("b"), guest("a"), guest("old", undefined, "2025-01-01T00:00:00Z")), {
      old: 100,
      a: 101,
      b: 102,
    });
    assert.deepEqual(vmids(guest("x", 100), guest("y", 102), guest("a"), guest("b")), { a: 101, b: 103 });
  });
  test("one outside the range can be chosen by hand", () =>
    assert.deepEqual(vmids(guest("x", 7), guest("a")), { a: 100 }));
  test("is the one that a guest asks for, if no other has it; the older of two that ask for one gets it", () => {
    assert.deepEqual(vmids(guest("a"), asks("b", 100), asks("c", 7)), { a: 101, b: 100, c: 7 });
    assert.deepEqual(vmids(guest("x", 100), asks("b", 100), asks("d", 102), asks("c", 102)), { c: 102 });
  });
  test("is for guests that have a node", () => assert.deepEqual(vmids({ ...guest("a"), status: {} }), {}));
  test("the lower end of the range is given out, the upper is not", () => {
    const five = ["a", "b", "c", "d", "e", "f"].map((name) => guest(name));
    assert.deepEqual(vmids(...five), { a: 100, b: 101, c: 102, d: 103, e: 104 });
  });
  test("is never given twice", async () => {
    const some = fc.array(fc.option(fc.integer({ min: 98, max: 110 }), { nil: undefined }), { maxLength: 12 });
    await fc.assert(
      fc.property(some, (chosen) => {
        const guests = chosen.map((vmid, n) => guest(`g${n}`, vmid));
        const given = [...allocateVmids(guests, range).vmids.values()];
        const taken = new Set(chosen.filter((vmid) => vmid !== undefined));
        assert.equal(new Set(given).size, given.length);
        assert.ok(given.every((vmid) => !taken.has(vmid) && vmid >= 100 && vmid < 105));
      }),
    );
  });
  test("is never given again when its guest is gone, whoever chose it", () => {
    const first = allocateVmids([guest("a"), guest("b"), guest("x", 103), guest("y", 7)], range);
    assert.equal(first.used, "7,100-101,103");
    const second = allocateVmids([guest("c"), guest("d")], range, first.used);
    assert.deepEqual(Object.fromEntries(second.vmids), { c: 102, d: 104 });
    assert.equal(second.used, "7,100-104");
    assert.deepEqual(allocateVmids([guest("e")], range, second.used), { vmids: new Map(), used: "7,100-104" });
  });
  test("is not allocated while the list of used vmids is unreadable", () => {
    for (const used of ["100-", "a", "104-100", "100,,101", " "])
      assert.throws(() => allocateVmids([guest("a")], range, used), { reason: "UsedVmidsUnreadable" }, used);
  });
  test("is never reused in any history of created and deleted guests", async () => {
    const some = fc.array(fc.tuple(fc.integer({ min: 98, max: 110 }), fc.boolean()), { maxLength: 10 });
    await fc.assert(
      fc.property(some, (steps) => {
        const ever = new Set<number>();
        let used = "";
        for (const [vmid, byHand] of steps) {
          const answer = allocateVmids([byHand ? asks("g", vmid) : guest("g")], { lower: 100, upper: 200 }, used);
          used = answer.used;
          for (const given of answer.vmids.values()) assert.ok(byHand || !ever.has(given));
          for (const id of answer.vmids.values()) ever.add(id);
        }
      }),
    );
  });
});

/** The spec as the API server would store it. */
function defaulted<T extends { spec: object }>(kind: string, object: { spec: object }): Pick<T, "spec"> {
  return withDefaults(kind, object) as Pick<T, "spec">;
}
