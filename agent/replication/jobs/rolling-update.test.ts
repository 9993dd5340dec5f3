import assert from "node:assert/strict";
import { test } from "node:test";
import { localHost } from "../../host/index.ts";
import type { SendStep } from "../../storage/drivers/index.ts";
import type { ReplicationParts } from "./request.ts";
import { replicate } from "./run.ts";
import { root, ToyNodes } from "./testing/toy-nodes.ts";
import { oldVolume, Release1Client, startRelease1Server } from "./transfer/testing/release-1.ts";

const request = { job: "100-0", source: "n1", target: "n2", volumes: [root] };

test("the target is updated later than the source, in the middle of a run: that run fails, the next one continues from the copy", async () => {
  await using nodes = await ToyNodes.start();
  const { n1, n2 } = nodes;
  const old = await startRelease1Server(n2.storage, n2.identity);
  const parts = nodes.parts(n1, n2, old.port);
  const succeeds = async (with_: ReplicationParts) => {
    const result = await replicate(request, with_);
    assert.ok(result.outcome === "Succeeded", result.log.join("\n"));
    return result.volumes.map(({ kind }) => kind).join();
  };
  await nodes.write(n1, "first");
  assert.equal(await succeeds(parts), "full");
  await nodes.write(n1, "second");
  assert.equal(await succeeds(parts), "incremental");
  const [copy] = await n2.storage.inspect([root]);
  assert.deepEqual([copy?.guest, copy?.versions.length], [root.guest, 1], "tidied up as well");

  await nodes.write(n1, "third");
  const sending = Promise.withResolvers<void>();
  const watched = Object.assign(Object.create(parts.target), {
    session: parts.target.session.bind(parts.target),
    describe: parts.target.describe.bind(parts.target),
    receive: (stream: Parameters<typeof parts.target.receive>[0]) =>
      parts.target.receive({ ...stream, onBytes: () => sending.resolve() }),
  });
  const broken = replicate({ ...request, bytesPerSecond: 100_000 }, { ...parts, target: watched });
  await sending.promise;
  await old.close();
  const failure = await broken;
  assert.ok(failure.outcome === "Failed" && failure.class === "transient", JSON.stringify(failure));
  await nodes.serve(n2, old.port);
  // First the client that knew the old agent, as in an ongoing run, then a new client.
  assert.equal(await succeeds(parts), "incremental");
  assert.equal(await succeeds(nodes.parts(n1, n2, old.port)), "incremental");
  assert.equal(await nodes.takeOver(n2), "third");
});

test("the source is updated later than the target: its runs continue, and after its update so does the new agent", async () => {
  await using nodes = await ToyNodes.start();
  const { n1, n2 } = nodes;
  const { port } = await nodes.serve(n2);
  const old = new Release1Client(port, n1.identity);
  const volume = oldVolume(root);
  const storage = n1.storage.replication ?? assert.fail();
  const list = async () =>
    (await old.ask({ op: "list-snapshots", job: "100-0", volumes: [volume] })) as {
      exists: boolean;
      replicaOf?: string;
      snapshots: { name: string; guid: string; createTxg: number; newestOn?: string[] }[];
    }[];
  assert.equal(await old.ask({ op: "ping" }), "pong");
  assert.equal((await list())[0]?.exists, false);

  let base: SendStep["to"] | undefined;
  for (const [day, text] of ["first", "second"].entries()) {
    await nodes.write(n1, text);
    const name = `quorate-100-0-2026112${day}T000000Z`;
    await storage.snapshot([root], name, "100-0");
    const to = (await n1.storage.inspect([root]))[0]?.versions.at(-1) ?? assert.fail();
    const step = { to, ...(base === undefined ? {} : { from: base }) };
    const { command, args } = storage.send(root, step);
    await old.send(
      {
        job: "100-0",
        volume,
        toGuid: to.id,
        ...(base === undefined ? {} : { fromGuid: base.id }),
        marks: [{ node: "n1", guid: to.id }],
        guest: root.guest,
      },
      {
        job: "100-0",
        volume: root,
        step,
        produce: () => localHost().spawn(command, args, { stdio: ["ignore", "pipe", "pipe"] }),
        failure: (error) => error,
      },
    );
    base = to;
  }
  const [copy] = await list();
  assert.deepEqual([copy?.replicaOf, copy?.snapshots.map(({ newestOn }) => newestOn)], ["100-0", [[], ["n1"]]]);
  const [first] = copy?.snapshots ?? [];
  assert.deepEqual(
    await old.ask({
      op: "destroy-snapshots",
      job: "100-0",
      volume,
      snapshots: [{ name: first?.name ?? "", guid: first?.guid ?? "" }],
    }),
    { kept: [] },
  );

  await nodes.write(n1, "third");
  const result = await replicate(request, nodes.parts(n1, n2, port));
  assert.ok(result.outcome === "Succeeded", result.log.join("\n"));
  assert.equal(result.volumes[0]?.kind, "incremental");
  assert.equal(await nodes.takeOver(n2), "third");
});
