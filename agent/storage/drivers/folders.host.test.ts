/** What the drivers find in folders: absent mounts, links, foreign names and locked files. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Cluster, ClusterStorage } from "../../../crds/index.ts";
import { Shares } from "../../disks/inventory/index.ts";
import { ImageStore } from "../../guests/images/store.ts";
import type { Host } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";
import { copyDifferences, fillFileSystem } from "./file-system.ts";
import { Storages } from "./storages.ts";
import { carry, snapshot } from "./testing/conformance.ts";
import { btrfsMissing, startBtrfsHost } from "./testing/index.ts";

const skip = btrfsMissing();
const sizeBytes = 2 ** 24;
const [first, second] = [100, 101].map((vmid) => ({ vmid, volume: "root" }));
let machine: AsyncDisposable & { host: Host };

const sh = async (line: string) => (await machine.host.run("sh", ["-ec", line], { timeoutMs: 120_000 })).stdout.trim();

before(async () => {
  if (skip) return;
  machine = await startBtrfsHost("system", "other");
  await sh(`mount -t tmpfs tmpfs /var/lib; mkdir /run/etc; cp /etc/passwd /etc/group /etc/ld.so.cache /run/etc
    mount --bind /run/etc /etc; mkdir -p /etc/systemd/system; touch /etc/fstab`);
});
after(() => machine?.[Symbol.asyncDispose]());

/** A driver as an agent gets it that has just started, in a cluster of three nodes. */
function open(type: string, path: string, shared = false, total = 3) {
  const cluster = {
    spec: { storages: [{ name: "s", type, path, shared } as ClusterStorage] },
    status: { nodes: { total } },
  };
  return (
    new Storages({ host: { ...machine.host }, node: "n1", cluster: () => cluster as Cluster }).of("s") ?? assert.fail()
  );
}

/** Asserts that a storage is missing and writes nothing. @returns the remedy */
async function refused(storage: ReturnType<typeof open>, path: string): Promise<string> {
  const problems: string[] = [];
  assert.equal(await storage.health?.(undefined, (problem) => problems.push(problem)), "Missing");
  await assert.rejects(storage.ensureVolume(second, { sizeBytes }), { reason: "StorageMissing" });
  await assert.rejects(storage.list(), { reason: "StorageMissing" });
  assert.equal(await sh(`ls -A ${path}/`), "");
  return problems.join();
}

describe("a mount point", { skip }, () => {
  for (const type of ["Directory", "Btrfs"]) {
    const [path, link, disk] = ["point", "link", "disk"].map((name) => `/run/system/${type}-${name}`);

    it(`of a ${type} storage is not used without its disk, also behind a link, but with a new disk`, async () => {
      await sh(`mkdir ${path}; ln -s ${path} ${link}; btrfs subvolume create ${disk}; mount --bind ${disk} ${path}`);
      const running = open(type, link);
      await running.ensureVolume(first, { sizeBytes });
      await running.activate(first);
      assert.equal((await running.list()).length, 1);
      await sh(`umount ${path}`);
      await refused(running, path);
      assert.match(await refused(open(type, path), path), /-point is not mounted; mount it/);
      await sh(`btrfs subvolume create ${disk}2; mount --bind ${disk}2 ${path}`);
      assert.equal(await running.health?.(), "Available");
      await sh(`umount ${path}`);
      await sh(/run: (.*)/.exec(await refused(running, path))?.[1] ?? "false");
      assert.equal(await running.health?.(), "Available");
    });

    it(`of a ${type} storage is known from fstab or a unit, if the host has never seen it mounted`, async () => {
      await sh(`mkdir -p ${path}1/guests ${path}2; echo '/dev/none ${path}1/ btrfs nofail' >/etc/fstab
        touch '/etc/systemd/system/run-system-${type}\\x2dpoint2.mount'`);
      assert.match(await refused(open(type, `${path}1/guests`), `${path}1/guests`), /remove it from \/etc\/fstab/);
      assert.match(await refused(open(type, `${path}2`), `${path}2`), /is not mounted/);
    });
  }

  it("of a share is not used while it is bare or has another share", async () => {
    await sh("cd /run/system; mkdir export other nfs; mount --bind export nfs");
    await open("Directory", "/run/system/nfs", true).ensureVolume(first, { sizeBytes });
    await sh("umount /run/system/nfs");
    await refused(open("Directory", "/run/system/nfs", true), "/run/system/nfs");
    await sh("cd /run/system; mount --bind other nfs");
    const storage = open("Directory", "/run/system/nfs", true);
    await sh(/run: (.*)/.exec(await refused(storage, "/run/system/nfs"))?.[1] ?? "false");
    assert.equal(await storage.health?.(), "Available");
  });

  it("of a share that the host has never seen is not used, unlike a folder that it serves", async () => {
    await sh("cd /run/system; mkdir unseen client served exported -p earlier/vm-100-root");
    const health = (name: string, nodes?: number) => open("Directory", `/run/system/${name}`, true, nodes).health?.();
    assert.match(await refused(open("Directory", "/run/system/unseen", true), "/run/system/unseen"), /mount the share/);
    assert.equal(await health("unseen", 1), "Available");
    assert.equal(await health("served"), "Missing");
    await sh(
      "cd /run/system; mount --bind served client; mkdir /var/lib/nfs; echo $PWD/exported '*(rw)' >/var/lib/nfs/etab",
    );
    for (const name of ["client", "served", "exported", "earlier"]) assert.equal(await health(name), "Available", name);
  });

  it("of a share shows in the node's status, with a remedy that cannot make it pass for the share", async () => {
    await sh("cd /run/system; mkdir server share; mount --bind server share");
    const storage = open("Directory", "/run/system/share", true);
    const caches = { isAdopted: () => true, cluster: () => ({ spec: { storages: [{ name: "nfs", shared: true }] } }) };
    const shares = new Shares({ caches, storages: { of: () => storage } });
    await shares.check();
    assert.equal(shares.reports[0].state, "Available");
    await sh("umount /run/system/share");
    await shares.check();
    assert.equal(shares.reports[0].state, "Missing");
    assert.match(shares.reports[0].problem, /share is not mounted; mount it$/);
  });

  it("gets no images", async () => {
    await sh(`mkdir -p /run/system/images /var/lib/quorate; ln -s /run/system/images/store ${PATHS.imageStore}
      mount -t tmpfs tmpfs /run/system/images`);
    const store = new ImageStore(machine.host);
    await store.begin("a");
    await sh("umount /run/system/images");
    await assert.rejects(store.begin("b"), /\/run\/system\/images is not mounted/);
    assert.equal(await sh("ls -A /run/system/images"), "");
  });
});

describe("the names in an archive's ACLs", { skip }, () => {
  const idMap = [{ containerId: 0, hostId: 100_000, count: 65_536 }];
  /** The host has `mail` and `games` with other ids, and no `sales`. */
  const unpacked = async (name: string, flags: string) => {
    await sh(`cd /run/system; mkdir -p ${name} tree/etc tree/share; cd tree; setfacl -m g:777:rwx,g:1500:r,d:u:778:rx share
      printf 'mail:x:777:\\nsales:x:1500:\\n' >etc/group; echo games:x:778:1::/: >etc/passwd
      unshare -m sh -c 'mount --bind etc /etc; tar -c --numeric-owner ${flags} .' >../${name}.tar`);
    await fillFileSystem(machine.host, `/run/system/${name}`, { idMap }, `/run/system/${name}.tar`);
    return sh(`echo $(getfacl -pn /run/system/${name}/share | grep -E '(user|group):[0-9]')`);
  };
  const wanted = "group:100777:rwx group:101500:r-- default:user:100778:r-x";

  it("yield to the ids in its extended attributes", async () => {
    assert.equal(await unpacked("both", "--acls --xattrs --exclude=./etc"), wanted);
  });

  it("are those of its own accounts, and never the host's", async () => {
    assert.equal(await unpacked("text", "--acls"), wanted);
    await assert.rejects(unpacked("unknown", "--acls --exclude=./etc/passwd"), /a name that its own \/etc\/passwd/);
  });
});

describe("immutable and append-only files", { skip }, () => {
  it("are replaced by a restore, which gives them the flags of its source", async () => {
    await sh(`cd /run/system; mkdir -p was/etc was/log; echo old | tee was/etc/resolv.conf was/log/a was/kept; cp -a was is
      echo new | tee -a is/etc/resolv.conf is/log/a "is/$(printf 'odd\\n\\377')"; ln is/log/a is/linked
      touch outside; ln -s $PWD/outside is/link; mkfifo is/fifo
      chattr +i outside was/kept is/etc/resolv.conf is/etc is/odd* is; chattr +a is/log/a is/log was/log/a`);
    await copyDifferences(machine.host, "/run/system/was", "/run/system/is");
    await sh("diff -r /run/system/was /run/system/is");
    const flags = await sh("cd /run/system; echo $(lsattr -d outside is is/etc/* is/kept is/log is/log/a | tr -d -)");
    assert.equal(flags, "i outside is is/etc/resolv.conf i is/kept is/log a is/log/a");
  });

  it("stop neither the replacement nor the removal of a btrfs volume and its snapshots", async () => {
    await sh("mkdir -p /run/system/pool /run/system/source; echo old >/run/system/source/file");
    const storage = open("Btrfs", "/run/system/pool");
    const points = storage.recoveryPoints ?? assert.fail();
    const { path } = await storage.ensureVolume(first, { sizeBytes, fileSystem: {} });
    await sh(`echo new >${path}/file; chattr +i ${path}/file ${path}`);
    await points.replace(first, "/run/system/source", Date.now());
    assert.equal(await sh(`cat ${path}/file; chattr +a ${path}`), "old");
    await points.retire(first, Date.now());
    for (const { name } of await points.list()) await points.destroy(name);
    assert.equal(await sh("btrfs subvolume list /run/system | grep pool || true"), "");
  });

  it("do not stop the return of a btrfs volume that was changed on another host", async () => {
    await sh("mkdir /run/system/home");
    const [here, there] = [open("Btrfs", "/run/system/home"), open("Btrfs", "/run/other")];
    const volume = { ...first, storage: "s" };
    const { path } = await here.ensureVolume(volume, { sizeBytes, fileSystem: {} });
    await sh(`echo old >${path}/file; chattr +i ${path}/file ${path}`);
    const from = await snapshot(here, volume, 1);
    await carry({ ...machine, here, there }, volume, { to: from, isFileSystem: true });
    await sh(`echo new >${(await there.activate(volume, undefined, {})).path}/file`);
    const to = await snapshot(there, volume, 2);
    await carry({ ...machine, here: there, there: here }, volume, { from, to, isFileSystem: true });
    assert.equal(await sh(`cat ${(await here.activate(volume, undefined, {})).path}/file`), "new");
  });
});
