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
import { fixtureOf } from "./fixtures.ts";
import { FIRST, LATEST, NUMBERED, RELEASED } from "./release.ts";

const optionsOf = (properties) => Object.entries(properties).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
const stampOf = ({ "dev.quorate:stamp": text }) => text && JSON.parse(text);

it("reads each dataset's owner and role, and each snapshot's job and marks", {
  skip: zfsFuseMissing(),
}, async () => {
  await using node = await startZfsFuseHost({ poolBytes: 128 * 1024 * 1024 });
  const all = [...NUMBERED, RELEASED, FIRST].flatMap((commit) =>
    Object.entries(fixtureOf(commit).hosts).map(([host, { datasets }]) => ({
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

/** Does what a failover does with a volume of db1. @returns the disk that the guest would start from */
async function promoteClone(host, settings, volume) {
  const [storage, id] = [openStorage(host, settings, "n2"), { vmid: 910, volume }];
  await storage.clones.stage(id);
  await storage.incoming.keep(id, undefined);
  await storage.clones.remove(id);
  const guest = fixtureOf(LATEST).running.find(({ kind, metadata }) => kind === "Guest" && metadata.name === "db1");
  return readFileSync(host.path((await storage.activate(id, guest.metadata.uid)).path));
}

it(`fails over to a synchronous clone that ${LATEST} left on ZFS`, { skip: zfsFuseMissing() }, async () => {
  await using node = await startZfsFuseHost({ poolBytes: 128 * 2 ** 20 });
  const { datasets, origins } = fixtureOf(LATEST).hosts.n2;
  for (const [name, properties] of Object.entries(datasets)
    .filter(([name]) => name.includes("vm-910-root"))
    .sort(([a], [b]) => Number(a in origins) - Number(b in origins))) {
    if (name.includes("@")) {
      await node.zfs("snapshot", ...optionsOf(properties), name);
      continue;
    }
    await node.zfs(...(name in origins ? ["clone", "-p", origins[name]] : ["create", "-p"]), name);
    const folder = (await node.zfs("get", "-H", "-o", "value", "mountpoint", name)).trim();
    writeFileSync(node.host.path(`${folder}/disk.raw`), name.endsWith("/sync-vm-910-root") ? CURRENT : STALE);
    await node.zfs("unmount", name);
    for (const [property, value] of Object.entries(properties)) await node.zfs("set", `${property}=${value}`, name);
  }
  assert.ok(
    CURRENT.equals(await promoteClone(node.host, { name: "tank", type: "ZFS", dataset: "tank/guests" }, "root")),
  );
  assert.doesNotMatch(await node.zfs("list", "-H", "-o", "name"), /sync-/);
});

it(`fails over to a synchronous clone that ${LATEST} left on btrfs`, { skip: btrfsMissing() }, async () => {
  await using node = await startBtrfsNode(256 * 2 ** 20);
  const [{ host }, path] = [node, "/run/pool/guests"];
  const btrfs = async (...args) => (await host.run("btrfs", args, { timeoutMs: 60_000 })).stdout;
  const { files, subvolumes } = fixtureOf(LATEST).hosts.n2;
  for (const name of subvolumes.filter((name) => name.includes("vm-910-extra"))) {
    mkdirSync(host.path(dirname(`${path}/${name}`)), { recursive: true });
    await btrfs("subvolume", "create", `${path}/${name}`);
    writeFileSync(host.path(`${path}/${name}/disk.raw`), name === ".quorate-sync/vm-910-extra" ? CURRENT : STALE);
  }
  writeFileSync(host.path(`${path}/vm-910-extra/volume.json`), files["/srv/btrfs/vm-910-extra/volume.json"]);
  assert.ok(CURRENT.equals(await promoteClone(host, { name: "trees", type: "Btrfs", path }, "extra")));
  assert.doesNotMatch(await btrfs("subvolume", "list", path), /quorate-sync/);
});
