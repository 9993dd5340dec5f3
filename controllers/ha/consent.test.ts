/**
 * A guest with a local disk whose only copy is older than its user allows: the shipped CRM on an API server in memory.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findCondition, GUESTS_ANNOTATION, HA_RESOURCES } from "../../crds/index.ts";
import { registry } from "../../lib/kube/index.ts";
import { consent } from "../../plugin/consent/consent.ts";
import { CrmWorld, memoryServer } from "./testing/index.ts";

const HOUR_MS = 3_600_000;
const RUNS = { [GUESTS_ANNOTATION]: '{"web":""}' };

test("a guest that would lose too much waits for its node or for a person's consent, and goes where its copy is", async () => {
  const world = new CrmWorld({ server: memoryServer(), namespace: "old", nodes: ["n1", "n2", "n3"] });
  await world.start();
  await world.guest("web", "n1", { maxDataAgeSeconds: 600 });
  await world.copy("web", "n3", HOUR_MS);
  world.annotations.set("n1", RUNS);
  const seen = async () => {
    const resource = await world.get(HA_RESOURCES, "web");
    return [resource.status?.state, resource.status?.nodeName, findCondition(resource, "Fresh")?.reason];
  };

  await world.pass(12);
  assert.deepEqual(await seen(), ["Started", "n1", "TooOld"], "it is told before its node is lost");
  world.membership(["n2", "n3"]);
  await world.pass(60);
  assert.deepEqual(await seen(), ["Recovery", "n1", "ConsentNeeded"]);
  await consent(world.client, world.namespace, "web");
  await world.pass(5);
  assert.deepEqual((await seen()).slice(0, 2), ["Started", "n3"]);
  assert.deepEqual(world.failures, []);
});

test("a copy on a node that the group forbids counts only if an allowed node can receive it", async () => {
  const world = new CrmWorld({ server: memoryServer(), namespace: "group", nodes: ["n1", "n2", "n3"] });
  await world.start();
  const spec = { nodes: [{ name: "n1" }, { name: "n2" }], enforcement: "Required" };
  await world.apply([{ kind: "HAGroup", metadata: { name: "two" }, spec }]);
  await world.guest("web", "n1", { groupName: "two" });
  const metric = () => registry.getSingleMetricAsString("quorate_ha_guest_without_fresh_copy");
  await world.copy("web", "n3", 0);
  world.annotations.set("n1", RUNS);
  world.membership(["n1", "n3"]);
  await world.pass(12);
  assert.match(await metric(), /namespace="group",guest="web",reason="NoCopy"} 1/);
  world.membership(["n1", "n2", "n3"]);
  await world.pass(12);
  assert.doesNotMatch(await metric(), /"group"/);
});
