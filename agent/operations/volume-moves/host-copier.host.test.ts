import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { ClusterStorage } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { LONG } from "../../../lib/testing/long.ts";
import type { Host } from "../../host/index.ts";
import {
  type GuestVolume,
  recoveryPointName,
  type StorageDriver,
  snapshotName,
  stampOfRun,
} from "../../storage/drivers/index.ts";
import { listing, makeArchive, UNPRIVILEGED } from "../../storage/drivers/testing/file-systems.ts";
import { btrfsMissing, type StorageHost } from "../../storage/drivers/testing/index.ts";
import { openStorage } from "../../storage/drivers/testing/open-storage.ts";
import { anyZfs, underTest } from "../../storage/drivers/testing/under-test.ts";
import type { DiskPair } from "./disk-copier.ts";
import { HostCopier } from "./host-copier.ts";

const MIB = 2 ** 20;
const { isKernelZfs } = underTest;
const STORAGES: Readonly<Record<string, Pick<ClusterStorage, "type"> & Partial<ClusterStorage>>> = {
  zfs: { type: "ZFS", dataset: "tank/guests" },
  zfs2: { type: "ZFS", dataset: "tank/second" },
  zvol: { type: "ZFS", dataset: "tank/blocks", volumeFormat: "Block" },
  zvol2: { type: "ZFS", dataset: "tank/second", volumeFormat: "Block" },
  secret: { type: "ZFS", dataset: "tank/guests", keyFile: "/run/key" },
  secret2: { type: "ZFS", dataset: "tank/second", keyFile: "/run/key" },
  btrfs: { type: "Btrfs", path: "/run/one/guests" },
  beside: { type: "Btrfs", path: "/run/one/beside" },
  btrfs2: { type: "Btrfs", path: "/run/two" },
  small: { type: "Btrfs", path: "/run/small" },
  nfs: { type: "Directory", path: "/run/nfs", shared: true },
  full: { type: "Directory", path: "/run/full" },
};
const FOLDERS = "mkdir /run/nfs /run/full; mount -t tmpfs -o size=1M tmpfs /run/full; echo passphrase >/run/key";
const BTRFS = `for fs in one:256M two:256M small:16M; do at=/run/\${fs%:*}
truncate -s \${fs#*:} $at.img; mkfs.btrfs -q --mixed $at.img; mount -m -o loop $at.img $at; done; mkdir /run/one/guests /run/one/beside`;

/** Pairs of storages, as `from to`. ZFS in user space is slow. */
const pairs = (usual: string[], long: string[]) => (LONG ? [...usual, ...long] : usual);
const CASES = isKernelZfs
  ? {
      disks: ["zfs zvol", "zvol zfs"],
      snapshots: ["zvol zvol2", "secret secret2"],
      files: ["zfs zfs2"],
      filesWithSnapshots: ["zfs zfs2"],
      promotions: ["zfs zvol", "zvol zfs"],
      full: [],
    }
  : {
      disks: pairs(["zfs btrfs", "btrfs nfs"], ["nfs zfs"]),
      snapshots: pairs(["btrfs btrfs2"], ["zfs zfs2", "btrfs beside"]),
      files: pairs(["btrfs btrfs2"], ["zfs btrfs", "btrfs zfs"]),
      filesWithSnapshots: pairs(["btrfs btrfs2"], ["zfs zfs2"]),
      promotions: pairs([], ["nfs zfs", "zfs btrfs"]),
      full: ["btrfs full", "btrfs small"],
    };

let node: StorageHost;
let host: Host;
let copier: HostCopier;
let archive: string;
let lastVmid = 100;
const calm = { signal: new AbortController().signal };

const sh = async (line: string) => (await host.run("sh", ["-ec", line], { timeoutMs: 300_000 })).stdout.trim();
const driver = (name: string): StorageDriver => openStorage(host, { name, ...(STORAGES[name] ?? assert.fail(name)) });
const stateOf = async (ref: GuestVolume) => (await driver(ref.storage).inspect([ref]))[0] ?? assert.fail();
const scribble = (path: string, atMib: number, mib = 1) =>
  sh(`dd if=/dev/urandom of=${path} bs=1M seek=${atMib} count=${mib} iflag=fullblock conv=notrunc,fsync status=none`);

/** A volume of 32 MiB on the first storage. The pair asks for less. */
async function made(storages: string, kind: "Disk" | "Files" = "Disk"): Promise<{ pair: DiskPair; path: string }> {
  const [source = "", target = ""] = storages.split(" ");
  const from = { vmid: ++lastVmid, volume: "root", storage: source, guest: "u1" };
  // ZFS in user space has no ACLs and no extended attributes.
  const isPlain = !isKernelZfs && storages.includes("zfs");
  const fileSystem = kind === "Disk" ? undefined : isPlain ? {} : UNPRIVILEGED;
  const image = fileSystem === UNPRIVILEGED && { image: archive };
  await driver(source).ensureVolume(from, { sizeBytes: 32 * MIB, guest: "u1", fileSystem, ...image });
  const { path } = await driver(source).activate(from, "u1", fileSystem);
  if (kind === "Disk") await scribble(path, 3);
  else await sh(`cd ${path}; echo one >a; ln a b; echo old >gone; chown -h 100033:100034 a; truncate -s 20M holes`);
  const sizeBytes = kind === "Disk" ? MIB : 32 * MIB;
  return { pair: { from, to: { ...from, storage: target }, sizeBytes, fileSystem }, path };
}

async function snapshot({ from }: DiskPair, second: number): Promise<string> {
  const [job, replication] = [`${from.vmid}-user`, driver(from.storage).replication ?? assert.fail()];
  const name = snapshotName(job, second * 1000, new Set());
  await replication.snapshot([from], name, job, stampOfRun(second, 0));
  await replication.hold(from, job, [name]);
  return name;
}

async function assertSameSnapshots({ from, to }: DiskPair): Promise<void> {
  const [old, moved] = [await stateOf(from), await stateOf(to)];
  const facts = ({ versions }: typeof old) => versions.map(({ id, name, holds, stamp }) => [id, name, holds, stamp]);
  assert.deepEqual(facts(moved), facts(old));
  assert.deepEqual([moved.replicaOf, moved.guest, moved.encrypted], [undefined, "u1", old.encrypted]);
}

/** `listing`, with the attributes also where they are not those of the storage under test. */
async function contentOf(folder: string, { fileSystem }: DiskPair): Promise<string> {
  const attributes = "find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex";
  return `${await listing(host, folder)}${fileSystem === UNPRIVILEGED ? await sh(`cd ${folder}; ${attributes}`) : ""}`;
}

describe("HostCopier", { skip: anyZfs.skip || btrfsMissing() }, () => {
  before(async () => {
    node = await underTest.start(512 * MIB);
    host = node.host;
    for (const name of ["second", "blocks"]) await node.zfs("create", `tank/${name}`);
    await sh(isKernelZfs ? FOLDERS : `${FOLDERS}; ${BTRFS}`);
    archive = await makeArchive(host);
    copier = new HostCopier({ host, clock: systemClock, storages: { of: driver } });
  });
  after(() => node[Symbol.asyncDispose]());

  for (const storages of CASES.disks)
    it(`copies a disk with its real size and its holes: ${storages}`, async () => {
      const { pair, path } = await made(storages);
      const disk = await copier.create(pair, [], calm);
      assert.equal(disk.device !== undefined, storages.endsWith("zvol"));
      assert.equal(await sh(`cat ${disk.path} | wc -c`), String(32 * MIB));
      // What an earlier sync has written must not show through a hole.
      await scribble(disk.path, 9);
      let progress: unknown;
      await copier.sync(pair, "AtRest", { ...calm, onProgress: (...bytes) => (progress = bytes) });
      await sh(`cmp ${path} ${disk.path}`);
      assert.deepEqual(progress, [32 * MIB, 32 * MIB]);
      const used = disk.device ? (await stateOf(pair.to)).referencedBytes : await sh(`du -B1 ${disk.path} | cut -f1`);
      assert.ok(Number(used) < 3 * MIB, `${used} bytes`);
      await assert.rejects(copier.create(pair, [], calm), { reason: "NameTaken" });
      await sh(`cmp ${path} ${disk.path}`);
    });

  for (const storages of CASES.snapshots)
    it(`takes snapshots along and back, and shares blocks with them: ${storages}`, async () => {
      const { pair, path } = await made(storages);
      const { from, to } = pair;
      await scribble(path, 10, 4);
      const [first, sum] = [await snapshot(pair, 1), await sh(`md5sum <${path}`)];
      await scribble(path, 3);
      const names = [first, await snapshot(pair, 2)];
      await driver(from.storage).grow(from, 40 * MIB);
      await scribble(path, 39);
      const disk = await copier.create(pair, names, calm);
      await assertSameSnapshots(pair);
      const { snapshots = assert.fail(), replication = assert.fail() } = driver(to.storage);
      assert.equal(await sh(`md5sum <${await snapshots.open(to, first, "test")}`), sum);
      await snapshots.close(to, "test");
      // A machine over ssh has only commands.
      if (isKernelZfs) return;
      await copier.sync(pair, "Tracked", calm);
      await copier.flush(disk);
      await sh(`cmp ${path} ${disk.path}`);
      assert.ok(((await replication.usedBytes?.(to)) ?? 0) < 9 * MIB);

      await driver(from.storage).recoveryPoints?.retire(from, 0);
      const back = { ...pair, from: to, to: from };
      const again = await copier.create(back, names, calm);
      await copier.sync(back, "AtRest", calm);
      await sh(`cmp ${again.path} ${disk.path}`);
      await assertSameSnapshots(back);
    });

  for (const [storages, hasSnapshots] of [
    ...CASES.files.map((each) => [each, false] as const),
    ...CASES.filesWithSnapshots.map((each) => [each, true] as const),
  ])
    it(`copies a container's files${hasSnapshots ? " and snapshots" : ""} in two steps: ${storages}`, async () => {
      const { pair, path } = await made(storages, "Files");
      const names = hasSnapshots ? [await snapshot(pair, 1), await snapshot(pair, 2)] : [];
      await scribble(`${path}/data`, 0, 2);
      const disk = await copier.create(pair, names, calm);
      let copied = 0;
      await copier.sync(pair, "Snapshot", { ...calm, onProgress: (bytes) => (copied = bytes) });
      assert.equal(await contentOf(disk.path, pair), await contentOf(path, pair));
      assert.ok(copied >= 2 * MIB, `${copied} bytes`);
      await assertSameSnapshots(pair);

      await sh(`cd ${path}; rm gone b; echo two >b; touch -r a b; touch -r data stamp
dd if=/dev/zero of=data bs=1M count=1 conv=notrunc status=none; touch -r stamp data`);
      await copier.sync(pair, "AtRest", calm);
      assert.equal(await contentOf(disk.path, pair), await contentOf(path, pair));
      assert.ok(Number(await sh(`du -B1 ${disk.path}/holes | cut -f1`)) < MIB);
    });

  for (const storages of CASES.promotions)
    it(`gives a moved disk the content of its retired one: ${storages}`, async () => {
      const { pair, path } = await made(storages);
      const { from, to } = pair;
      const [sum, kept] = [await sh(`md5sum <${path}`), driver(from.storage).recoveryPoints ?? assert.fail()];
      await scribble((await copier.create(pair, [], calm)).path, 5);
      await kept.retire(from, 0);
      await driver(to.storage).recoveryPoints?.replace(to, (await kept.open(recoveryPointName(from, 0))).path, 0);
      const now = (await driver(to.storage).activate(to, "u1")).path;
      assert.equal(await sh(`md5sum <${now}`), sum);
      if (!now.startsWith("/dev/")) assert.equal(await sh(`stat -c %a:%F ${now}`), "600:regular file");
    });

  for (const storages of CASES.full)
    it(`reports a full storage: ${storages}`, async () => {
      const { pair, path } = await made(storages);
      await scribble(path, 4, 24);
      if (storages.endsWith("small")) {
        await assert.rejects(copier.create(pair, [await snapshot(pair, 1)], calm), { reason: "NoSpace" });
        return assert.equal(await sh("find /run/small -name 'vm-*'"), "");
      }
      await copier.create(pair, [], calm);
      await assert.rejects(copier.sync(pair, "AtRest", calm), { reason: "NoSpace", message: /free space there/ });
    });

  it("replaces a file that takes most of the quota, which holds again afterwards", {
    skip: isKernelZfs && "not applicable: needs btrfs",
  }, async () => {
    const { pair, path } = await made("btrfs btrfs2", "Files");
    const disk = await copier.create(pair, [], calm);
    for (const mode of ["Snapshot", "AtRest"] as const) {
      await sh(`rm -f ${path}/large; btrfs filesystem sync ${path}`);
      await scribble(`${path}/large`, 0, 18);
      await copier.sync(pair, mode, calm);
    }
    await sh(`cmp ${path}/large ${disk.path}/large`);
    await assert.rejects(scribble(`${disk.path}/more`, 0, 18), /quota exceeded/);
  });

  it("leaves nothing when it is aborted within a snapshot", async () => {
    const { pair, path } = await made("zfs zfs2");
    const first = await snapshot(pair, 1);
    await scribble(path, 4, 8);
    const abort = new AbortController();
    const options = { signal: abort.signal, onProgress: (bytes: number) => bytes > 3 * MIB && abort.abort("enough") };
    await assert.rejects(copier.create(pair, [first, await snapshot(pair, 2)], options), (why) => why === "enough");
    assert.doesNotMatch(await node.zfs("list", "-r", "-t", "all", "tank/second"), new RegExp(`vm-${pair.to.vmid}-`));
  });

  it("removes the temporary snapshot that a killed agent has left", async () => {
    const { pair } = await made(LONG ? "zfs zfs2" : "btrfs btrfs2", "Files");
    await copier.create(pair, [], calm);
    const { promise: isCopying, resolve } = Promise.withResolvers<void>();
    const run: Host["run"] = (command, ...rest) =>
      command === "rsync" ? new Promise(() => resolve()) : host.run(command, ...rest);
    void new HostCopier({ host: { ...host, run }, clock: systemClock, storages: { of: driver } }).sync(
      pair,
      "Snapshot",
      calm,
    );
    await isCopying;
    assert.equal((await stateOf(pair.from)).versions.length, 1);
    for (const _ of [1, 2]) await copier.cleanUp(pair);
    assert.deepEqual([(await stateOf(pair.from)).versions, (await stateOf(pair.to)).exists], [[], true]);
  });
});
