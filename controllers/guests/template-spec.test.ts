import assert from "node:assert/strict";
import { it } from "node:test";
import { cloneSpec, templateRecord } from "../../crds/index.ts";
import { difference, overridden, rememberedSpec } from "./template-spec.ts";

const userData = { secretName: "a", key: "k" };
const base = {
  resources: { cpu: 2, memory: "2Gi" },
  volumes: [{ name: "root", size: "1Gi", storageName: "tank" }],
  machine: { cloudInit: { user: "admin", sshKeys: ["a", "b"], userData } },
};

it("overrides merge objects and named items, and replace other lists and references", () => {
  const cloudInit = { sshKeys: ["c"], userData: { configMapName: "b", key: "k" } };
  const volumes = [
    { name: "data", size: "5Gi" },
    { name: "root", size: "2Gi" },
  ];
  const merged = overridden(base, { resources: { cpu: 1 }, volumes, machine: { cloudInit } });
  assert.deepEqual(merged, {
    resources: { cpu: 1, memory: "2Gi" },
    volumes: [{ name: "root", size: "2Gi", storageName: "tank" }, volumes[0]],
    machine: { cloudInit: { user: "admin", ...cloudInit } },
  });
  assert.deepEqual(difference(base, merged).machine, {
    cloudInit: { sshKeys: ["c"], userData: { secretName: null, configMapName: "b" } },
  });
  assert.deepEqual(difference(merged, overridden(merged, { volumes, machine: { cloudInit } })), {});
});

it("a host's record counts for its template only, and names no Secret that the template does not", () => {
  const record = templateRecord({
    spec: { template: { name: "web", takenSpec: { ...base, service: { unit: "x.service" } } } },
  });
  assert.deepEqual(rememberedSpec(record, "web", base), base);
  assert.deepEqual(rememberedSpec(record, "web").machine.cloudInit, { user: "admin", sshKeys: ["a", "b"] });
  for (const other of [undefined, "{", '{"name":"web"}', record.replace("web", "db")])
    assert.equal(rememberedSpec(other, "web"), undefined);
});

it("a clone has neither the overrides nor the UUID of its source", () => {
  const spec = cloneSpec({ template: { name: "web", takenSpec: base }, machine: { uuid: "u" } }, { copyOf: "web1" });
  assert.deepEqual([spec.template, spec.machine], [undefined, {}]);
});
