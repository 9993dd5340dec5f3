import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { localHost } from "../../../host/index.ts";
import type { StorageDriver } from "../driver.ts";
import type { VolumeId } from "../names.ts";
import { storageConformance } from "../testing/conformance.ts";
import { openStorage } from "../testing/open-storage.ts";
import { retirementConformance } from "../testing/retirement-conformance.ts";

const root: VolumeId = { vmid: 100, volume: "root" };
const MIB = 1024 * 1024;
let folder: string;
let storage: StorageDriver;

before(() => {
  folder = mkdtempSync(join(tmpdir(), "quorate-directory-"));
  storage = openStorage(localHost(), { name: "local", type: "Directory", path: folder });
});

after(() => rmSync(folder, { recursive: true, force: true }));

const open = async () => {
  const path = mkdtempSync(join(tmpdir(), "quorate-directory-"));
  for (const name of ["here", "there"]) mkdirSync(join(path, name));
  const of = (name: string) => openStorage(localHost(), { name: "tank", type: "Directory", path: join(path, name) });
  return {
    host: localHost(),
    here: of("here"),
    there: of("there"),
    close: async () => rmSync(path, { recursive: true }),
  };
};
storageConformance("Directory", open);
retirementConformance("Directory", open);

test("a shared volume that several nodes retire at once becomes a recovery point of exactly one", async () => {
  const shared = { name: "nfs", type: "Directory", path: folder, shared: true } as const;
  const nodes = ["n1", "n2", "n3"].map((node) => openStorage(localHost(), shared, node));
  const id = { vmid: 160, volume: "root" };
  await storage.ensureVolume(id, { sizeBytes: MIB, guest: "u1" });
  await Promise.all(nodes.map(({ recoveryPoints }, i) => recoveryPoints?.retire(id, i * 1000)));
  const listed = await Promise.all(nodes.map(({ recoveryPoints }) => recoveryPoints?.list()));
  assert.equal(listed.flat().length, 1);
  assert.ok((await storage.list()).every((found) => found.id.vmid !== id.vmid));
});

test("a volume is made once, sparse, of its size, and never again over its data", async () => {
  const { path } = await storage.ensureVolume(root, { sizeBytes: 8 * MIB, guest: "u1" });
  assert.equal(path, `${folder}/vm-100-root/disk.raw`);
  assert.equal(statSync(path).size, 8 * MIB);
  assert.equal(statSync(path).blocks, 0);
  writeFileSync(path, "precious");
  await storage.ensureVolume(root, { sizeBytes: 8 * MIB, guest: "u1" });
  assert.equal(readFileSync(path, "utf8"), "precious");
  assert.equal((await storage.activate(root, "u1")).path, path);
});

test("a new guest gets a deleted guest's disk with its vmid only by explicit assignment", async () => {
  const id = { vmid: 102, volume: "root" };
  const { path } = await storage.ensureVolume(id, { sizeBytes: MIB, guest: "u1" });
  const adopt = { reason: "OtherGuest", message: new RegExp(`echo u2 > ${folder}/vm-102-root/guest.uid`) };
  await assert.rejects(storage.ensureVolume(id, { sizeBytes: MIB, guest: "u2" }), adopt);
  await assert.rejects(storage.requireGuest(id, "u2"), adopt);
  await assert.rejects(storage.activate(id, "u2"), adopt);
  writeFileSync(`${folder}/vm-102-root/guest.uid`, "u2\n");
  await storage.requireGuest(id, "u2");
  assert.deepEqual(await storage.ensureVolume(id, { sizeBytes: MIB, guest: "u2" }), { path });
  assert.equal((await storage.activate(id, "u2")).path, path);
});

test("a disk of an earlier version is assigned to the guest that has data, which it then records, and never to a new one", async () => {
  const id = { vmid: 103, volume: "root" };
  mkdirSync(`${folder}/vm-103-root`);
  writeFileSync(`${folder}/vm-103-root/disk.raw`, "precious");
  await assert.rejects(storage.ensureVolume(id, { sizeBytes: MIB, guest: "u2" }), { reason: "OtherGuest" });
  await assert.rejects(storage.ensureVolume(id, { sizeBytes: MIB }), { reason: "OtherGuest" });
  await storage.requireGuest(id, "u1");
  await storage.activate(id, "u1");
  await assert.rejects(storage.activate(id, "u2"), { reason: "OtherGuest" });
});

test("a found volume names its owner, and is reassigned only from that owner", async () => {
  const path = join(folder, "found");
  mkdirSync(path);
  const found = openStorage(localHost(), { name: "found", type: "Directory", path });
  const [own, silent] = [
    { vmid: 200, volume: "root" },
    { vmid: 201, volume: "data" },
  ];
  await found.ensureVolume(own, { sizeBytes: MIB, guest: "u1" });
  mkdirSync(join(path, "vm-201-data"));
  for (const other of ["vm-x-root", "vm-202", "backup"]) mkdirSync(join(path, other));
  const listed = async () => (await found.list()).toSorted((a, b) => a.id.vmid - b.id.vmid);
  assert.deepEqual(await listed(), [{ id: own, guest: "u1" }, { id: silent }]);
  assert.equal(await found.changeOwner(own, ["u0"], "u2"), false);
  assert.equal(await found.changeOwner(silent, ["u1"], "u2"), false, "what says nothing is nobody's to give");
  assert.equal(await found.changeOwner({ vmid: 203, volume: "root" }, ["u1"], "u2"), false);
  assert.equal(await found.changeOwner(own, ["u0", "u1"], "u2"), true);
  assert.equal(await found.changeOwner(own, ["u0", "u1"], "u3"), false, "it is another's by now");
  assert.deepEqual(await listed(), [{ id: own, guest: "u2" }, { id: silent }]);
});

test("an image that was being copied when the host died is copied again, and is never taken for the disk", async () => {
  writeFileSync(join(folder, "image.raw"), Buffer.alloc(MIB, 7));
  const id = { vmid: 101, volume: "root" };
  mkdirSync(join(folder, "vm-101-root"));
  writeFileSync(join(folder, "vm-101-root/.disk.raw.partial"), "half");
  await assert.rejects(storage.activate(id), { reason: "DataMissing" });
  const { path } = await storage.ensureVolume(id, { sizeBytes: 2 * MIB, image: join(folder, "image.raw") });
  assert.deepEqual(readFileSync(path).subarray(0, MIB), Buffer.alloc(MIB, 7));
  assert.equal(statSync(path).size, 2 * MIB);
});

test("a path that is not there is a missing storage and is not made: a share may not be mounted", async () => {
  const gone = openStorage(localHost(), { name: "nfs", type: "Directory", path: `${folder}/share`, shared: true });
  assert.equal(gone.shared, true);
  await assert.rejects(gone.ensureVolume(root, { sizeBytes: MIB }), {
    reason: "StorageMissing",
    message: /storage "nfs"/,
  });
  await assert.rejects(gone.activate(root), { reason: "StorageMissing" });
  await assert.rejects(gone.inspect([root]), { reason: "StorageMissing" });
});

test("an invalid path is refused", () => {
  for (const path of ["", "relative", "/a/../b", "/", "/a/", "/a\n"]) {
    assert.throws(
      () => openStorage(localHost(), { name: "bad", type: "Directory", path }),
      { reason: "InvalidPath" },
      JSON.stringify(path),
    );
  }
});

test("an image may be a symbolic link, in a folder that is one", async () => {
  mkdirSync(join(folder, "real"));
  writeFileSync(join(folder, "real/v2.raw"), "system");
  symlinkSync("v2.raw", join(folder, "real/latest.raw"));
  symlinkSync("gone.raw", join(folder, "real/broken.raw"));
  symlinkSync(join(folder, "real"), join(folder, "images"));
  const make = (name: string) =>
    storage.ensureVolume({ vmid: 160, volume: "root" }, { sizeBytes: MIB, image: join(folder, "images", name) });
  await assert.rejects(make("broken.raw"), { reason: "ImageMissing" });
  assert.equal(readFileSync((await make("latest.raw")).path, "latin1").slice(0, 6), "system");
});

test("O_DIRECT is used where a direct read works, except on btrfs and ZFS", async () => {
  const id = { vmid: 161, volume: "root" };
  const { path } = await storage.ensureVolume(id, { sizeBytes: MIB });
  const reads = spawnSync("dd", [`if=${path}`, "of=/dev/null", "count=0", "iflag=direct"]).status === 0;
  const type = spawnSync("stat", ["-f", "-c", "%T", path], { encoding: "utf8" }).stdout.trim();
  assert.equal((await storage.activate(id)).direct, reads && !["btrfs", "zfs"].includes(type));
});
