import assert from "node:assert/strict";
import { test } from "node:test";
import { Demotions } from "./demotions.ts";

test("the slow stop of a guest that already runs at the peer is forced after a minute", () => {
  const forced = [];
  let now = 0;
  const demotions = new Demotions({
    clock: { elapsedMs: () => now },
    caches: { cluster() {} },
    mirrors: () => [{ metadata: { name: "win" }, status: { role: "Standby", phase: "Demoting" } }],
    guestOf: ({ metadata }) => ({ metadata, status: { state: "Running" } }),
    replication: { mayRun: () => true },
    stops: { force: (name) => forced.push([name, now]) },
  });
  for (now of [0, 59_000, 60_000]) demotions.reconcile(true);
  assert.deepEqual(forced, [["win", 60_000]]);
});

test("a demoted guest is stopped without the LRM while its Guest has no reported state", async () => {
  const mirror = { metadata: { name: "win" }, status: { role: "Standby", phase: "Demoting" } };
  const stopped = Promise.withResolvers();
  const demotions = new Demotions({
    clock: { elapsedMs: () => 0 },
    log: { warn() {} },
    client: { get: async () => mirror },
    caches: { cluster() {} },
    mirrors: () => [mirror],
    guestOf: ({ metadata }) => ({ metadata, status: {} }),
    replication: { mayRun: () => true },
    stops: { stop: async ({ metadata }) => stopped.resolve(metadata.name) },
  });
  demotions.reconcile(true);
  assert.equal(await stopped.promise, "win");
});
