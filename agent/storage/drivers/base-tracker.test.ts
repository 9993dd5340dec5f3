import assert from "node:assert/strict";
import { test } from "node:test";
import { BaseTracker, markUpdates } from "./base-tracker.ts";
import type { ReplicationStorage, VolumeState } from "./index.ts";
import { snapshotFixture } from "./testing/snapshot-fixture.ts";

const volume = { vmid: 100, volume: "root" };
const made = (id: string, of: { holds?: number; newestOn?: string[]; name?: string } = {}) =>
  snapshotFixture(volume, { name: `quorate-100-0-2026112${id}T000000Z`, id, order: Number(id), ...of });

test("the new mark of a node is stored before its old one is removed: its base is never without a mark", () => {
  const snapshots = [made("1", { newestOn: ["n2", "n3"] }), made("2")];
  const changes = markUpdates(snapshots, [{ node: "n2", id: "2" }]);
  assert.deepEqual(
    changes.map(({ version, newestOn }) => [version.id, ...newestOn]),
    [
      ["2", "n2"],
      ["1", "n3"],
    ],
  );
});

test("after a run no hold of its job is on what others made, a user's snapshot that was the base included", async () => {
  const released: string[] = [];
  const storage = {
    release: async (_: unknown, job: string, names: string[]) => void released.push(...names.map((n) => `${job} ${n}`)),
  } as unknown as ReplicationStorage;
  const others = { counts: () => true };
  const baseTracker = new BaseTracker({ storage, volume, job: "100-0", source: "n1", target: "n2", others });
  const mine = made("1", { name: "mine", holds: 1 });
  const foreign = made("2", { name: "theirs", holds: 2 });
  const other = made("3", { name: "quorate-100-1-20261121T000000Z", holds: 2 });
  const state: VolumeState = { id: volume, exists: true, versions: [mine, foreign, other, made("4", { holds: 2 })] };
  await baseTracker.release(state, mine);
  assert.deepEqual(released, ["100-0 mine", "100-0 quorate-100-1-20261121T000000Z"]);
});
