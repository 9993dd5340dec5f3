/** What a failover writes beside its decisions, by the shipped CRM on an API server in memory. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findCondition, GUESTS, HA_RESOURCES } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { applyCrmEffects } from "./apply.ts";
import { MemoryLab, namespace } from "./testing/memory-lab.ts";

const web = (lab) => lab.api.get(GUESTS, { namespace, name: "web" });

async function guarded() {
  const lab = await new MemoryLab().start();
  await lab.answer("web", "n1");
  await lab.pass(2);
  return lab;
}

test("the write that binds a guest to another node withdraws the Ready of the old one", async () => {
  const lab = await guarded();
  const ready = { type: "Ready", status: "True", reason: "Running", message: "runs on n1" };
  const conditions = [{ ...ready, lastTransitionTime: "2026-01-01T00:00:00Z" }];
  lab.members = ["n2", "n3"];
  // The agent of n1 may reach the API server to the last.
  for (let second = 0; second < 60 && (await web(lab)).status.nodeName === "n1"; second += 1) {
    await lab.patch(GUESTS, "web", { status: { state: "Running", conditions } }, "status");
    await lab.pass(1);
  }
  const guest = await web(lab);
  assert.notEqual(guest.status.nodeName, "n1");
  assert.deepEqual([guest.status.state, findCondition(guest, "Ready")?.status], ["Unknown", "Unknown"]);
});

test("a step whose write fails still reports, once, the decisions that it has recorded", async () => {
  async function eventsOfFailover(failures) {
    const lab = await guarded();
    const applyStatus = lab.api.applyStatus.bind(lab.api);
    lab.api.applyStatus = (type, object, ...rest) => {
      if (type !== HA_RESOURCES || object.status.state !== "Fence" || failures-- <= 0)
        return applyStatus(type, object, ...rest);
      return Promise.reject(new QuorateError("Conflict", "the object has been modified"));
    };
    lab.members = ["n2", "n3"];
    await lab.pass(60);
    assert.ok(failures < 0, "the write was repeated");
    return lab.events.toSorted();
  }
  assert.deepEqual(await eventsOfFailover(1), await eventsOfFailover(0));
});

test("a move is not recorded without a binding, if only a lagging watch shows the Guest on the target", async () => {
  const lab = await guarded();
  const resource = await lab.api.get(HA_RESOURCES, { namespace, name: "web" });
  const objects = { resources: [resource], guests: [{ ...(await web(lab)), status: { nodeName: "n2" } }] };
  const record = { state: "Started", node: "n2" };
  const context = { client: lab.api, namespace, signal: new AbortController().signal, mayAct: () => true };
  const applied = applyCrmEffects([{ type: "setResource", guest: "web", record }], objects, context);
  await assert.rejects(applied, { reason: "BindingChanged" });
});
