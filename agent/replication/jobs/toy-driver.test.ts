import assert from "node:assert/strict";
import { test } from "node:test";
import { replicate } from "./run.ts";
import { root, ToyNodes } from "./testing/toy-nodes.ts";

/**
 * The test of docs/internals/architecture.md, "Extending Quorate": a storage driver that nobody outside of its
 * folder knows of.
 */
test("a storage driver that is one folder and one line in the registry is replicated, taken over from and replicated back", async () => {
  await using nodes = await ToyNodes.start();
  const { n1, n2 } = nodes;
  const [one, two] = [await nodes.serve(n1), await nodes.serve(n2)];
  const run = async (from: typeof n1, to: typeof n1, port: number) => {
    const request = { job: "100-0", source: from.name, target: to.name, volumes: [root] };
    const result = await replicate(request, nodes.parts(from, to, port));
    assert.ok(result.outcome === "Succeeded", result.log.join("\n"));
    return result.volumes.map(({ kind }) => kind).join();
  };
  await nodes.write(n1, "first");
  assert.equal(await run(n1, n2, two.port), "full");
  await nodes.write(n1, "second");
  assert.equal(await run(n1, n2, two.port), "incremental");
  const [copy] = await n2.storage.inspect([root]);
  assert.deepEqual([copy?.replicaOf, copy?.guest, copy?.versions.length], ["100-0", root.guest, 1]);

  // n1 dies with what it wrote since, and comes back.
  await nodes.write(n1, "lost");
  assert.equal(await nodes.takeOver(n2), "second");
  await nodes.write(n2, "third");
  assert.equal(await run(n2, n1, one.port), "incremental", "what was lost is kept beside the copy, which goes on");
  assert.equal(await nodes.takeOver(n1), "third");
});
