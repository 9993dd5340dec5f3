import assert from "node:assert/strict";
import { test } from "node:test";
import { crmStep, DEFAULT_CRM_PARAMETERS } from "./crm-step.ts";
import { guest, step, view } from "./testing/views.ts";

const request = { id: "Restart/move-2", action: "Restart", onlyIfRunning: true };
const withWeb = (web) => view({ guests: { web: guest("n1", { request, ...web }) } });

for (const withoutHa of [undefined, "Always", "Manual", "Unset"]) {
  const strategy = withoutHa && { withoutHa };
  const record = withoutHa && { withoutHa: true, guarded: false, desiredState: "Started" };

  test(`a storage move restarts a guest once (${withoutHa ?? "HA"})`, () => {
    let { state } = step({ web: "n1" }, withWeb(strategy), record);
    const actions = new Map();
    for (let now = 2_000; now < 10_000; now += 1_000) {
      const { uid, action } = state.guests.web.command;
      actions.set(uid, action);
      const web = { ...strategy, running: action === "Start", result: { uid, nodeName: "n1", outcome: "Ok" } };
      ({ state } = crmStep(state, withWeb(web), now, DEFAULT_CRM_PARAMETERS));
    }
    const { web } = state.guests;
    assert.match([...actions.values()].join(" "), /^Stop( None)*( Start)+$/);
    assert.deepEqual([web.state, web.triedNodes, web.relocations, web.startBackoff], ["Started", [], 0, undefined]);
  });

  test(`a storage move starts no guest that has stopped or is to stop (${withoutHa ?? "HA"})`, () => {
    for (const [web, change] of [
      [{ running: false }, {}],
      [{ requested: "Stopped" }, { desiredState: "Stopped" }],
      [{}, { state: "RequestStop", desiredState: "Stopped" }],
      [
        { requested: "Stopped", running: false },
        { state: "Stopped", desiredState: "Stopped" },
      ],
    ]) {
      const { state } = step({ web: "n1" }, withWeb({ ...strategy, ...web }), { ...record, ...change });
      assert.equal(state.guests.web.requestId, undefined, JSON.stringify([web, change]));
    }
  });
}
