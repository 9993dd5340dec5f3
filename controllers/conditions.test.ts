import assert from "node:assert/strict";
import { test } from "node:test";
import { GUEST_SNAPSHOTS, MANAGERS } from "../crds/index.ts";
import type { KubeApi } from "../lib/kube/index.ts";
import { conditionWrite } from "./conditions.ts";
import { rebind, withdrawal } from "./ha/guest-status.ts";
import { execute } from "./runtime/index.ts";

test("a controller may repeat the conditions of other writers, but not set them", async () => {
  const now = "2026-01-01T00:00:00Z";
  const finding = (type: string) => ({ type, status: "False", reason: "Any", message: "" }) as const;
  const conditions = [{ ...finding("Replicated"), reason: "Pending", lastTransitionTime: now }];
  const snapshot = { metadata: { name: "s" }, spec: { guestName: "web" }, status: { conditions } };
  const patches: unknown[] = [];
  const client = { mergePatch: async (...call: unknown[]) => patches.push(call) } as unknown as KubeApi;
  const set = (type: string) => {
    const write = conditionWrite(GUEST_SNAPSHOTS, snapshot as never, finding(type), MANAGERS.snapshots, now);
    return execute(client, write ?? assert.fail("no write"));
  };
  await set("Ready");
  await assert.rejects(set("Replicated"), { reason: "WriteNotDeclared" });
  assert.equal(patches.length, 1);
});

test("a guest with further conditions is bound to another node, and keeps them", async () => {
  const now = "2026-01-01T00:00:00Z";
  const conditions = ["Ready", "RestartRequired", "VmidUnique"].map((type) => ({ type, status: "True" }));
  const guest = { metadata: { name: "web" }, status: { nodeName: "n1", conditions } };
  const written = [];
  const client = { mergePatch: async (_type, _key, { status }) => written.push(status.conditions) };
  const arrival = { nodeName: "n2", lastNodeName: "n2", run: { number: 2 } };
  for (const write of [withdrawal(guest, now), rebind(guest, { nodeName: "n2" }, now), rebind(guest, arrival, now)]) {
    await execute(client, write);
    const [ready, ...others] = written.pop();
    assert.deepEqual([ready.status, others], ["Unknown", conditions.slice(1)]);
  }
});
