import assert from "node:assert/strict";
import { test } from "node:test";
import { StartRefused } from "../../guests/drivers/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { obstacles } from "./check.ts";
import { needsOf, offerFor } from "./mechanics/facts.ts";

const hardware = { machineType: "pc-q35-7.2", cpuModel: "Westmere-v1" };

/** Why a machine cannot move from an Intel host to this one. */
async function obstaclesTo({
  vendor = "GenuineIntel",
  features = [],
  accelerator = "KVM",
  cpuFlags,
  annotations,
  sizes = {},
  image,
}) {
  const guest = { metadata: { name: "web", annotations }, spec: { machine: {} } };
  const qemu = { version: "7.2.0", accelerator };
  const definition = {
    spec: { hardware: { ...hardware, cpuFlags }, cdDrives: [{ name: "cd", image: "netinst" }] },
    volumes: [],
  };
  const offer = { ...qemu, machineTypes: [hardware.machineType], cpuModels: [hardware.cpuModel] };
  const partsOn = async (host, vendorId) => {
    await host.writeFileAtomic("/proc/cpuinfo", `processor\t: 0\nvendor_id\t: ${vendorId}\n`, { mode: 0o444 });
    const drivers = { live: { describe: async () => ({ ...qemu, definition, sizes, memoryBytes: 0 }) } };
    const machines = { require: async () => ({ offer }), cpuFeatures: async () => features };
    return { host, drivers, machines, media: { image }, storages: { localVolumes: () => [] } };
  };
  using source = new FakeHost();
  using target = new FakeHost();
  const needs = await needsOf(await partsOn(source, "GenuineIntel"), guest);
  return obstacles(needs, await offerFor(await partsOn(target, vendor), guest, needs.cdImages)).join();
}

test("a machine under KVM moves live to another CPU vendor only if its annotation allows that", async () => {
  const vendor = "AuthenticAMD";
  assert.equal(await obstaclesTo({}), "");
  assert.match(await obstaclesTo({ vendor }), /AuthenticAMD.*GenuineIntel/);
  assert.equal(await obstaclesTo({ vendor, annotations: { "quorate.dev/cross-vendor-migration": "true" } }), "");
  assert.equal(await obstaclesTo({ vendor, accelerator: "TCG" }), "");
});

test("the target needs the flags that were added to the machine's CPU model", async () => {
  assert.match(await obstaclesTo({ cpuFlags: ["ssbd", "md-clear"], features: ["ssbd"] }), /lacks md-clear;/);
});

test("the target needs each loaded CD, unless it is fetching that", async () => {
  const sizes = { "cd/cd": 2048 };
  const missing = (name) => Promise.reject(new Error(`no ${name}`));
  const fetching = () => Promise.reject(new StartRefused("ImageNotReady", "it is being downloaded"));
  assert.match(await obstaclesTo({ sizes, image: missing }), /lacks a CD .*no netinst.*eject/);
  assert.equal(await obstaclesTo({ image: missing }), "");
  assert.equal(await obstaclesTo({ sizes, image: fetching }), "");
});
