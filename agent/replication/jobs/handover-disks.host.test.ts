import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../lib/clock.ts";
import { stampOfRun } from "../../storage/drivers/index.ts";
import { anyStorage } from "../../storage/drivers/testing/under-test.ts";
import { recoverHandover } from "./handover-disks.ts";
import { ReverseReplication } from "./reverse-replication.ts";
import { replicate } from "./run.ts";
import { checksum, scribble, succeeded, TwoNodes, volumeRef } from "./testing/index.ts";

const { skip } = anyStorage;
const MIB = 2 ** 20;
const volumes = [volumeRef("root"), volumeRef("data")];

test("a failover in the first reverse run has all writes up to the handover, also if interrupted", {
  skip,
}, async () => {
  await using lab = await TwoNodes.start({ n1: 256 * MIB, n2: 256 * MIB });
  const { n1, n2 } = lab;
  const { storage, machine } = n1;
  // Recovery point names have a resolution of one second.
  let wallMs = Date.now();
  const clock = { wallMs: () => (wallMs += 1000) };
  const parts = { host: machine.host, clock, log: { warn: assert.fail }, storages: { of: () => storage } };
  const sums = (node) => Promise.all(volumes.map((ref) => checksum(node, ref)));
  const run = async () => {
    const request = { job: "100-2", source: "n1", target: "n2", volumes };
    return succeeded(await replicate(request, { ...lab.parts(n1, n2), clock: systemClock }));
  };
  for (const ref of volumes) {
    await storage.ensureVolume(ref, { sizeBytes: 4 * MIB, guest: ref.guest });
    await storage.replication.stamp(ref, stampOfRun(1, wallMs));
  }
  await run();
  for (const ref of volumes) await scribble(n1, ref, { mib: 1 });
  const atHandover = await sums(n1);
  const snapshots = (await storage.inspect(volumes)).map(({ id, versions }) => [id.volume, versions.at(-1).id]);
  const reverseReplication = new ReverseReplication({
    ...parts,
    report: async () => {},
    guest: () => ({ status: { run: { number: 2 } } }),
  });
  const behind = { guest: "web1", target: "n2", run: 2, volumes, replicated: [], left: async () => {} };
  reverseReplication.expect(100, { ...behind, versions: Object.fromEntries(snapshots) });
  await reverseReplication.begins(100, "n2", () => true);
  assert.notDeepEqual(await sums(n1), atHandover);

  const failing = { of: () => (calls++ < 5 ? storage : undefined) };
  let calls = 0;
  await assert.rejects(recoverHandover({ ...parts, storages: failing }, 100, "u100"), /"data" did not get its data/);
  await recoverHandover(parts, 100, "u100");
  assert.deepEqual(await sums(n1), atHandover);
  const ranks = (await storage.inspect(volumes)).map(({ stamp }) => [stamp.run, stamp.final]);
  assert.deepEqual(ranks, Array(2).fill([1, true]));

  await scribble(n1, volumes[0], { mib: 1 });
  const later = await sums(n1);
  await recoverHandover(parts, 100, "u100");
  const kinds = (await run()).volumes.map(({ kind }) => kind);
  assert.deepEqual([await sums(n2), kinds], [later, ["incremental", "incremental"]]);
});
