/** The datasets, snapshots and marks of earlier releases, recreated on ZFS and btrfs, and opened by the drivers. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { it } from "node:test";
import {
  btrfsMissing,
  startBtrfsNode,
  startZfsFuseHost,
  zfsFuseMissing,
} from "../../agent/storage/drivers/testing/index.ts";
import { openStorage } from "../../agent/storage/drivers/testing/open-storage.ts";
import { allHostsOf, fixtureOf } from "./fixtures.ts";
import { FIRST, LATEST, NUMBERED, RELEASED, WITH_CLONES } from "./release.ts";

const optionsOf = (properties) => Object.entries(properties).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
/** The stored stamp as it is read: the run that a live migration continued becomes its ancestry. */
function stampOf({ "dev.quorate:stamp": text }) {
  if (text === undefined) return undefined;
  const { continues, ...stamp } = JSON.parse(text);
  return continues === undefined ? stamp : { ...stamp, ancestry: `@${continues},` };
}

it("reads each dataset's owner and role, and each snapshot's job and marks", {
  skip: zfsFuseMissing(),
}, async () => {
  await using node = await startZfsFuseHost({ poolBytes: 128 * 1024 * 1024 });
  const all = [...NUMBERED, RELEASED, FIRST].flatMap((commit) =>
    allHostsOf(fixtureOf(commit)).map(([host, { datasets }]) => ({
      parent: `tank/${commit}-${host}`,
      datasets,
    })),
  );
  for (const { parent, datasets } of all) {
    await node.zfs("create", parent);
    const first = Object.keys(datasets).find((name) => name.startsWith("tank/guests/vm-"));
    const recorded = Object.entries(datasets).filter(([name]) => name.split("@")[0] === first);
    for (const [name, properties] of recorded) {
      await node.zfs(
        name.includes("@") ? "snapshot" : "create",
        ...optionsOf(properties),
        name.replace("tank/guests", parent),
      );
    }
    const [[name = "", marks = {}] = [], ...snapshots] = recorded;
    const id = { vmid: Number(/vm-(\d+)-root$/.exec(name)?.[1]), volume: "root" };
    const storage = openStorage(node.host, { name: "tank", type: "ZFS", dataset: parent });
    assert.deepEqual(
      (await storage.list()).map((volume) => volume.id),
      [id],
      parent,
    );
    const [state] = await storage.inspect([id]);
    assert.ok(state?.guest !== undefined && snapshots.length > 0, parent);
    assert.deepEqual(
      [state.guest, state.replicaOf, state.tookOverAt?.toString(), state.stamp],
      [marks["dev.quorate:guest"], marks["dev.quorate:replica"], marks["dev.quorate:took-over-at"], stampOf(marks)],
      parent,
    );
    assert.deepEqual(
      state.versions.map((version) => [
        `${name}@${version.name}`,
        version.job,
        version.newestOn?.join(),
        version.stamp,
      ]),
      snapshots.map(([each, set]) => [
        each,
        /@quorate-(\d+-\w+)-/.exec(each)?.[1],
        set["dev.quorate:newest-on"],
        stampOf(set),
      ]),
      parent,
    );
  }
});

const [STALE, CURRENT] = ["s", "c"].map((byte) => Buffer.alloc(2 ** 20, byte));
const TANK = { name: "tank", type: "ZFS", dataset: "tank/guests" };
const TREES = { name: "trees", type: "Btrfs", path: "/run/pool/guests" };

/** Recreates the datasets of a volume. The disk of the one named `newest` differs from the others. */
async function recreateOnZfs(node, { datasets, origins }, volume, newest) {
  for (const [name, properties] of Object.entries(datasets)
    .filter(([name]) => name.includes(volume))
    .sort(([a], [b]) => Number(a in origins) - Number(b in origins))) {
    if (name.includes("@")) {
      await node.zfs("snapshot", ...optionsOf(properties), name);
      continue;
    }
    await node.zfs(...(name in origins ? ["clone", "-p", origins[name]] : ["create", "-p"]), name);
    const folder = (await node.zfs("get", "-H", "-o", "value", "mountpoint", name)).trim();
    writeFileSync(node.host.path(`${folder}/disk.raw`), name === `${TANK.dataset}/${newest}` ? CURRENT : STALE);
    await node.zfs("unmount", name);
    for (const [property, value] of Object.entries(properties)) await node.zfs("set", `${property}=${value}`, name);
  }
}

const btrfs = async (host, ...args) => (await host.run("btrfs", args, { timeoutMs: 60_000 })).stdout;

/** Recreates the subvolumes and records of a volume. The disk of the one named `newest` differs from the others. */
async function recreateOnBtrfs(host, { files, subvolumes }, volume, newest) {
  for (const name of subvolumes.filter((name) => name.includes(volume))) {
    mkdirSync(host.path(dirname(`${TREES.path}/${name}`)), { recursive: true });
    await btrfs(host, "subvolume", "create", `${TREES.path}/${name}`);
    writeFileSync(host.path(`${TREES.path}/${name}/disk.raw`), name === newest ? CURRENT : STALE);
  }
  for (const [path, text] of Object.entries(files))
    if (path.startsWith("/srv/btrfs/") && path.includes(volume))
      writeFileSync(host.path(path.replace("/srv/btrfs", TREES.path)), text);
}

const guestOf = (objects, name) => objects.find(({ kind, metadata }) => kind === "Guest" && metadata.name === name);

/** Does what a failover does with a volume. @returns the disk that the guest would start from */
async function promoteClone(host, settings, guest, volume) {
  const [storage, id] = [openStorage(host, settings, "n2"), { vmid: guest.status.vmid, volume }];
  await storage.clones.stage(id);
  await storage.incoming.keep(id, undefined);
  await storage.clones.remove(id);
  return readFileSync(host.path((await storage.activate(id, guest.metadata.uid)).path));
}

/** The clones of db1 were in sync, and those of db2 sealed. */
const CLONED = [...WITH_CLONES.map((commit) => [commit, "db1"]), [LATEST, "db2"]];

for (const [commit, name] of CLONED) {
  const { hosts, running } = fixtureOf(commit);
  const guest = guestOf(running, name);
  const [root, extra] = ["root", "extra"].map((volume) => `vm-${guest.status.vmid}-${volume}`);

  it(`fails over to the clone of ${name} that ${commit} left on ZFS`, { skip: zfsFuseMissing() }, async () => {
    await using node = await startZfsFuseHost({ poolBytes: 128 * 2 ** 20 });
    await recreateOnZfs(node, hosts.n2, root, `sync-${root}`);
    assert.ok(CURRENT.equals(await promoteClone(node.host, TANK, guest, "root")));
    assert.doesNotMatch(await node.zfs("list", "-H", "-o", "name"), /sync-/);
  });

  it(`fails over to the clone of ${name} that ${commit} left on btrfs`, { skip: btrfsMissing() }, async () => {
    await using node = await startBtrfsNode(256 * 2 ** 20);
    await recreateOnBtrfs(node.host, hosts.n2, extra, `.quorate-sync/${extra}`);
    assert.ok(CURRENT.equals(await promoteClone(node.host, TREES, guest, "extra")));
    assert.doesNotMatch(await btrfs(node.host, "subvolume", "list", TREES.path), /quorate-sync/);
  });
}

const { returned } = fixtureOf(LATEST);
const web1 = guestOf(returned.objects, "web1");

/** The name on n1's storage of the recovery point that the failover of web1 left. */
function pointOn({ name }) {
  const points = returned.objects.filter(({ kind }) => kind === "RecoveryPoint").map(({ spec }) => spec.location);
  return points.find(({ node, storage }) => node === "n1" && storage === name).branch;
}

async function requirePoint(host, settings) {
  const { recoveryPoints } = openStorage(host, settings, "n1");
  const name = pointOn(settings);
  assert.deepEqual(
    (await recoveryPoints.list()).map((point) => [point.name, point.guest, point.cause, point.hasForeignData]),
    [[name, web1.metadata.uid, "NodeLost", false]],
  );
  const { path, basePath } = await recoveryPoints.open(name);
  assert.ok(CURRENT.equals(readFileSync(host.path(path))) && STALE.equals(readFileSync(host.path(basePath))));
  await recoveryPoints.close(name);
}

it(`opens the recovery point that a failover of ${LATEST} left on ZFS`, { skip: zfsFuseMissing() }, async () => {
  await using node = await startZfsFuseHost({ poolBytes: 128 * 2 ** 20 });
  await recreateOnZfs(node, returned.hosts.n1, `vm-${web1.status.vmid}-root`, pointOn(TANK));
  await requirePoint(node.host, TANK);
});

it(`opens the recovery point that a failover of ${LATEST} left on btrfs`, { skip: btrfsMissing() }, async () => {
  await using node = await startBtrfsNode(256 * 2 ** 20);
  await recreateOnBtrfs(node.host, returned.hosts.n1, `vm-${web1.status.vmid}-records`, `${pointOn(TREES)}/last`);
  await requirePoint(node.host, TREES);
});
