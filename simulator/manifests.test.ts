/** A folder of manifests is deleted by mistake, and applied again. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BACKUP_STORES,
  BACKUPS,
  CLUSTER_NODES,
  CLUSTERS,
  findCondition,
  GUEST_TEMPLATES,
  GUESTS,
  HA_RESOURCES,
  RESTORES,
  stableUid,
} from "../crds/index.ts";
import { LONG } from "../lib/testing/long.ts";
import { adopt } from "../plugin/adopt/adopt.ts";
import { awaitReports } from "../plugin/adopt/recreated.ts";
import { collected } from "../plugin/testing/steps.ts";
import { change, create, remove } from "./administration.ts";
import { CLUSTER, declaredObjects, NAMESPACE } from "./cluster-objects.ts";
import { parseScenario } from "./scenario.ts";
import { World } from "./world.ts";

const op = (name, service, fields = {}) => ({ op: name, service, ...fields });
const [DELETED_AT, APPLIED_AT, END] = [30, 45, 90];

/** The scenario's manifests, with m103 as the guest of a template. */
function folderOf(world) {
  const [store] = world.api.all(BACKUP_STORES);
  const named = (name) => ({ namespace: NAMESPACE, name });
  const declared = declaredObjects(world.scenario).flatMap(({ type, object }) => {
    if (type !== GUESTS || object.metadata.name !== "m103") return { type, object };
    const { resources, machine, volumes, ...own } = object.spec;
    return [
      { type: GUEST_TEMPLATES, object: { metadata: named("small"), spec: { resources, machine, volumes } } },
      { type, object: { ...object, spec: { ...own, template: { name: "small" } } } },
    ];
  });
  return [...declared, { type: BACKUP_STORES, object: { metadata: named(store.metadata.name), spec: store.spec } }];
}

/** m101 and m103 run, and m102 is stopped. @param isDeleted whether the slip deletes objects of this kind */
async function slip(isDeleted, hosts = ["n1", "n2", "n3"]) {
  const copies = hosts.length > 1 && { policy: { count: 1, interval: 10 } };
  const guest = (node) => ({ node, machine: true, volumes: 1, ha_policy: true, ...copies });
  const steps = {
    12: op("backup.take", "m102"),
    22: op("service.want", "m102", { state: "stopped" }),
    75: op("backup.restore", "m102"),
    [END - 1]: { op: "delay" },
  };
  const world = await World.make(
    parseScenario({
      cluster: { protection: true },
      end_time: END,
      setup: {
        nodes: Object.fromEntries(hosts.map((name) => [name, { power: true, network: true }])),
        services: { m101: guest(hosts[0]), m102: guest(hosts[0]), m103: guest(hosts.at(-1)) },
      },
      steps: Object.values(steps).map((step) => [step]),
      step_times: Object.keys(steps).map(Number),
    }),
  );
  const { admin, api, clock, disks, time } = world;
  const volumes = () => hosts.flatMap((name) => [...disks.pool(name).volumes.values()]);
  const before = {};
  let adoption;
  time.at(DELETED_AT * 1000, () => {
    Object.assign(before, { folder: folderOf(world), volumes: volumes(), uid: api.all(CLUSTERS)[0].metadata.uid });
    if (isDeleted("Cluster"))
      change(world, CLUSTERS, CLUSTER, { metadata: { annotations: { "quorate.dev/allow-deletion": CLUSTER } } });
    // The controllers see each deletion before the next.
    for (const [i, { type, object }] of before.folder.filter(({ type }) => isDeleted(type.kind)).entries())
      time.after(i * 700, () => remove(world, type, object.metadata.name));
  });
  time.at(APPLIED_AT * 1000, () => {
    for (const { type, object } of before.folder) if (!api.peek(type, object.metadata)) create(world, type, object);
  });
  time.at(APPLIED_AT * 1000 + 100, () => {
    const waiter = { ...collected().waiter, clock, signal: new AbortController().signal };
    adoption = awaitReports(admin, NAMESPACE, waiter)
      .then(() => adopt(admin, NAMESPACE))
      .catch(({ reason }) => reason);
  });
  const events = await world.run();

  assert.deepEqual(
    events.filter((event) => event.class === "violation"),
    [],
  );
  assert.deepEqual(
    events.filter(({ t, kind }) => t > DELETED_AT && /^stop\.|^data\.start|fence/.test(kind)),
    [],
  );
  assert.deepEqual(
    api
      .all(GUESTS)
      .map(({ metadata, status }) => `${metadata.name} ${status.state}`)
      .sort(),
    ["m101 Running", "m102 Stopped", "m103 Running"],
  );
  for (const object of [CLUSTERS, CLUSTER_NODES].flatMap((type) => api.all(type)))
    assert.equal(findCondition(object, "Ready").status, "True", JSON.stringify(findCondition(object, "Ready")));
  assert.deepEqual([api.all(CLUSTER_NODES).length, api.all(HA_RESOURCES).length], [hosts.length, 3]);
  assert.ok(
    before.volumes.every((volume) => volumes().includes(volume)),
    "no disk or copy was destroyed",
  );
  assert.equal(stableUid(api.all(CLUSTERS)[0]), before.uid);
  assert.deepEqual(
    api.all(BACKUPS).map(({ status }) => status.origin),
    [undefined],
  );
  assert.equal(api.all(RESTORES)[0].status.phase, "Completed");
  return adoption;
}

test("without the Cluster, which admission protects, one adoption covers all guests", async () => {
  assert.equal((await slip((kind) => kind !== "Cluster")).match(/uses the disks/g)?.length, 3);
});

if (LONG) {
  test("with the Cluster, its adoption covers all guests, and the backups stay its own", async () => {
    assert.match(await slip(() => true), /m101 .*m102 .*m103 \(103\) on n3/);
  });

  test("a single host is repaired in the same way", async () => {
    assert.match(await slip((kind) => kind !== "Cluster", ["n1"]), /uses the disks/);
  });

  test("ClusterNodes alone need no adoption", async () => {
    assert.equal(await slip((kind) => kind === "ClusterNode"), "NothingToAdopt");
  });
}
