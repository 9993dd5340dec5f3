import assert from "node:assert/strict";
import { cpSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { test } from "node:test";
import { removeCopies } from "./removal.ts";
import { replicate } from "./run.ts";
import { root, ToyNodes } from "./testing/toy-nodes.ts";

const job = "100-0";

/** The guest runs on n1 and has a copy on n2. */
async function replicated(nodes: ToyNodes) {
  const { n1, n2 } = nodes;
  const parts = nodes.parts(n1, n2, (await nodes.serve(n2)).port);
  const send = async (text: string) => {
    await nodes.write(n1, text);
    const result = await replicate({ job, source: "n1", target: "n2", volumes: [root] }, parts);
    assert.ok(result.outcome === "Succeeded", result.log.join("\n"));
  };
  const remove = (target = parts.target, run = async () => assert.fail("no run is needed")) =>
    removeCopies({
      job,
      source: "n1",
      targets: ["n2"],
      nodes: ["n1", "n2"],
      mayHave: [],
      volumes: [root],
      storage: parts.storage,
      client: async () => target,
      send: run,
    });
  await send("the only data");
  return { send, remove, target: parts.target };
}

test("a copy is removed while the source has all its data", async () => {
  await using nodes = await ToyNodes.start();
  const { remove } = await replicated(nodes);
  await nodes.write(nodes.n1, "newer");
  assert.deepEqual(await remove(), []);
  assert.equal((await nodes.n2.storage.inspect([root]))[0]?.exists, false);
});

test("a copy with one written block, as after a rollback of a zvol, is removed only after a run has cleared it", async () => {
  await using nodes = await ToyNodes.start();
  const { remove, target } = await replicated(nodes);
  let writtenBytes = 2 ** 20;
  const written = {
    describe: async (volumes) => (await target.describe(volumes)).map((copy) => ({ ...copy, writtenBytes })),
    remove: (...asked) => target.remove(...asked),
  };
  await assert.rejects(remove(written), { reason: /Diverged|TargetModified/ });
  writtenBytes = 8192;
  await assert.rejects(
    remove(written, async () => {}),
    { reason: "Diverged" },
  );
  assert.equal((await nodes.n2.storage.inspect([root]))[0]?.exists, true);
  await remove(written, async () => (writtenBytes = 0));
  assert.equal((await nodes.n2.storage.inspect([root]))[0]?.exists, false);
});

test("a copy on a former storage is set aside, unless it may have the newest data", async (t) => {
  const setAside = t.mock.fn();
  const copy = { exists: true, replicaOf: job, versions: [{ stamp: { run: 2 } }] };
  const describe = async ([{ storage }]) => [storage === "former" ? copy : { exists: false }];
  const removeWith = (disk) =>
    removeCopies({
      ...{ job, source: "n1", targets: ["n2"], nodes: ["n1", "n2"], volumes: [root], strayStorages: ["former"] },
      storage: () => ({ inspect: async () => [disk] }),
      client: async () => ({ describe, setAside, remove: async () => {} }),
    });
  for (const disk of [{ exists: false }, { exists: true }, copy, { exists: true, stamp: { run: 1 } }])
    await assert.rejects(removeWith(disk), { reason: "DataMissing" });
  await removeWith({ exists: true, stamp: { run: 2 } });
  assert.equal(setAside.mock.callCount(), 1);
});

test("a copy from an interrupted move to the current storage is set aside, unless it is newer", async () => {
  const calls = [];
  const volume = (id, run) => ({
    id: root,
    exists: true,
    stamp: { run },
    versions: [{ id, name: id, stamp: { run } }],
  });
  const removeWith = (disk) =>
    removeCopies({
      ...{ job, source: "n1", targets: ["n2"], nodes: ["n1", "n2"], volumes: [root], strayStorages: [root.storage] },
      storage: () => ({ inspect: async () => [disk] }),
      client: async () => ({
        describe: async () => [{ ...volume("first attempt", 2), replicaOf: job }],
        setAside: async () => calls.push("setAside"),
        remove: async () => calls.push("remove"),
      }),
    });
  await assert.rejects(removeWith(volume("second attempt", 1)), { reason: "NoCommonBase" });
  await removeWith(volume("second attempt", 3));
  assert.deepEqual(calls, ["setAside", "remove"]);
});

const losses: [what: string, reason: string, after: (nodes: ToyNodes) => unknown][] = [
  ["is missing", "StorageMissing", () => {}],
  ["was recreated empty", "DataMissing", ({ n1 }) => mkdirSync(n1.path)],
  [
    "was recreated with an empty disk",
    "NoCommonBase",
    ({ n1 }) => {
      mkdirSync(n1.path);
      return n1.storage.ensureVolume(root, { sizeBytes: 4096, guest: root.guest });
    },
  ],
];
for (const [what, reason, after] of losses)
  test(`the only copy stays when the pool of the source ${what}`, async () => {
    await using nodes = await ToyNodes.start();
    const { remove } = await replicated(nodes);
    rmSync(nodes.n1.path, { recursive: true });
    await after(nodes);
    await assert.rejects(remove(), { reason });
    assert.equal(await nodes.takeOver(nodes.n2), "the only data");
  });

test("a copy stays when the pool of the source was restored from an older backup", async () => {
  await using nodes = await ToyNodes.start();
  const { send, remove } = await replicated(nodes);
  const { path } = nodes.n1;
  cpSync(path, `${path}.backup`, { recursive: true });
  await send("after the backup");
  rmSync(path, { recursive: true });
  renameSync(`${path}.backup`, path);
  await assert.rejects(remove(), /vm-100-root on n2 has data that the guest's disk on n1 lacks/);
  assert.equal(await nodes.takeOver(nodes.n2), "after the backup");
});
