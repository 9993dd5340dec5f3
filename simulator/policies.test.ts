/** A slip with a label or a manifest starts no stopped guest, stops no running one, and destroys no copy. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { HA_RESOURCES, REPLICATION_JOBS } from "../crds/index.ts";
import { LONG } from "../lib/testing/long.ts";
import { change, remove } from "./administration.ts";
import { makeWorld } from "./make-world.ts";
import { type Op, parseScenario } from "./scenario.ts";
import type { World } from "./world.ts";

const [stopped, running] = ["m100", "m101"];
const both = (op: Op) => [stopped, running].map((service) => ({ ...op, service }));

/** The first guest is stopped at 10 s, and gets a limit of its own. The slip follows at 20 s. */
async function play(steps: Readonly<Record<number, Op[]>>, slip?: (world: World) => void) {
  const host = { power: true, network: true };
  const policy = { count: 1, removal_delay: 86_400 };
  const guest = { node: "n1", want: "started", machine: true, volumes: 1, ha_policy: true, policy };
  const all = { 10: [{ op: "service.want", service: stopped, state: "stopped" }], ...steps, 44: [{ op: "delay" }] };
  const scenario = parseScenario({
    cluster: { ordinary: true },
    setup: { nodes: { n1: host, n2: host, n3: host }, services: { [stopped]: guest, [running]: guest } },
    steps: Object.values(all),
    step_times: Object.keys(all).map(Number),
    end_time: 45,
  });
  const world = (await makeWorld(scenario)) as World;
  const jobs = () => world.api.all(REPLICATION_JOBS).map(({ metadata }) => metadata.uid);
  let jobsBefore: unknown[] = [];
  world.time.at(15_000, () => {
    jobsBefore = jobs();
    change(world, HA_RESOURCES, stopped, { spec: { maxDataAgeSeconds: 60 } });
  });
  if (slip) world.time.at(20_000, () => slip(world));
  const events = await world.run();
  assert.deepEqual([jobs(), jobsBefore.length], [jobsBefore, 2]);
  const { spec } = world.api.all(HA_RESOURCES).find(({ metadata }) => metadata.name === stopped) ?? assert.fail();
  return {
    violations: events.flatMap((event) => (event.class === "violation" ? event.kind : [])),
    starts: events.filter(({ kind }) => kind === "data.start").length,
    hosts: events.flatMap(({ kind, running_on: host }) => (kind === "final" ? (host ?? []) : [])),
    spec: [spec.state, spec.maxDataAgeSeconds],
  };
}

const UNCHANGED = { violations: [], starts: 2, hosts: ["n1"], spec: ["Stopped", 60] };
const reapply = (kind: string) => ({ op: "objects.reapply", kind, seconds: 5, adopt_after: 3 });

test("labels that are wrong for ten seconds change nothing", async () => {
  const steps = { 20: both({ op: "guest.label", wrong: true }), 30: both({ op: "guest.label" }) };
  assert.deepEqual(await play(steps), UNCHANGED);
});

if (LONG) {
  test("deleting the policies and Guests, and applying them again, changes nothing", async () => {
    assert.deepEqual(await play({ 20: ["HAPolicy", "ReplicationPolicy", "Guest"].map(reapply) }), UNCHANGED);
  });

  const removeResources = (world: World) => {
    for (const name of [stopped, running]) remove(world, HA_RESOURCES, name);
  };
  for (const [name, steps] of Object.entries({ "": {}, " with their Guests": { 19: [reapply("Guest")] } }))
    test(`HAResources that are deleted${name} return in their states`, async () => {
      assert.deepEqual(await play(steps, removeResources), { ...UNCHANGED, spec: ["Stopped", undefined] });
    });

  test("a start that no person has asked for is a violation", async () => {
    const { violations } = await play({}, (world) =>
      change(world, HA_RESOURCES, stopped, { spec: { state: "Started" } }),
    );
    assert.deepEqual(violations, ["guest.started-unasked"]);
  });
}
