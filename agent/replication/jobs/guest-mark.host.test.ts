import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { zfsFiles } from "../../storage/drivers/testing/under-test.ts";
import { replicate } from "./run.ts";
import { scribble, TwoNodes, volumeRef } from "./testing/index.ts";

const { skip } = zfsFiles;
const MIB = 1024 * 1024;
const root = volumeRef("root", 600);
let lab: TwoNodes;

before(async () => {
  if (skip) return;
  lab = await TwoNodes.start({ n1: 256 * MIB, n2: 256 * MIB });
  await lab.n1.storage.ensureVolume(root, { sizeBytes: 4 * MIB, guest: "u600" });
});

after(async () => {
  if (!skip) await lab[Symbol.asyncDispose]();
});

async function run(): Promise<{ name: string; id: string }> {
  await scribble(lab.n1, root, { mib: 1 });
  const request = { job: "600-0", source: "n1", target: "n2", volumes: [root] };
  const result = await replicate({ ...request, retention: { source: 9, target: 9 } }, lab.parts(lab.n1, lab.n2));
  assert.ok(result.outcome === "Succeeded", result.log.join("\n"));
  return { name: result.snapshot, id: result.volumes[0]?.id ?? "" };
}

const onTarget = async () => (await lab.n2.storage.inspect([root]))[0];

test("a copy records its Guest after a full run, an incremental run and a rollback", {
  skip,
}, async () => {
  const first = await run();
  // As of an earlier version.
  await lab.n2.machine.zfs("inherit", "dev.quorate:guest", "tank/guests/vm-600-root");
  assert.equal((await onTarget())?.guest, undefined);
  await run();
  assert.equal((await onTarget())?.guest, "u600");
  const before = await onTarget();
  await run();
  assert.equal((await onTarget())?.incarnation, before?.incarnation, "a difference makes no other volume of it");
  await lab.n2.storage.replication?.rollBackWithRecoveryPoint(root, "600-0", first, Date.UTC(2026, 10, 21));
  assert.equal((await onTarget())?.guest, "u600");
  assert.notEqual((await onTarget())?.incarnation, before?.incarnation);
  await lab.n2.storage.replication?.remove(root, "600-0");
  await run();
  assert.deepEqual([(await onTarget())?.guest, (await onTarget())?.replicaOf], ["u600", "600-0"]);
  await assert.rejects(lab.n2.storage.requireGuest(root, "u601"), { reason: "OtherGuest" });
});

test("a copy regains its name wherever its rollback was interrupted", {
  skip,
}, async () => {
  const dataset = "tank/guests/vm-600-root";
  const staged = "tank/guests/.quorate-recv/vm-600-root";
  const storage = lab.n2.storage.replication;
  for (const promoted of [false, true]) {
    const base = await run();
    const newer = await run();
    const marks = ["-o", "canmount=noauto", "-o", "readonly=on", "-o", "dev.quorate:replica=600-0"];
    await lab.n2.machine.zfs("clone", ...marks, `${dataset}@${base.name}`, staged);
    assert.equal(await storage?.finishRecoveryPoint(root), false, "it has its name");
    await storage?.setAside(root, Date.UTC(2026, 10, promoted ? 22 : 23));
    if (promoted) await lab.n2.machine.zfs("promote", staged);
    assert.equal(await storage?.finishRecoveryPoint(root), true);
    assert.equal(await storage?.finishRecoveryPoint(root), false);
    const state = await onTarget();
    assert.equal(state?.versions.at(-1)?.id, base.id);
    assert.equal(state?.replicaOf, "600-0");
    // The other side of the branch is there as well.
    const kept = await lab.n2.machine.zfs("list", "-H", "-t", "snapshot", "-o", "name");
    assert.match(kept, new RegExp(`kept-vm-600-root-[^@]*@${newer.name}`));
    await lab.n2.machine.zfs("rename", dataset, `${dataset}-aside-${promoted}`);
  }
});

test("an interrupted receive is not mistaken for a copy that lost its name", { skip }, async () => {
  await lab.n2.machine.zfs("create", "tank/guests/.quorate-recv/vm-600-root");
  assert.equal(await lab.n2.storage.replication?.finishRecoveryPoint(root), false);
  assert.equal((await onTarget())?.exists, false);
});
