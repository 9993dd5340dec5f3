import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CLUSTERS,
  isKeptAfterChange,
  isSettlingRestore,
  REPLICATION_JOBS,
  retentionStatus,
  SNAPSHOT_POLICIES,
  STORE_WENT_BACK_ANNOTATION,
} from "../../crds/index.ts";
import { MemoryLab, namespace } from "./testing/memory-lab.ts";

test("what a controller decided from restored objects before it paused destroys nothing", async () => {
  const lab = await new MemoryLab().start();
  const get = (type, name) => lab.api.get(type, { namespace, name });
  await lab.make(SNAPSHOT_POLICIES, "p", { guestSelector: {}, schedule: "hourly", retention: { last: 1 } });
  await lab.make(REPLICATION_JOBS, "web.n2", { guestName: "web", targetNodeName: "n2" });
  await lab.patch(REPLICATION_JOBS, "web.n2", { metadata: { finalizers: ["quorate.dev/replication"] } });
  const planned = retentionStatus(await get(SNAPSHOT_POLICIES, "p"), lab.clock.wallMs());

  lab.says = { [STORE_WENT_BACK_ANNOTATION]: "2026-01-01T00:00:05Z" };
  await lab.pass(1);
  assert.ok(isSettlingRestore(await get(CLUSTERS, "lab")));
  // These two writes were in flight during the withdrawal.
  const status = { ...planned, retentionChangeTime: "2020-01-01T00:00:00Z" };
  await lab.patch(SNAPSHOT_POLICIES, "p", { status }, "status");
  await lab.api.delete(REPLICATION_JOBS, { namespace, name: "web.n2" });

  await lab.pass(5);
  assert.ok(!isSettlingRestore(await get(CLUSTERS, "lab")));
  const isKept = isKeptAfterChange(await get(SNAPSHOT_POLICIES, "p"), 0, lab.clock.wallMs());
  assert.deepEqual([isKept, (await get(REPLICATION_JOBS, "web.n2")).spec.removalPolicy], [true, "Keep"]);
});
