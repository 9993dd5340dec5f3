import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_NODES, COROSYNC_KEYS } from "../crds/index.ts";
import { SECRETS } from "../lib/kube/index.ts";
import { parseScenario } from "./scenario.ts";
import { World } from "./world.ts";

test("a reinstalled release recovers the corosync key from the hosts, even without quorum", async () => {
  const node = { power: true, network: true };
  const setup = { nodes: { n1: node, n2: node }, services: {} };
  const steps = [[{ op: "node.power", node: "n2", on: false }], [{ op: "release.reinstall", seconds: 1 }]];
  const world = await World.make(parseScenario({ setup, steps, step_times: [5, 10], end_time: 45 }));
  const keys = () => world.api.all(SECRETS).find(({ metadata }) => metadata.name === COROSYNC_KEYS)?.data;
  const seen = [];
  for (const ms of [9_000, 10_500]) world.time.at(ms, () => seen.push(keys()));
  await world.run();
  assert.ok(keys());
  assert.deepEqual(seen, [keys(), undefined]);
});

test("ClusterNodes that are recreated between two HA rounds get their state again", async () => {
  const host = { power: true, network: true };
  const setup = { nodes: { n1: host, n2: host, n3: host }, services: {} };
  const steps = [[{ op: "objects.reapply", seconds: 0.1, adopt_after: 5 }], [{ op: "cluster.adopt" }]];
  const world = await World.make(parseScenario({ setup, steps, step_times: [12.4, 18], end_time: 30 }));
  await world.run();
  assert.deepEqual(
    world.api.all(CLUSTER_NODES).map(({ status }) => status?.state),
    ["Online", "Online", "Online"],
  );
});

test("an idle agent reports its node's status again after an etcd restore", async () => {
  const setup = { nodes: Object.fromEntries(["n1", "n2", "n3"].map((name) => [name, { power: true, network: true }])) };
  const steps = [[{ op: "store.backup" }], [{ op: "node.power", node: "n3", on: false }], [{ op: "store.restore" }]];
  const world = await World.make(parseScenario({ setup, steps, step_times: [15, 20, 50], end_time: 70 }));
  await world.run();
  assert.deepEqual(world.api.all(CLUSTER_NODES)[0].status.corosync.members, [1, 2]);
});
