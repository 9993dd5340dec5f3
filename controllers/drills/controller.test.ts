import assert from "node:assert/strict";
import { test } from "node:test";
import { planDrills } from "./controller.ts";

const NOW = Date.parse("2026-03-10T12:00:30Z");
const guest = {
  metadata: { name: "web1" },
  spec: { machine: { networks: [{ name: "lan", bridge: "br0", macAddress: "02:00:00:00:00:01" }] }, vmid: 100 },
  status: { nodeName: "n1", addresses: ["192.0.2.1"] },
};
const drill = (spec: object = {}, seconds = 10) => ({
  metadata: { name: "t" },
  spec: { guestName: "web1", readiness: { type: "Console", text: "login:" }, timeoutSeconds: 60, ...spec },
  status: { current: { startTime: new Date(NOW - seconds * 1000).toISOString(), cloneName: "t-1" }, cloneVmid: 101 },
});
const clone = (status: object, spec: object = {}) => ({
  metadata: { name: "t-1", labels: { "quorate.dev/failover-test": "t" } },
  spec: { source: { copyOf: "web1" }, ...spec },
  status,
});
const planned = (world: object) =>
  JSON.stringify(planDrills({ failoverTests: [], inventories: [], guestMirrors: [], ...world } as never, NOW).work);

test("the clone shares neither network nor address with the guest, and takes a vmid again only without its disks", () => {
  const world = { guests: [guest], failoverTests: [drill()] };
  assert.match(planned(world), /"vmid":101.*"networks":\[\]/);
  assert.doesNotMatch(planned({ ...world, inventories: [{ status: { disks: [{ vmid: 101 }] } }] }), /vmid/);
  assert.match(
    planned({ ...world, failoverTests: [drill({ bridge: "x" })] }),
    /"networks":\[{"name":"lan","bridge":"x"}\]/,
  );
  assert.match(planned({ ...world, failoverTests: [drill({ bridge: "br0" })] }), /BridgeInUse/);
});

test("a drill passes only with filled disks and an answer that is not the real guest's", () => {
  const conditions = ["ConsolePrinted", "Ready"].map((type) => ({ type, status: "True" }));
  const ready = { state: "Running", source: { state: "Filled" }, conditions };
  const verdict = (test: object, status: object) =>
    /"outcome":"\w+","reason":"(\w+)"/.exec(planned({ guests: [guest, clone(status)], failoverTests: [test] }))?.[1];
  assert.equal(verdict(drill(), ready), "Passed");
  assert.equal(verdict(drill(), { ...ready, source: undefined }), undefined);
  assert.equal(verdict(drill(), { state: "Stopped", startTime: "", lifecycle: { state: "Stopped" } }), "NotReady");
  assert.equal(verdict(drill({}, 61), { ...ready, conditions: [] }), "NotReady");
  assert.equal(
    verdict(drill({ bridge: "x", readiness: { type: "TCP", address: "192.0.2.1" } }), ready),
    "AddressInUse",
  );
});

test("a clone that is left is halted, and deleted only when no start is under way", () => {
  const halted = (state: string) => ({
    guests: [clone({ state: "Stopped", lifecycle: { state } }, { runStrategy: "Halted" })],
  });
  assert.match(planned({ guests: [clone({ state: "Running" })] }), /Halted/);
  assert.doesNotMatch(planned(halted("Started")), /delete/);
  assert.match(planned(halted("Stopped")), /delete/);
  assert.match(planned({ guests: [clone({ state: "Unknown" }, { runStrategy: "Halted" })] }), /delete/, "a lost host");
  assert.doesNotMatch(planned({ guests: [clone({}, { source: undefined })] }), /Halted/);
});

test("the clone gets the guest's virtual hardware, but not its identity", () => {
  const hardware = { machineType: "pc-q35-7.2", uuid: "real", generationId: "real" };
  const made = { ...clone({}), metadata: { ...clone({}).metadata, uid: "own" } };
  const world = { guests: [{ ...guest, status: { hardware } }, made], failoverTests: [drill()] };
  assert.match(planned(world), /"hardware":{"machineType":"pc-q35-7.2","uuid":"own"}/);
});

test("a drill dated in the future neither delays the next one, nor counts as fresh, nor runs without a time limit", () => {
  const ahead = "2026-06-01T00:00:00Z";
  const scheduled = {
    ...drill({ schedule: "daily", maxAgeDays: 7 }),
    metadata: { name: "t", creationTimestamp: "2026-01-01T00:00:00Z" },
    status: { lastRun: { startTime: ahead, outcome: "Passed" }, lastSuccessTime: ahead },
  };
  const said = planned({ guests: [guest], failoverTests: [scheduled], jobs: [], clusters: [], nodes: [] });
  assert.match(said, /"startTime":"2026-03-10T12:00:30Z"/);
  assert.match(said, /"reason":"Stale"/);
  const hanging = planned({ guests: [guest, clone({ state: "Running" })], failoverTests: [drill({}, -86_400)] });
  assert.match(hanging, /"outcome":"Failed"/);
});
