import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { systemClock } from "../../../lib/clock.ts";
import { compare } from "../../operations/recovery-points/compare.ts";
import { ConsistentSets } from "../../protection/snapshots/index.ts";
import { replicate, SnapshotMutex } from "../../replication/jobs/index.ts";
import {
  FIRST_CONTAINER,
  isUnchanged,
  shell,
  succeeded,
  type TestNode,
  TwoNodes,
  volumeRef,
} from "../../replication/jobs/testing/index.ts";
import { type FileSystem, type GuestVolume, openScratch, removeScratch, stampOfRun } from "./index.ts";
import { FILE_SYSTEM, IN_KERNEL, listing, makeArchive, OTHER_MAP, ROOT } from "./testing/file-systems.ts";
import { anyStorage, underTest } from "./testing/under-test.ts";

const MIB = 1024 * 1024;
const sizeBytes = 16 * MIB;
const { signal } = new AbortController();

let lab: TwoNodes;
let archive: string;
let lastVmid = FIRST_CONTAINER;

before(async () => {
  if (anyStorage.skip) return;
  lab = await TwoNodes.start();
  archive = await makeArchive(lab.n1.machine.host);
  await shell(lab.n1, "mkdir -m 1777 /run/outside");
});
after(() => lab?.[Symbol.asyncDispose]());

const next = () => volumeRef("root", ++lastVmid);
const list = (node: TestNode, folder: string) => listing(node.machine.host, folder);
const inside = (node: TestNode, folder: string, line: string) => shell(node, `set -e; cd ${folder}; ${line}`);

/** As a start does it. @returns the folder */
async function start(node: TestNode, volume: GuestVolume, quota = sizeBytes): Promise<string> {
  const { path, isFileSystem } = await node.storage.activate(volume, volume.guest, FILE_SYSTEM);
  assert.equal(isFileSystem, true);
  await node.storage.grow(volume, quota);
  return path;
}

async function made(options: { image?: string; fileSystem?: FileSystem; mayClone?: true }, volume = next()) {
  await lab.n1.storage.ensureVolume(volume, { sizeBytes, guest: volume.guest, fileSystem: FILE_SYSTEM, ...options });
  await lab.n1.storage.replication?.stamp(volume, stampOfRun(1, Date.now()));
  return { volume, path: await start(lab.n1, volume) };
}

/** Whether so much can be written. ZFS counts a write only when it is on the disk. */
async function fits(node: TestNode, folder: string, mib: number): Promise<boolean> {
  const write = "dd if=/dev/urandom of=fill bs=1M count=1 oflag=append conv=notrunc,fsync status=none";
  const settle = underTest.isKernelZfs ? "zpool sync" : "true";
  const line = `for i in $(seq ${mib}); do ${write} || { echo full; break; }; ${settle}; done; rm fill; sync -f .`;
  return (await inside(node, folder, line)) === "";
}

describe("a new file system", anyStorage, () => {
  it("has the owners, ACLs, attributes and capabilities of its archive, shifted, and no devices", async () => {
    const { volume, path } = await made({ image: archive });
    const ask = (line: string) => inside(lab.n1, path, line);
    assert.equal(
      await ask("stat -c '%n %u:%g %a' . bin/su srv/pipe; stat -c %h bin/su; readlink etc/link; ls dev"),
      `. ${ROOT}:${ROOT} 755\nbin/su ${ROOT}:${ROOT} 4755\nsrv/pipe ${ROOT + 33}:${ROOT + 34} 644\n2\n/etc/passwd`,
    );
    if (IN_KERNEL) {
      assert.match(await ask("getfacl -n srv/data srv/shared"), /^user:104242:rw-$.*^default:group:104243:r-x$/ms);
      assert.equal(await ask("getcap -n bin/ping"), "bin/ping cap_net_raw=ep [rootid=100000]");
      assert.equal(await ask("getfattr --only-values -n user.note etc/a..b"), "kept");
    }
    assert.equal((await lab.n1.storage.inspect([volume]))[0]?.isFileSystem, true);
    await ask("echo precious >etc/a..b");
    await made({ image: archive }, volume);
    assert.equal(await ask("cat etc/a..b"), "precious");
  });

  it("is the same from gzip, xz and zstd, and as a clone of its image", async () => {
    const plain = await list(lab.n1, (await made({ image: archive })).path);
    for (const program of ["gzip", "xz", "zstd"]) {
      await shell(lab.n1, `${program} -1 <${archive} >/run/images/${program}`);
      assert.equal(await list(lab.n1, (await made({ image: `/run/images/${program}` })).path), plain, program);
    }
    const clones = [await made({ image: archive, mayClone: true }), await made({ image: archive, mayClone: true })];
    const all = underTest.name === "btrfs" ? "btrfs subvolume list /run/pool/guests" : "zfs list -H -t filesystem";
    for (const { volume, path } of clones) {
      assert.equal(await shell(lab.n1, `${all} | grep -c image-`), "1");
      assert.equal(await list(lab.n1, path), plain);
      await inside(lab.n1, path, "rm bin/su");
      await lab.n1.storage.destroy?.(volume);
    }
    assert.doesNotMatch(await shell(lab.n1, all), /image-/);
  });

  it("has the ACLs of an archive that holds them only as text, or only as extended attributes", async () => {
    const acls = async (image: string) =>
      inside(lab.n1, (await made({ image })).path, "getfacl -n srv/data srv/shared");
    const wanted = await acls(archive);
    for (const form of ["acls", "xattrs"]) {
      await shell(lab.n1, `tar --numeric-owner --${form} -C /run/images/tree -cf /run/images/${form} .`);
      assert.equal(await acls(`/run/images/${form}`), wanted, form);
    }
  });

  it("is a root only with an init, also from an archive of LXD or Incus", async () => {
    const fileSystem = { ...FILE_SYSTEM, root: { needsInit: true, isNewSystem: true } };
    await assert.rejects(made({ image: archive, fileSystem }), /has no \/sbin\/init, but .*srv.* at its top/);
    await shell(
      lab.n1,
      `set -e; mkdir -p /run/images/export/rootfs/sbin; cd /run/images/export; touch metadata.yaml rootfs/sbin/init
       ln rootfs/sbin/init rootfs/same; tar -cf ../plain metadata.yaml rootfs; tar -cf ../dotted .`,
    );
    for (const image of ["plain", "dotted"]) {
      const { path } = await made({ image: `/run/images/${image}`, fileSystem });
      assert.equal(await inside(lab.n1, path, "echo $(LC_ALL=C ls -A)"), ".quorate-new same sbin");
    }
  });

  it("is never made of a disk", async () => {
    const volume = next();
    const { path } = await lab.n1.storage.ensureVolume(volume, { sizeBytes, guest: volume.guest });
    await assert.rejects(made({}, volume), { reason: "NameTaken" });
    await assert.rejects(start(lab.n1, volume), { reason: "NameTaken" });
    assert.equal((await lab.n1.storage.activate(volume, volume.guest)).path, path);
  });

  it("loses nothing in the space for downloads", async () => {
    const { path } = await made({ image: archive });
    const scratch = await openScratch(lab.n1.machine.host, underTest.storage, 1);
    await shell(lab.n1, `cp -a ${path} ${scratch}/root`);
    assert.equal(await list(lab.n1, `${scratch}/root`), await list(lab.n1, path));
    await removeScratch(lab.n1.machine.host, underTest.storage, 1);
  });

  it("follows a map of several ranges, or none, and belongs to the container's root when it is empty", async () => {
    const idMap = [
      { containerId: 0, hostId: 200_000, count: 33 },
      { type: "User", containerId: 33, hostId: 1005, count: 1 },
      { type: "Group", containerId: 33, hostId: 200_033, count: 1 },
      { containerId: 34, hostId: 200_034, count: 65_502 },
    ] as const;
    const owners = async (options: Parameters<typeof made>[0], files: string) =>
      inside(lab.n1, (await made(options)).path, `echo $(stat -c %u:%g ${files})`);
    const mapped = owners({ image: archive, fileSystem: { idMap } }, ". srv");
    if (IN_KERNEL) assert.equal(await mapped, "200000:200000 1005:200034");
    else await assert.rejects(mapped, { reason: "NotSupported" });
    assert.equal(await owners({ image: archive, fileSystem: {} }, ". srv"), "0:0 33:34");
    assert.equal(await owners({}, "."), `${ROOT}:${ROOT}`);
  });

  it("is not made from an archive that is cut, too large, or leads out of it", async () => {
    await shell(
      lab.n1,
      `set -e; cd /run/images; head -c 600000 ${archive} >cut; echo text >text
       head -c 40M /dev/urandom >big; tar -cf large big; rm big; tar -cf owner --owner=70000 text
       tar -Pcf dots --transform 's,^,../../../../../../run/outside/,' text
       ln -s /run/outside out; tar -cf link out; tar -rf link --transform 's,^,out/,' text`,
    );
    const cases = {
      cut: "Refused",
      text: "Refused",
      dots: "Refused",
      link: "Refused",
      none: "Missing",
      large: "TooLarge",
    };
    const volume = next();
    for (const [name, reason] of Object.entries({ ...cases, ...(IN_KERNEL && { owner: "Refused" }) })) {
      await assert.rejects(made({ image: `/run/images/${name}` }, volume), { reason: `Image${reason}` }, name);
      await assert.rejects(start(lab.n1, volume), { reason: "DataMissing" });
    }
    assert.equal(await shell(lab.n1, "ls -A /run/outside"), "");
    await made({ image: archive }, volume);
  });
});

describe("a replicated file system", anyStorage, () => {
  const volume = next();
  const job = `${volume.vmid}-2`;
  const nodes = ["n1", "n2"];
  const run = async (from: TestNode, to: TestNode) => {
    const request = { job, jobs: [job], nodes, mayHave: nodes, volumes: [volume], skipsUnchanged: true };
    return succeeded(await replicate({ ...request, source: from.name, target: to.name }, lab.parts(from, to)));
  };
  const setsOn = ({ machine: { host }, storage }: TestNode) =>
    new ConsistentSets(
      { host, clock: systemClock },
      { storage: () => storage, snapshotMutex: (vmid) => SnapshotMutex.of(host, vmid) },
    );
  const newest = async (node: TestNode) => (await node.storage.inspect([volume]))[0]?.versions.at(-1) ?? assert.fail();
  const CHANGES = `rm bin/sudo etc/link; mv srv/data srv/moved; cp --reflink=auto srv/moved etc/c..d; ln -s ../srv etc/link
    mknod dev/zero c 1 5; chown 100007 bin/ping; echo new >new; ln -f etc/a..b srv/sparse`;
  /** mmap(2), and read(2) into the mapping. Nobody writes the page back. */
  const MAPPED = `perl -e 'open F, "+<srv/data"; open R, "</dev/urandom"; syscall(0, fileno(R), syscall(9, 0, 4096, 3, 1, fileno(F), 0), 16) == 16 or die'`;

  it("is sent again after a change of a mode alone, and not without a change", async () => {
    const { path } = await made({ image: archive }, volume);
    await run(lab.n1, lab.n2);
    await run(lab.n1, lab.n2);
    assert.equal((await run(lab.n1, lab.n2)).bytes, 0);
    const before = await newest(lab.n1);
    await inside(lab.n1, path, "chmod 600 etc/a..b");
    const { name } = await setsOn(lab.n1).take("backup", [volume], { quiesce: async () => async () => {} });
    assert.equal(await isUnchanged(lab.n1, volume, before), false);
    assert.notEqual((await run(lab.n1, lab.n2)).bytes, 0);
    await setsOn(lab.n1).release([volume], name);
  });

  it("is sent with what was written through a mapping", async () => {
    const path = await start(lab.n1, volume);
    const sum = await inside(lab.n1, path, `${MAPPED}; md5sum <srv/data`);
    await run(lab.n1, lab.n2);
    const view = await lab.n2.storage.snapshots?.open(volume, (await newest(lab.n2)).name, "test");
    assert.equal(await shell(lab.n2, `md5sum <${view}/srv/data`), sum);
    assert.deepEqual(await lab.n2.storage.snapshots.opened("other"), []);
    await shell(lab.n2, `test -e ${view}/srv/data`);
    for (const id of await lab.n2.storage.snapshots.opened("test")) await lab.n2.storage.snapshots.close(id, "test");
    await shell(lab.n2, `test ! -e ${view}/srv/data`);
  });

  it("gives a drill and a clone its files from the copy, for the same id map only", async () => {
    const path = await start(lab.n1, volume);
    await inside(lab.n1, path, CHANGES);
    const wanted = await list(lab.n1, path);
    await run(lab.n1, lab.n2);
    const { storage } = lab.n2;
    const [{ name }, drill, clone] = [await newest(lab.n2), next(), next()];
    await storage.snapshots?.link(drill, drill.guest, volume, name);
    const image = (await storage.snapshots?.open(volume, name, "test")) ?? assert.fail();
    const options = { sizeBytes, image, guest: clone.guest };
    await assert.rejects(
      storage.ensureVolume(clone, { ...options, fileSystem: OTHER_MAP }),
      /belongs to uid|user space/,
    );
    await storage.ensureVolume(clone, { ...options, fileSystem: FILE_SYSTEM });
    await storage.snapshots?.close(volume, "test");
    for (const each of [drill, clone]) {
      assert.equal(await list(lab.n2, await start(lab.n2, each)), wanted);
      await storage.destroy?.(each);
    }
  });

  it("is taken over with all that it has, within its quota, and out of the reach of the host's users", async () => {
    const old = await start(lab.n1, volume);
    const wanted = await list(lab.n1, old);
    await run(lab.n1, lab.n2);
    await inside(lab.n1, old, "echo lost >lost");
    const path = await start(lab.n2, volume);
    await lab.n2.storage.replication?.stamp(volume, stampOfRun(2, Date.now()));
    assert.equal(await list(lab.n2, path), wanted);
    for (const uid of [1000, 100_000])
      assert.match(await shell(lab.n2, `setpriv --reuid ${uid} env ${path}/bin/su 2>&1 || true`), /Permission denied/);
    if (underTest.name !== "btrfs") assert.match(await shell(lab.n2, `findmnt -no OPTIONS ${path}`), /nosuid,nodev/);
    assert.equal(await fits(lab.n2, path, 24), false);
    const grow = (mib: number) => lab.n2.storage.grow(volume, mib * MIB);
    assert.deepEqual([await grow(64), await grow(64), await grow(16)], [true, false, false]);
    assert.equal(await fits(lab.n2, path, 24), true);
  });

  it("fails back beyond the old quota, and the lost writes become a recovery point that can be promoted", async () => {
    const { storage } = lab.n1;
    const recoveryPoints = storage.recoveryPoints ?? assert.fail();
    const lost = await list(lab.n1, await start(lab.n1, volume));
    await storage.deactivate(volume);
    const path = await start(lab.n2, volume);
    await inside(lab.n2, path, "head -c 20M /dev/urandom >large");
    const present = await list(lab.n2, path);
    await run(lab.n2, lab.n1);
    assert.equal(await list(lab.n1, await start(lab.n1, volume, 64 * MIB)), present);
    const [point = assert.fail()] = await recoveryPoints.list();
    const open = await recoveryPoints.open(point.name);
    assert.equal(await list(lab.n1, open.path), lost);
    const paths = [open.path, open.basePath ?? assert.fail()] as const;
    assert.deepEqual(await compare(lab.n1.machine.host, paths, signal), { bytes: "lost\n".length, ranges: [] });
    await recoveryPoints.replace(volume, open.path, Date.now() + 5000);
    await recoveryPoints.close(point.name);
    assert.equal(await list(lab.n1, await start(lab.n1, volume, 64 * MIB)), lost);
    const replaced = (await recoveryPoints.list()).find(({ cause }) => cause === "Replaced") ?? assert.fail();
    assert.equal(await list(lab.n1, (await recoveryPoints.open(replaced.name)).path), present);
    for (const { name } of [point, replaced]) await recoveryPoints.destroy(name);
    await lab.n2.storage.deactivate(volume);
    await storage.replication?.stamp(volume, stampOfRun(3, Date.now()));
    await run(lab.n1, lab.n2);
  });

  it("is restored to a snapshot, also twice, and the next run is a small increment", async () => {
    const path = await start(lab.n1, volume, 64 * MIB);
    const wanted = await list(lab.n1, path);
    const { name } = await setsOn(lab.n1).take("user", [volume], { quiesce: async () => async () => {} });
    // This change alters neither the size nor the modification time.
    await inside(lab.n1, path, "cp -p new was; echo old >new; touch -r was new; rm -r dev; ln -s /run/outside dev");
    await inside(lab.n1, path, `ln -f bin/su bin/ping; ${IN_KERNEL ? "setfacl -b srv/moved srv/shared" : ""}`);
    await run(lab.n1, lab.n2);
    const order = { version: name, disk: path, keptAt: Date.now() + 10_000, signal };
    for (const _ of [1, 2]) await lab.n1.storage.snapshots?.restore(volume, order);
    assert.equal(await list(lab.n1, await start(lab.n1, volume, 64 * MIB)), wanted);
    assert.equal(await shell(lab.n1, "ls -A /run/outside"), "");
    const { bytes } = await run(lab.n1, lab.n2);
    assert.ok(bytes > 0 && bytes < MIB, `${bytes} bytes`);
    assert.equal(await list(lab.n2, await start(lab.n2, volume, 64 * MIB)), wanted);
  });

  it("is replicated and taken over while it is full", async () => {
    const full = next();
    const { path } = await made({}, full);
    await inside(lab.n1, path, "for i in $(seq 200); do head -c 256K /dev/urandom >$i && sync $i || break; done");
    const request = { job: `${full.vmid}-2`, source: "n1", target: "n2", volumes: [full] };
    for (const _ of [1, 2]) succeeded(await replicate(request, lab.parts(lab.n1, lab.n2)));
    assert.equal(await list(lab.n2, await start(lab.n2, full)), await list(lab.n1, path));
  });
});
