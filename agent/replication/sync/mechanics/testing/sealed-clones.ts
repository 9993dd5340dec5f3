/** Runs on a host with ZFS: sealed clones beside retention, a growth and a job's deletion. A pool stands for a node. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { testMachine } from "../../../../guests/drivers/testing/machines.ts";
import { localHost } from "../../../../host/index.ts";
import { openStorage } from "../../../../storage/drivers/testing/open-storage.ts";
import { run, syncNode } from "./index.ts";

const host = localHost();
const ref = { storage: "tank", vmid: 100, volume: "data", guest: "u", sizeBytes: 2 ** 23 };
const guest = { ...testMachine({ volumes: [ref] }), uid: ref.guest };
const sh = async (line: string) => (await host.run("sh", ["-ec", line], { timeoutMs: 120_000 })).stdout.trim();
const holds = async (path: string, data: Buffer) => data.equals((await readFile(path)).subarray(0, data.length));

async function write(path: string): Promise<Buffer> {
  const data = randomBytes(2 ** 20);
  await writeFile(path, data, { flag: "r+", flush: true });
  return data;
}

/** @param listing a command that lists what the target's storage holds */
async function play(settings: (node: string) => Parameters<typeof openStorage>[1], listing: string): Promise<void> {
  const nodeOf = (name: string) => syncNode(name, host, openStorage(host, settings(name)), () => guest);
  const [n1, n2] = [await nodeOf("n1"), await nodeOf("n2")];
  const { clones, incoming, recoveryPoints, replication, type } = n2.pool;
  assert.ok(clones && incoming && recoveryPoints && replication);
  await n1.drivers.provision(guest, new Set([ref.volume]));
  /** @returns how many snapshots the copy has afterwards */
  const replicate = async () => {
    await write((await n1.pool.activate(ref, ref.guest)).path);
    await run(n1, n2);
    return (await n2.pool.inspect([ref]))[0]?.versions.length;
  };

  await replicate();
  await clones.create(ref);
  await replicate();
  assert.equal(await replicate(), type === "ZFS" ? 2 : 1, "a clone pins only its origin");
  if (type === "ZFS") {
    assert.equal(await clones.whyNotDurable?.(), undefined);
    await sh("zfs set sync=disabled n2");
    assert.match((await clones.whyNotDurable?.()) ?? "", /sync=disabled/);
    await sh("zfs inherit sync n2");
  }
  await clones.remove(ref);
  assert.equal(await replicate(), 1, "the origin is pruned after its clone");

  const kept = await write((await clones.create(ref)).path);
  await clones.stage(ref);
  await incoming.drop(ref);
  assert.ok(((await clones.stagedBytes?.(ref)) ?? Infinity) >= kept.length);
  for (const _ of ["once", "again"]) await clones.keep(ref, ref.guest, Date.now());
  await clones.remove(ref);
  await replicate();
  await replication.remove(ref, "100-1");
  const [point, ...more] = await recoveryPoints.list();
  assert.ok(point && more.length === 0);
  assert.partialDeepStrictEqual(point, { guest: ref.guest, cause: "NodeLost", hasForeignData: false });
  assert.ok(await holds((await recoveryPoints.open(point.name)).path, kept), "the point outlasts its copy");
  await recoveryPoints.destroy(point.name);
  assert.doesNotMatch(await sh(listing), /vm-100/);

  // An interrupted run can leave one volume's copy larger than its clone.
  await replicate();
  const newest = await write((await clones.create(ref)).path);
  await n1.pool.grow(ref, 2 * ref.sizeBytes);
  await replicate();
  await clones.stage(ref);
  await incoming.keep(ref, undefined);
  await clones.remove(ref);
  assert.ok(await holds((await n2.pool.activate(ref, ref.guest)).path, newest));
}

for (const volumeFormat of ["File", "Block"] as const) {
  await sh(`zfs create n1/${volumeFormat}; zfs create n2/${volumeFormat}`);
  const listing = `zfs list -Hr -t all -o name n2/${volumeFormat}`;
  await play((node) => ({ name: "tank", type: "ZFS", dataset: `${node}/${volumeFormat}`, volumeFormat }), listing);
  process.stdout.write(`${volumeFormat} passed\n`);
}
await sh("mkdir /srv/btrfs/n1 /srv/btrfs/n2");
await play((node) => ({ name: "tank", type: "Btrfs", path: `/srv/btrfs/${node}` }), "find /srv/btrfs/n2");
process.stdout.write("btrfs passed\n");
process.exit();
