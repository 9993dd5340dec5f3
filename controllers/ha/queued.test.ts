import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { HAResourceStatus } from "../../crds/index.ts";
import type { ApplyWrite } from "../../lib/kube/write.ts";
import type { ClusterObjects } from "./objects.ts";
import { queuedWrites } from "./queued.ts";
import type { CrmState } from "./step/index.ts";

const now = "2026-01-01T00:00:00Z";
const guest = { metadata: { name: "web" }, spec: {}, status: { nodeName: "n1" } };
const said = ({ spec = {}, status = {}, guests = [guest] as object[], taken = false, quorate = true, age = 60 }) => {
  const creationTimestamp = new Date(Date.parse(now) - age * 1000).toISOString();
  const metadata = { name: "web", namespace: "lab", resourceVersion: "7", generation: 2, creationTimestamp };
  const objects = {
    guests,
    resources: [{ metadata, spec, status }],
    groups: [],
    nodes: [{ metadata: { name: "n1" } }],
  };
  const state = { guests: taken ? { web: {} } : {} } as unknown as CrmState;
  return queuedWrites(objects as unknown as ClusterObjects, state, quorate, now) as ApplyWrite[];
};
const statusOf = (write: ApplyWrite | undefined) =>
  (write?.object as { status?: HAResourceStatus } | undefined)?.status;

describe("an HAResource that is not under HA yet", () => {
  it("reports what it lacks in state, message and conditions", () => {
    const [write] = said({ guests: [] });
    const { state, message, observedGeneration, conditions = [] } = statusOf(write) ?? {};
    assert.deepEqual([state, observedGeneration], ["Queued", 2]);
    assert.match(message ?? "", /^no Guest "web" in this namespace/);
    const words = conditions.map(({ type, status, reason }) => `${type} ${status} ${reason}`);
    assert.deepEqual(words, ["Ready False GuestNotFound", "Error False NoError"]);
    assert.equal(write?.object.metadata.resourceVersion, "7", "what a leader has written since is not lost");
    assert.deepEqual(said({ guests: [], status: statusOf(write) ?? {} }), [], "once");
  });

  it("reports a routine wait for a node only when it lasts, and an obstacle at once", () => {
    const unbound = { ...guest, status: {} };
    const writes = (age: number, object = unbound) => said({ guests: [object], age }).length;
    assert.deepEqual([writes(1), writes(10), writes(-3600)], [0, 1, 1]);
    const conditions = [{ type: "Ready", reason: "NoNodeFits", message: "no node has 4Gi" }];
    assert.equal(writes(1, { ...guest, status: { conditions } }), 1);
    assert.equal(said({ guests: [], age: 1 }).length, 1);
  });

  it("waits for the first quorum with a status that is Unknown", () => {
    const ready = statusOf(said({ quorate: false })[0])?.conditions?.[0];
    assert.deepEqual([ready?.status, ready?.reason], ["Unknown", "NotQuorate"]);
  });

  it("is never a guest that is or was under HA, or that is ignored", () => {
    assert.deepEqual(said({ taken: true }), []);
    assert.deepEqual(said({ guests: [], status: { state: "Started" } }), []);
    assert.deepEqual(said({ guests: [], spec: { state: "Ignored" } }), []);
  });
});
