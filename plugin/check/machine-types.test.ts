import assert from "node:assert/strict";
import { test } from "node:test";
import { checkMachineTypes } from "./machine-types.ts";

test("a recorded machine type that is old, or named after a release of Ubuntu, is a warning", () => {
  const node = (name: string) => ({ metadata: { name }, status: { machines: { version: "10.0.13" } } });
  const guests = ["zesty", "5.2", "7.2", "10.0", "rhel9.6.0"].map((type, i) => ({
    metadata: { name: `g${i}` },
    spec: { machine: {} },
    status: { nodeName: "n1", hardware: { machineType: `pc-q35-${type}` } },
  }));
  assert.match(checkMachineTypes(node("n1"), guests)[0].message, /of g0 \(pc-q35-zesty\), g1 \(pc-q35-5.2\);/);
  assert.deepEqual(checkMachineTypes(node("n2"), guests), []);
});
