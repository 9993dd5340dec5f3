import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterNode } from "../crds/index.ts";
import { foreignDevices } from "./foreign-devices.ts";

const node = (name: string, parameters: Record<string, string>) =>
  ({
    metadata: { name },
    spec: { fencing: { devices: [{ name: "bmc", agent: "fence_x", level: 1, parameters }] } },
  }) as ClusterNode;
const found = (one: Record<string, string>, other: Record<string, string>) => {
  const n1 = node("n1", one);
  return [...foreignDevices(n1, [n1, node("n2", other)], []).keys()];
};

test("a fence device that two nodes share is rejected", () => {
  assert.deepEqual(found({ ip: "10.9.0.1", lanplus: "1" }, { ip: "10.9.0.1" }), ["bmc"]);
  assert.deepEqual(found({ ip: "10.9.0.1" }, { ip: "10.9.0.2" }), []);
  assert.deepEqual(found({ ip: "10.9.0.9", plug: "1" }, { ip: "10.9.0.9", plug: "1" }), ["bmc"]);
  assert.deepEqual(found({ ip: "10.9.0.9", plug: "1" }, { ip: "10.9.0.9", plug: "2" }), []);
  assert.deepEqual(found({ ip: "a", systems_uri: "/1" }, { ip: "a", "systems-uri": "/2" }), []);
  assert.deepEqual(found({ lanplus: "1" }, { lanplus: "1" }), [], "nobody knows where they are");
});

test("a fence device that reports a running host as off is rejected", () => {
  const n1 = node("n1", { ip: "10.9.0.1" });
  const check = { nodeName: "n1", deviceName: "bmc", message: "why" };
  assert.deepEqual([...foreignDevices(n1, [n1], [{ ...check, outcome: "Mistaken" }])], [["bmc", "why"]]);
  assert.equal(foreignDevices(n1, [n1], [{ ...check, outcome: "Failed" }]).size, 0);
});
