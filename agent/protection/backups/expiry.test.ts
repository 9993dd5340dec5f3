import assert from "node:assert/strict";
import { test } from "node:test";
import { stableUid } from "../../../crds/index.ts";
import { isForeign } from "./catalog.ts";
import { expirable, expired } from "./expiry.ts";

const DAY_MS = 86_400_000;
const NOW = 100 * DAY_MS;
const made = (name: string, days: number, more: object = {}) => ({
  id: name,
  name,
  uid: "web",
  policy: "p",
  format: 1,
  isComplete: true,
  timeMs: NOW - days * DAY_MS,
  ...more,
});
const policies = [{ metadata: { name: "p" }, spec: { retention: { last: 1 } } }];
const guests = ["web", "db"].map((name) => ({ metadata: { name, uid: name } }));
const removed = (stored: object[], more: object = {}) =>
  expired({ stored, objects: [], policies, guests, isPaused: false, wallMs: NOW, ...more } as never).map(
    ({ name }) => name,
  );

test("no partial, discarded or future-dated backup displaces the last good one", () => {
  const others = [made("partial", 1, { isComplete: false }), made("future", -9), made("discarded", 2)];
  const objects = [{ metadata: {}, spec: { state: "Discarded" }, status: { id: "discarded" } }];
  assert.deepEqual(removed([made("old", 60), made("good", 50), ...others], { objects }), ["old", "discarded"]);
});

test("retention skips backups of another guest, policy or release, and all in a damaged store", () => {
  const others = [
    made("db", 9, { uid: "db" }),
    made("hand", 9, { policy: undefined }),
    made("later", 9, { format: 3 }),
  ];
  assert.deepEqual(removed([made("new", 1), ...others]), []);
  assert.deepEqual(removed([made("new", 1), made("old", 2)], { isPaused: true }), []);
});

test("nothing expires under a retention that an etcd restore has marked as new", () => {
  const stored = [made("new", 0.1), made("earlier", 3)];
  assert.deepEqual(removed(stored), ["earlier"]);
  assert.deepEqual(removed(stored, { policies: [{ ...policies[0], status: { observedRetention: "{}" } }] }), []);
});

test("a recreated guest displaces no backup of its predecessor", () => {
  const earlier = [made("real", 9, { uid: "earlier" }), made("older", 10, { uid: "earlier" })];
  assert.deepEqual(removed([...earlier, made("blank", 1), made("blank too", 2)]), ["blank too"]);
});

const here = { metadata: { uid: "here", creationTimestamp: new Date(NOW - 5 * DAY_MS).toISOString() } };
const heir = (name = "web") => ({ metadata: { name, uid: "web" }, status: { adoptedFrom: ["earlier"] } });

test("a guest that has adopted its predecessor's disks continues its backups of this cluster", () => {
  const removedOf = (cluster, name?) =>
    removed([made("old", 9, { guest: "web", uid: "earlier", cluster }), made("new", 1, { guest: "web" })], {
      cluster: here,
      guests: [heir(name)],
    });
  assert.deepEqual(removedOf("here"), ["old"]);
  assert.deepEqual([removedOf("here", "renamed"), removedOf("peer"), removedOf(undefined)], [[], [], []]);
});

test("the backups that the other site of an ended mirror makes are not this cluster's", () => {
  const parts = { namespace: "lab", caches: { cluster: () => here, guest: () => heir() } };
  const isOfOther = (days) =>
    isForeign(parts as never, made("b", days, { namespace: "lab", guest: "web", uid: "earlier", cluster: "other" }));
  assert.deepEqual([isOfOther(1), isOfOther(9)], [true, false]);
});

test("an exported guest that begins with empty disks pushes out no backup of the lost ones", () => {
  const exported = { "quorate.dev/original-uid": "web" };
  const afterBackup = (annotations) => {
    const uid = stableUid({ metadata: { uid: "applied", annotations } });
    return removed([made("real", 9), made("next", 1, { uid })], { guests: [{ metadata: { name: "web", uid } }] });
  };
  assert.deepEqual(afterBackup({ ...exported, "quorate.dev/adopt": "applied" }), ["real"]);
  assert.deepEqual(afterBackup({ ...exported, "quorate.dev/adopt": "new/applied" }), []);
});

test("what restic has repaired neither counts nor is removed", () => {
  const repaired = [
    made("emptied", 1, { isRewritten: true }),
    made("tagged", 20, { isRewritten: true, isComplete: false }),
  ];
  assert.deepEqual(removed([...repaired, made("intact", 30), made("killed", 9, { isComplete: false })]), ["killed"]);
});

test("a cluster inherits the backups of its export, unless the original has made one since", () => {
  const copy = { uid: "copy", creationTimestamp: new Date(NOW - 5 * DAY_MS).toISOString() };
  const names = (stored) => expirable(stored, copy).map(({ name }) => name);
  const stored = [
    made("untagged", 9),
    made("inherited", 7, { instance: "first" }),
    made("own", 3, { instance: "copy" }),
  ];
  assert.deepEqual(names(stored), ["untagged", "inherited", "own"]);
  assert.deepEqual(names([...stored, made("twin's", 2, { instance: "first" })]), ["own"]);
});

test("a shorter retention removes no earlier backup for a day, even before the controller has seen it", () => {
  const stored = [made("new", 2), made("old", 3)];
  const removedWith = (status: object) => removed(stored, { policies: [{ ...policies[0], status }] });
  const since = (days: number) => ({ retentionChangeTime: new Date(NOW - days * DAY_MS).toISOString() });
  assert.deepEqual(removedWith({ observedRetention: '{"retention":{"daily":7}}' }), []);
  assert.deepEqual([removedWith(since(0.9)), removedWith(since(1))], [[], ["old"]]);
});

test("a new policy removes its own backups at once, though their data are older than it", () => {
  const metadata = { name: "p", creationTimestamp: "1970-04-10T22:00:00Z" };
  const stored = [made("new", 0), made("web-p-19700410-230000", 0.5), made("web-p-19700410-120000", 0.6)];
  assert.deepEqual(removed(stored, { policies: [{ ...policies[0], metadata }] }), ["web-p-19700410-230000"]);
});
