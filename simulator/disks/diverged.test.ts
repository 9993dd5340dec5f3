/** A host returns with disks of a history that neither the Guest nor any ledger knows. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { findCondition, HA_RESOURCES } from "../../crds/index.ts";
import { makeWorld } from "../make-world.ts";
import { parseScenario } from "../scenario.ts";

it("a guest with diverged disks starts only with consent, and then from its own", async () => {
  const service = "m100";
  const jobs = { node2: { schedule: "daily" } };
  const steps = {
    12: { op: "service.want", service, state: "stopped" },
    20: { op: "node.power", node: "node2", on: false },
    22: { op: "node.power", node: "node2", on: true },
    45: { op: "service.want", service, state: "started" },
    70: { op: "service.consent", service },
  };
  const world = await makeWorld(
    parseScenario({
      cluster: { transfer_network: true },
      setup: {
        nodes: Object.fromEntries(["node1", "node2", "node3"].map((name) => [name, { power: true, network: true }])),
        services: { [service]: { node: "node1", want: "started", volumes: 1, prefers_availability: true, jobs } },
      },
      steps: Object.values(steps).map((op) => [op]),
      step_times: Object.keys(steps).map(Number),
      end_time: 85,
    }),
  );
  world.time.at(21_000, () => {
    const [copy] = world.disks.pool("node2").volumes.values();
    const last = copy.snapshots.at(-1);
    last.stamp = { ...last.stamp, run: 9, ancestry: "rival" };
  });
  let asked: { reason: string; message: string };
  world.time.at(69_000, () => {
    asked = findCondition(world.api.all(HA_RESOURCES)[0], "Fresh");
  });
  const starts = (await world.run()).filter(({ kind }) => kind === "data.start").slice(1);
  assert.equal(world.recorder.violation, undefined);
  assert.equal(asked.reason, "ConsentNeeded");
  assert.match(asked.message, /have diverged: node1 .*, node2 .*quorate consent m100/);
  assert.deepEqual(
    starts.map(({ t, node, record, newest }) => [t > 70, node, record === newest]),
    [[true, "node1", true]],
  );
});
