/** Joining with the real controllers and agents: prechecks cause no delay, and a host that fails one is not changed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_NODES, type ClusterNode, COROSYNC_CONFIG } from "../crds/index.ts";
import { CONFIG_MAPS } from "../lib/kube/index.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import { parseScenario } from "./scenario.ts";
import { World } from "./world.ts";

const NEW = "n4";
const SWITCHED_ON = 10;
const BEGIN_MS = Date.UTC(2026, 0, 1);

/** Simulates three members and a host that boots later. @param change injects a fault before that boot */
async function play(change: (world: World) => unknown = () => undefined, isNew = false): Promise<World> {
  const member = { power: true, network: true };
  const nodes = { n1: member, n2: member, n3: member, [NEW]: { power: false, network: false, joined: false } };
  const setup = { nodes, services: {} };
  const world = await World.make(parseScenario({ setup, steps: [], step_times: [], end_time: 60 }));
  if (isNew) {
    await world.admin.delete(CONFIG_MAPS, { namespace: NAMESPACE, name: COROSYNC_CONFIG });
    for (const { disk } of world.nodes.values()) disk.remove("/etc");
  }
  world.time.at(SWITCHED_ON * 1000, () => {
    world.network.setHost(NEW, true);
    change(world);
    world.host(NEW).powerOn();
  });
  await world.run();
  return world;
}

function nodeOf({ api }: World, name: string): ClusterNode["status"] {
  return api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name })?.status;
}

/** Why the host is no member, or for how many seconds it was on before it was one. */
function joined(world: World, name = NEW): string | number {
  const {
    status,
    message = "",
    lastTransitionTime = "",
  } = nodeOf(world, name)?.conditions?.find(({ type }) => type === "Member") ?? {};
  return status === "True" ? (Date.parse(lastTransitionTime) - BEGIN_MS) / 1000 - SWITCHED_ON : message;
}

test("new hosts form a cluster as soon as the last one is up", async () => {
  const world = await play(undefined, true);
  for (const name of world.names) assert.ok(Number(joined(world, name)) <= 3, `${name}: ${joined(world, name)}`);
});

test("new hosts wait for a host that is up but unreachable", async () => {
  const world = await play(({ network }) => network.setHost(NEW, false), true);
  assert.match(`${joined(world, "n1")}`, /nothing from n4 arrives at UDP 5405 \(link 0\) of this host: open the port/);
  assert.equal(nodeOf(world, "n2")?.corosync?.running, false);
});

test("of two new hosts that do not reach each other, one stays out", async () => {
  const world = await play(({ network }) => network.setPair("n1", NEW, false), true);
  assert.deepEqual(
    world.names.map((name) => typeof joined(world, name)),
    ["number", "number", "number", "string"],
  );
});

test("a host that reaches the members joins them", async () => {
  const world = await play();
  assert.ok(Number(joined(world)) <= 8, `${joined(world)}`);
  assert.equal(nodeOf(world, NEW)?.prechecks, undefined, "they are of the time before");
});

test("a host that one member cannot reach is told why, and nothing is changed on it", async () => {
  const world = await play(({ network }) => network.setWay(NEW, "n2", false));
  assert.match(
    `${joined(world)}`,
    /^n4 cannot join: nothing from this host arrives at UDP 5405 \(link 0\) of n2: open/,
  );
  const { disk } = world.host(NEW);
  const folders = ["/etc", "/opt", "/usr", "/var"];
  assert.deepEqual(
    folders.flatMap((folder) => disk.list(folder)),
    [],
  );
});

test("a host with a wrong clock joins when that is ignored", async () => {
  const wrong = (world: World) => {
    world.host(NEW).wallOffset = 60_000;
  };
  assert.match(`${joined(await play(wrong))}`, /^n4 cannot join: the clock of this host is 60 s ahead of that of n1/);
  const ignored = await play((world) => {
    wrong(world);
    const key = { namespace: NAMESPACE, name: NEW };
    const patch = { spec: { ignorePrechecks: ["TimeInSync"] } };
    return world.admin.mergePatch(CLUSTER_NODES, key, patch, { fieldManager: "test" });
  });
  assert.equal(typeof joined(ignored), "number", `${joined(ignored)}`);
});
