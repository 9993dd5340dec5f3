/** Histories in which the objects or a clock misstate where the newest data are, or how old a copy is. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition, HA_RESOURCES } from "../../crds/index.ts";
import { makeWorld } from "../make-world.ts";
import { parseScenario } from "../scenario.ts";

const service = "m100";
const THREE = ["node1", "node2", "node3"];
const power = (on, ...nodes) => nodes.map((node) => ({ op: "node.power", node, on }));
const controllersDie = (seconds) => ({ op: "leader.crash", seconds, standby: false });
const restore = { op: "store.restore" };
const DAILY = { jobs: { node2: { schedule: "daily" } } };
const MOVED = { 20: { op: "store.backup" }, 22: { op: "service.move", service, target: "node2", mode: "live" } };

/** Plays the steps, by virtual second, on a machine that begins on node1. Two hosts get a QDevice. */
async function play({ hosts = THREE, guest = DAILY, steps, until }) {
  const world = await makeWorld(
    parseScenario({
      timings: "quorate",
      cluster: { transfer_network: true, qdevice: hosts.length === 2 },
      setup: {
        nodes: Object.fromEntries(hosts.map((name) => [name, { power: true, network: true }])),
        services: { [service]: { node: "node1", want: "started", machine: true, volumes: 1, ...guest } },
      },
      steps: Object.values(steps).map((ops) => [ops].flat(2)),
      step_times: Object.keys(steps).map(Number),
      end_time: until,
    }),
  );
  const events = await world.run();
  assert.deepEqual(
    events.filter((event) => event.class === "violation"),
    [],
  );
  const starts = events.filter(({ kind }) => kind === "data.start").slice(1);
  const [resource] = world.api.all(HA_RESOURCES);
  return { world, events, resource, starts: starts.map(({ node, record, newest }) => [node, newest - record]) };
}

describe("a guest that has moved since the backup of etcd", () => {
  it("starts from its disk, not from its copy, if its host reboots during the restore", async () => {
    const steps = { ...MOVED, 40: [power(false, "node2"), controllersDie(10)], 42: restore, 44: power(true, "node2") };
    assert.deepEqual((await play({ steps, until: 95 })).starts, [["node2", 0]]);
  });
});

it("a source whose clock is ahead does not hide the age of its copy", async () => {
  const { starts, resource } = await play({
    guest: { jobs: { node2: { interval: 5 } }, max_data_age: 15 },
    steps: {
      15: { op: "clock.step", node: "node1", seconds: 120 },
      30: { op: "transfer.link", node: "node2", up: false },
      55: power(false, "node1"),
    },
    until: 80,
  });
  assert.deepEqual([starts, findCondition(resource, "Fresh").reason], [[], "ConsentNeeded"]);
});
