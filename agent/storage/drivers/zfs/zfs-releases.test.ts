/**
 * Each recording is of a volume with a job's snapshot, which is held and marked, and a user's. On OpenZFS the first
 * also has a bookmark, and its stream to a second volume was cut. The tools of 2.3 ran on the modules of 2.1. The
 * OpenZFS recordings lack the property dev.quorate:stamp, and all lack dev.quorate:file-system: these were added to
 * their command lines by hand.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openStorage } from "../testing/open-storage.ts";
import { recordings } from "../testing/recordings.ts";

const [root, data] = [
  { vmid: 100, volume: "root" },
  { vmid: 100, volume: "data" },
];
const STORAGE = { name: "tank", type: "ZFS", dataset: "tank/guests" } as const;

for (const { release, play } of recordings(import.meta.dirname)) {
  const ofOpenZfs = <T>(value: T) => (release.startsWith("openzfs") ? value : undefined);

  test(`${release}: snapshots, marks, holds and what the pool can do are read`, async () => {
    using host = play();
    const storage = openStorage(host, STORAGE);
    const [state, missing] = await storage.inspect([root, data]);
    const [{ id, name, job, holds, newestOn } = assert.fail(), users] = state?.versions ?? [];
    assert.deepEqual([state?.guest, job, holds, newestOn], ["u100", "100-2", 1, ["n2", "n3"]]);
    assert.equal(state?.versions[0]?.stamp?.sequence, ofOpenZfs(true) ? undefined : 7);
    assert.deepEqual([users?.name, users?.job, users?.writtenBytes], ["0", undefined, ofOpenZfs(0)]);
    assert.deepEqual(state?.abilities, ofOpenZfs(["Resume", "Cursors", "Compressed", "LargeBlocks"]));
    assert.deepEqual(
      [missing?.exists, missing?.partial?.to, state?.cursors?.[0]?.id],
      [false, ofOpenZfs(id), ofOpenZfs(id)],
    );
    assert.deepEqual(await storage.replication?.holdsOn?.(root, [name]), ofOpenZfs([{ name, job }]) ?? []);
  });

  if (ofOpenZfs(true))
    test(`${release}: a resume token gets no other volume, snapshot or base, and nothing decrypted`, async () => {
      using host = play();
      const storage = openStorage(host, STORAGE);
      const [state, missing] = await storage.inspect([root, data]);
      const to = state?.versions[0] ?? assert.fail();
      const step = { to, resumeToken: missing?.partial?.token ?? "" };
      assert.deepEqual(storage.replication?.send(root, step).args, ["send", "-t", step.resumeToken]);
      assert.throws(() => storage.replication?.send(data, step), { reason: "StreamRefused" });
      for (const other of [
        { form: "Raw" },
        { from: to },
        { to: { ...to, id: "1" } },
        { resumeToken: "-R" },
        { resumeToken: "1-0-0-00" },
      ] as const)
        assert.throws(() => storage.replication?.send(root, { ...step, ...other }), { reason: "StreamRefused" });
    });
}
