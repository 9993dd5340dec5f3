import assert from "node:assert/strict";
import { test } from "node:test";
import { findSnapshot, nameForNew } from "./names.ts";

const having = (guests) => {
  const items = Object.entries(guests).map(([name, guestName]) => ({ metadata: { name }, spec: { guestName } }));
  return { namespace: "lab", client: { list: async () => ({ items }) } };
};

test("a name is qualified only when another guest uses it, and each guest has it once", async () => {
  assert.equal(await nameForNew(having({}), "web1", "a"), "a");
  for (const place of [having({ a: "web1" }), having({ "web1.a": "web1" })]) {
    assert.equal(await nameForNew(place, "web2", "a"), "web2.a");
    for (const name of ["a", "web1.a"]) await assert.rejects(nameForNew(place, "web1", name), { reason: "NameTaken" });
  }
});

test("GUEST.NAME finds either form, and a plain name never finds another guest's snapshot", async () => {
  const both = having({ a: "web1", "web2.a": "web2", b: "web1" });
  for (const [given, object] of Object.entries({ "web1.a": "a", "web2.a": "web2.a", b: "b" }))
    assert.equal((await findSnapshot(both, given)).metadata.name, object);
  await assert.rejects(findSnapshot(both, "a"), { reason: "Usage", message: /web1\.a or web2\.a$/ });
  await assert.rejects(findSnapshot(both, "web2.b"), { reason: "GuestSnapshotNotFound" });
  await assert.rejects(findSnapshot(having({ "web2.a": "web2" }), "a"), { reason: "Usage" });
});

test("GUEST NAME finds only a snapshot of that guest", async () => {
  const place = having({ a: "web1", "web2.a": "web2", "web1.b": "web2" });
  assert.equal((await findSnapshot(place, "web1", "a")).metadata.name, "a");
  for (const name of ["a", "web2.a"]) assert.equal((await findSnapshot(place, "web2", name)).metadata.name, "web2.a");
  await assert.rejects(findSnapshot(place, "web1", "b"), { reason: "GuestSnapshotNotFound" });
  await assert.rejects(findSnapshot(place, "web1", "a", "b"), { reason: "Usage" });
});
