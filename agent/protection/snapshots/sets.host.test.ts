import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { systemClock } from "../../../lib/clock.ts";
import { replicate, SnapshotMutex } from "../../replication/jobs/index.ts";
import {
  checksum,
  diskOf,
  recoveryPointsOn,
  scribble,
  shell,
  snapshots,
  succeeded,
  type TestNode,
  TwoNodes,
  volumeRef,
} from "../../replication/jobs/testing/index.ts";
import { stampOfRun } from "../../storage/drivers/index.ts";
import { anyStorage } from "../../storage/drivers/testing/under-test.ts";
import { ConsistentSets } from "./index.ts";
import { readJournal } from "./restore-journal.ts";
import { fillVolume } from "./volume-fill.ts";

const MIB = 1024 * 1024;
const [root, data] = [volumeRef("root"), volumeRef("data")];
const volumes = [root, data];
const { signal } = new AbortController();

describe("a user's snapshot sets", anyStorage, () => {
  let lab: TwoNodes;
  const taken: { name: string; sums: string[] }[] = [];
  const setsOn = ({ machine: { host }, storage }: TestNode) =>
    new ConsistentSets(
      { host, clock: systemClock },
      { storage: () => storage, snapshotMutex: (vmid) => SnapshotMutex.of(host, vmid) },
    );
  const sums = async (node: TestNode) => [await checksum(node, root), await checksum(node, data)];
  const run = (from: TestNode, to: TestNode, skipsUnchanged = false) =>
    replicate(
      {
        job: "100-2",
        jobs: ["100-2"],
        nodes: ["n1", "n2"],
        mayHave: ["n1", "n2"],
        source: from.name,
        target: to.name,
        volumes,
        skipsUnchanged,
      },
      lab.parts(from, to),
    );
  const ofUser = async (node: TestNode) => (await snapshots(node, data)).filter((name) => name.includes("-user-"));
  const set = (i: number) => taken[i] ?? assert.fail("it was not taken");

  async function take(node: TestNode): Promise<void> {
    for (const volume of volumes) await scribble(node, volume, { mib: 1, at: taken.length });
    const { name } = await setsOn(node).take("user", volumes, { quiesce: async () => async () => {} });
    taken.push({ name, sums: await sums(node) });
  }

  before(async () => {
    lab = await TwoNodes.start();
    for (const node of [lab.n1, lab.n2]) await shell(node, "mount -t tmpfs tmpfs /var/lib");
    for (const volume of volumes) {
      await lab.n1.storage.ensureVolume(volume, { sizeBytes: 8 * MIB, guest: "u100" });
      await scribble(lab.n1, volume, { mib: 8 });
      await lab.n1.storage.replication?.stamp(volume, stampOfRun(1, Date.now()));
    }
  });
  after(() => lab?.[Symbol.asyncDispose]());

  it("are sent with full and incremental runs, survive the job's cleanup, and can be read on the copy", async () => {
    await take(lab.n1);
    succeeded(await run(lab.n1, lab.n2));
    await take(lab.n1);
    succeeded(await run(lab.n1, lab.n2));
    const opened = await setsOn(lab.n2).open({ name: set(0).name, volumes }, "test");
    succeeded(await run(lab.n1, lab.n2));
    for (const node of [lab.n1, lab.n2]) assert.deepEqual(await ofUser(node), [set(0).name, set(1).name]);
    assert.equal(await shell(lab.n2, `md5sum <${opened.get("data")}`), set(0).sums[1]);
    await setsOn(lab.n2).close(volumes, "test");
  });

  it("travel with their stamp, also while runs are skipped because nothing is written", async () => {
    assert.equal(succeeded(await run(lab.n1, lab.n2, true)).bytes, 0);
    const { name } = await setsOn(lab.n1).take("backup", volumes, { quiesce: async () => async () => {} });
    succeeded(await run(lab.n1, lab.n2, true));
    const [copy] = await lab.n2.storage.inspect([data]);
    assert.equal(copy?.versions.find((snapshot) => snapshot.name === name)?.stamp?.run, 1);
  });

  it("give a drill a disk from a copy while runs continue", async () => {
    const { storage } = lab.n2;
    const clone = volumeRef("root", 200);
    await storage.snapshots?.link(clone, "u200", root, (await snapshots(lab.n2, root)).at(-1) ?? "");
    await storage.activate(clone, "u200");
    assert.equal(await checksum(lab.n2, clone), set(1).sums[0]);
    await scribble(lab.n2, clone, { mib: 1 });
    // Userland ZFS writes to the files of a read-only dataset, but does not hand them to the guest's user.
    await shell(lab.n2, `chown 2010000200 ${diskOf(clone)}`);
    succeeded(await run(lab.n1, lab.n2));
    await storage.destroy?.(clone);
    assert.deepEqual(
      (await storage.list()).map(({ id }) => id.vmid),
      [100, 100],
    );
    assert.deepEqual(await sums(lab.n2), set(1).sums);
  });

  it("are restored after a move, even if interrupted, and the next run is incremental", async () => {
    const { n1, n2 } = lab;
    succeeded(await run(n1, n2));
    for (const volume of volumes) await n1.storage.deactivate(volume);
    for (const volume of volumes) await n2.storage.activate(volume, "u100");
    const inherited = (await n2.storage.inspect([data]))[0]?.versions.filter(({ job }) => job === "100-user") ?? [];
    assert.deepEqual(
      inherited.map(({ holds }) => holds > 0),
      [true, true],
    );
    await take(n2);
    succeeded(await run(n2, n1));
    const journal = { vmid: 100, set: set(0).name, volumes, keptAt: Date.now() };
    const killed = { ...journal, volumes: [root, volumeRef("missing")] };
    await assert.rejects(setsOn(n2).restore(killed, signal));
    assert.deepEqual(await sums(n2), [set(0).sums[0], set(2).sums[1]]);
    assert.equal((await run(n2, n1)).outcome, "Failed", "a mixture is never replicated");
    await assert.rejects(setsOn(n2).release(volumes, set(0).name), /being restored/);

    await setsOn(n2).restore(journal, signal);
    assert.equal(await readJournal(n2.machine.host, 100), undefined);
    assert.deepEqual(await sums(n2), set(0).sums);
    const kept = await recoveryPointsOn(n2, 100);
    assert.deepEqual(kept.map((point) => point.checksum).sort(), set(2).sums.toSorted());
    const { bytes } = succeeded(await run(n2, n1));
    assert.ok(bytes < 6 * MIB, `${bytes} bytes for 4 MiB that differ`);
    assert.deepEqual(await sums(n1), set(0).sums);
    await setsOn(n2).restore({ ...journal, set: set(1).name, keptAt: journal.keptAt + 60_000 }, signal);
    assert.deepEqual(await sums(n2), set(1).sums);
  });

  it("fill a volume of another guest from a copy, and so does a recovery point", async () => {
    const [point = assert.fail()] = (await lab.n2.storage.recoveryPoints?.list()) ?? [];
    const object = {
      spec: { location: { node: "n2", storage: data.storage, branch: point.name } },
      status: { snapshotName: set(2).name, volumes: [{ name: "data", storageName: data.storage }] },
    };
    for (const [node, source, sum] of [
      [lab.n1, { snapshotName: "third", volumeName: "data" }, set(2).sums[1]],
      [lab.n2, { recoveryPointName: "kept" }, set(2).sums[point.volume.volume === "root" ? 0 : 1]],
    ] as const) {
      const parts = {
        node: node.name,
        host: node.machine.host,
        sets: setsOn(node),
        client: { get: async () => object },
        storages: { of: () => node.storage },
      };
      const ref = { ...volumeRef("restored", 300), sizeBytes: 8 * MIB };
      const order = { guest: { metadata: { uid: "u300" } }, ref, source, signal, check: () => {} };
      await fillVolume(parts, order, async () => {});
      assert.equal(await checksum(node, ref), sum);
    }
  });

  it("stay on the copy when the guest's own disks lack them, unlike those of backups", async () => {
    const ofBackups = async (node: TestNode) =>
      (await snapshots(node, data)).filter((name) => name.includes("-backup-"));
    for (const name of [set(0).name, ...(await ofBackups(lab.n2))]) await setsOn(lab.n2).release(volumes, name);
    assert.equal((await ofBackups(lab.n1)).length, 1);
    succeeded(await run(lab.n2, lab.n1));
    assert.deepEqual([await ofUser(lab.n1), await ofBackups(lab.n1)], [taken.map(({ name }) => name), []]);
  });
});
