import assert from "node:assert/strict";
import { test } from "node:test";
import { whyRestart } from "./attach.ts";
import { attachPoint } from "./sources.ts";

/** @returns the volume that the Guest gets */
async function attached(node, flags = {}, machine = {}, bus?: string) {
  const root = { name: "root", storageName: "tank", size: "8Gi", bus };
  const objects = {
    RecoveryPoint: { spec: { location: { node } }, status: { guestName: "web", volumeName: "root" } },
    Guest: { metadata: { name: "web" }, spec: { machine, volumes: [root] }, status: { nodeName: "n1" } },
  };
  const cluster = { metadata: { name: "lab" }, spec: { storages: [{ name: "tank", type: "ZFS" }] } };
  let volumes = [];
  const client = {
    get: async ({ kind }) => objects[kind],
    list: async ({ kind }) => ({ items: kind === "Cluster" ? [cluster] : [] }),
    mergePatch: async (_type, _key, { spec }) => ({ volumes } = spec),
  };
  const text = await attachPoint({ client, namespace: "lab" }, "kept", { attachTo: "web", wait: false, ...flags });
  assert.match(text, /To remove the volume: kubectl patch guest web -n lab .*"restored-root".*"\/spec\/volumes\/1"/);
  assert.deepEqual(volumes[0], root);
  return volumes[1];
}

test("a recovery point is attached as a further volume, to a guest on its node", async () => {
  const { name, size, source } = await attached("n1");
  assert.deepEqual([name, size, source], ["restored-root", "8Gi", { recoveryPointName: "kept" }]);
  await assert.rejects(attached("n2"), /n2/);
  await assert.rejects(attached("n1", { volume: "data" }), /has no volume "data"/);
});

test("the copy is read-only, except for Windows, which keeps it offline", async () => {
  const settings = async (machine, first?) => {
    const { bus, readOnly } = await attached("n1", {}, machine, first);
    return [bus, readOnly];
  };
  assert.deepEqual(await settings({}, "SCSI"), ["SCSI", true]);
  assert.deepEqual(await settings({}, "SATA"), [undefined, true]);
  assert.deepEqual(await settings({ operatingSystem: "Windows" }, "SATA"), ["SATA", undefined]);
});

test("a running machine needs a restart without hotPlug, and for a SATA disk", () => {
  const why = (machine, bus?, state = "Running") => whyRestart({ spec: { machine }, status: { state } }, { bus });
  assert.match(why({}), /needs a restart, because it lacks machine.hotPlug: Enabled/);
  assert.match(why({ hotPlug: "Enabled" }, "SATA"), /its bus is SATA/);
  assert.deepEqual([why({ hotPlug: "Enabled" }), why({}, "SCSI", "Stopped")], [undefined, undefined]);
});
