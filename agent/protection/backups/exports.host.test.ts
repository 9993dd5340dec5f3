/** Exports in a real restic repository. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resticBinary } from "../../../e2e/tools/index.ts";
import { btrfsMissing, startBtrfsNode } from "../../storage/drivers/testing/index.ts";
import { expiredExports } from "./exports.ts";
import { newestExport } from "./read-export.ts";
import { quickRepository, storeAt } from "./testing/index.ts";

const DAY_MS = 86_400_000;

test("an export is read back by its time, and is not listed as a guest's backup", {
  skip: btrfsMissing(),
}, async () => {
  await using node = await startBtrfsNode(256 * 2 ** 20);
  const { host } = node;
  await host.run("mount", ["-t", "tmpfs", "tmpfs", "/var/cache"], { timeoutMs: 60_000 });
  quickRepository(host.path("/run/store"));
  const spec = { secretName: "vault", folder: { path: "/run/store" } };
  await storeAt(
    host,
    spec,
  )(async (repository) => {
    for (const day of [1, 2]) {
      const text = `# day ${day}\n---\nkind: Cluster\n`;
      await repository.saveExport({ namespace: "lab", cluster: "c1", timeMs: day * DAY_MS, text, folder: "/run/work" });
    }
    assert.equal(JSON.parse(await repository.run(["snapshots", "--json", "--tag=quorate"])).length, 0);
  });
  const read = async (namespace, beforeMs?) => {
    const request = {
      store: { metadata: { namespace, name: "vault" }, spec },
      secret: { RESTIC_PASSWORD: btoa("correct horse") },
    };
    return (await newestExport(host, await resticBinary(), { ...request, beforeMs })).yaml;
  };
  assert.equal(await read("lab"), "# day 2\n---\nkind: Cluster\n");
  assert.match(await read("lab", 2 * DAY_MS), /day 1/);
  await assert.rejects(read("other"), { reason: "BackupNotFound" });
});

test("an export expires only when no policy keeps it, and only in its own cluster", () => {
  const stored = [1, 2, 3, 4, 99].map((day) => ({
    id: day,
    timeMs: day * DAY_MS,
    cluster: day === 1 ? "other" : "c1",
  }));
  const expired = (...retentions) => {
    const policies = retentions.map((retention) => ({ metadata: {}, spec: { retention, timeZone: "UTC" } }));
    return expiredExports(stored, "c1", policies, 5 * DAY_MS).map(({ id }) => id);
  };
  assert.deepEqual(expired({ last: 1 }), [2, 3]);
  assert.deepEqual(expired({ last: 1 }, { daily: 2 }), [2]);
  assert.deepEqual(expired({ last: 1 }), [2, 3]);
  assert.deepEqual(expired({ last: 0 }), []);
  assert.deepEqual(expired({ last: 1 }, undefined), []);
  assert.deepEqual(expired(), []);
});
