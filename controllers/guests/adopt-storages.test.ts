import assert from "node:assert/strict";
import { test } from "node:test";
import { adoptGuest, bindingOf } from "./adopt-guest.ts";

const EXPORTED = { "quorate.dev/exported-uid": "u", "quorate.dev/provisioned": "true" };
const CHOSEN = { "quorate.dev/adopt": "u@n1" };
const disk = (storageName, more = {}, node = "n1") => ({
  node,
  what: { vmid: 100, volume: "root", storageName, uid: "u", ...more },
});
const copy = (storageName, sequence, volume = "root") =>
  disk(storageName, { volume, run: 3, sequence, replicaOf: "100-0" });

/** The node, and the storage of `root` if the status has to correct the spec. */
function adopted(storageName, disks, annotations = {}, known = []) {
  const volumes = [
    { name: "root", storageName },
    { name: "data", storageName: "old" },
  ];
  const guest = { metadata: { name: "web", uid: "u", annotations }, spec: { vmid: 100, volumes } };
  const found = adoptGuest(guest, known, disks);
  if (typeof found === "string") return found;
  const { nodeName, volumes: status } = bindingOf(guest, found);
  // A lost disk must not pass for a new volume.
  if (status) assert.deepEqual(status[1], volumes[1]);
  return [nodeName, status?.[0].storageName];
}

test("an export from before a move finds the disk on its new storage", () => {
  assert.deepEqual(adopted("old", [disk("new", { run: 3 })], EXPORTED), ["n1", "new"]);
  assert.deepEqual(adopted("old", [disk("old", { run: 2 }), disk("new", { run: 3 })], EXPORTED), ["n1", "new"]);
});

test("a running guest keeps its disks, although no host has listed them", () => {
  const guest = { metadata: { name: "web", uid: "new" }, spec: { volumes: [{ name: "root", storageName: "old" }] } };
  const known = [{ node: "n1", what: { name: "web", running: true, vmid: 100, uids: ["u"] } }];
  assert.deepEqual(bindingOf(guest, adoptGuest(guest, known, [])).adoptedFrom, ["u"]);
});

test("a guest keeps the uids that its disks had before, but not those of a namesake", () => {
  const guest = { metadata: { name: "web", uid: "new" }, spec: { volumes: [{ name: "root", storageName: "old" }] } };
  const earlier = (uids, onDisk = "u") => {
    const known = [uids, ["other"]].map((uids, i) => ({ node: `n${i + 1}`, what: { name: "web", vmid: 100, uids } }));
    return bindingOf(guest, adoptGuest(guest, known, [disk("old", { run: 3, uid: onDisk })])).adoptedFrom;
  };
  assert.deepEqual(earlier(["u", "first"]), ["u", "first"]);
  assert.deepEqual(earlier(["u", ..."abcdefghijklmnop"]), ["u", ..."abcdefghijklmno"]);
  assert.equal(earlier(["new", "u"], "new"), undefined, "its own disks need no consent");
});

test("a stopped guest gets its volumes from its disks, if its host has no record of their uid", () => {
  const disks = ["root", "data"].map((volume) => disk("old", { volume, run: 3 }));
  const record = (uid) => [{ node: "n1", what: { name: "web", vmid: 100, uids: [uid] } }];
  for (const known of [[], record("earlier")]) assert.deepEqual(adopted("old", disks, EXPORTED, known), ["n1", "old"]);
  assert.deepEqual(adopted("old", disks, EXPORTED, record("u")), ["n1", undefined]);
});

test("a disk that the spec lacks does not become a new volume", () => {
  const spec = { vmid: 100, volumes: [{ name: "root", storageName: "old" }] };
  const disks = ["root", "extra"].map((volume) => disk("old", { volume, run: 3 }));
  const { volumes } = adoptGuest({ metadata: { name: "web", uid: "u" }, spec }, [], disks);
  assert.deepEqual(volumes, [...spec.volumes, { name: "extra", storageName: "old" }]);
});

test("the unfinished disk of a move is not adopted, although the spec names it", () => {
  for (const unfinished of [{}, { run: 3, sequence: 9 }])
    assert.deepEqual(adopted("new", [disk("new", unfinished), disk("old", { run: 3 })]), ["n1", "old"]);
});

test("of two disks that look alike, an export, the host's record or a person chooses", () => {
  for (const other of [{ run: 3 }, { shared: true }]) {
    const disks = [disk("new", other), disk("old", { run: 3 })];
    assert.deepEqual(adopted("old", disks, EXPORTED), ["n1", undefined]);
    assert.deepEqual(adopted("new", disks, {}, [{ node: "n1", what: { name: "web", vmid: 100 } }]), ["n1", undefined]);
    assert.match(adopted("new", disks), /on the storages "new" and "old", from an unfinished move.* --node n1$/);
    assert.deepEqual(adopted("old", disks, CHOSEN), ["n1", undefined]);
  }
});

test("the first copy on the new storage does not make the valid copies uneven", () => {
  const disks = [copy("new", 8), copy("old", 5), copy("old", 5, "data")];
  assert.deepEqual(adopted("old", disks, { ...EXPORTED, ...CHOSEN }), ["n1", undefined]);
  assert.match(adopted("new", disks), /from an unfinished move/);
});

test("the copy of a waiting move does not replace a later one", () => {
  for (const stale of [disk("new", { run: 2, sequence: 9, replicaOf: "100-0" }), copy("new", 4)])
    assert.deepEqual(adopted("new", [stale, copy("old", 5)], CHOSEN), ["n1", "old"]);
});

test("the copy of a waiting move does not replace later synchronous writes", () => {
  const clones = disk("old", { ...copy("old", 5).what, sessionId: "a", includedSessionIds: ["a"] });
  const snapshot = disk("old", { ...copy("old", 50).what, includedSessionIds: ["a"] });
  for (const later of [clones, snapshot])
    assert.deepEqual(adopted("new", [copy("new", 9), later], CHOSEN), ["n1", "old"]);
});
