import assert from "node:assert/strict";
import { test } from "node:test";
import { parseScenario, parseService } from "./scenario.ts";

const file = (setup: object) => ({ setup, steps: [], step_times: [] });

test("a scenario may leave fields out, add its own, and write numbers as texts", () => {
  const { policy, services } = parseScenario(file({ own: 1, services: { "vm:1": { node: "n1", max_restart: "3" } } }));
  assert.deepEqual(
    [policy.onShutdown, services["vm:1"]?.want, services["vm:1"]?.max_restart],
    ["conditional", "started", 3],
  );
});

test("a refusal names the field and what it may be", () => {
  assert.throws(() => parseScenario({ setup: {} }), /needs setup, steps and step_times/);
  assert.throws(() => parseScenario(file({ rules: {} })), /setup\.rules must be array/);
  assert.throws(() => parseScenario(file({ services: { "vm:1": { want: "up" } } })), {
    reason: "InvalidScenario",
    message:
      'this is no scenario: setup.services.vm:1.want is "up", which is none of started, stopped, disabled, ignored',
  });
  assert.throws(() => parseService({ want: "up" }), /want is "up"/);
});
