import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import * as fc from "fast-check";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { HardwareRecords } from "../hardware-records.ts";
import { addressesIn } from "../machine/addresses.ts";
import { pendingChanges } from "../machine/definition.ts";
import { requireOwnSerial, serialOf } from "../machine/serials.ts";
import { machineTypesOf } from "../machine/support.ts";
import { testMachine } from "../testing/machines.ts";
import { legacyHardware, planHardware } from "./hardware.ts";
import { planVolumes } from "./hot-disks.ts";

const node = (machineTypes, cpuModels) => ({ architecture: "x86_64", machineTypes, cpuModels });
const old = node(["pc-q35-7.2", "pc-q35-7.1"], ["Haswell", "Haswell-v2", "Haswell-v4", "Nehalem-v1", "qemu64-v1"]);
const recent = node(["pc-q35-10.0", ...old.machineTypes], [...old.cpuModels, "Icelake-Server-v6"]);
const plan = (guest, hardware?, own = old, others = []) =>
  planHardware({ ...guest, spec: { ...guest.spec, hardware } }, { own, others, newUuid: randomUUID });

const names = (most) => fc.shuffledSubarray([..."abcdefghijklmnopqrst"], { maxLength: most });
const machines = fc
  .record({
    volumes: names(16),
    buses: fc.array(fc.constantFrom("VirtIO", "VirtIO", undefined, "SCSI", "SATA"), { minLength: 16, maxLength: 16 }),
    networks: names(16),
    cds: names(4),
    agent: fc.constantFrom("Enabled", "Disabled"),
    operatingSystem: fc.constantFrom("Linux", "Windows"),
    cloudInit: fc.constantFrom({}, undefined),
  })
  .map(({ volumes, buses, networks, cds, ...spec }) =>
    testMachine({
      volumes: volumes.map((volume, i) => ({ volume, bus: buses[i] })),
      spec: { ...spec, networks: networks.map((name) => ({ name })), cdDrives: cds.map((name) => ({ name })) },
    }),
  );

test("no edit of a spec moves a device that stays, and no two devices share an address", async () => {
  const kind = ({ bus }) => bus.replace("Bridge", "");
  await fc.assert(
    fc.property(fc.array(machines, { minLength: 2, maxLength: 6 }), (edits) => {
      let before = plan(edits[0]);
      for (const guest of edits) {
        const after = plan(guest, before, recent);
        for (const device of after.devices) {
          const known = before.devices.find((each) => each.name === device.name && kind(each) === kind(device));
          assert.deepEqual(device, known ?? device);
        }
        assert.equal(new Set(after.devices.map(({ bus, slot }) => `${bus} ${slot}`)).size, after.devices.length);
        assert.ok(after.devices.length <= 64, "the status has room for them");
        for (const field of ["machineType", "cpuModel", "uuid", "generationId"])
          assert.equal(after[field], before[field]);
        assert.deepEqual(plan(guest, after), after, "a start without an edit changes nothing");
        before = after;
      }
    }),
    { seed: 1, numRuns: 150 },
  );
});

test("a new machine gets the best that all nodes share, unless its spec names something", () => {
  const chosen = (spec, others) => {
    const { machineType, cpuModel } = plan(testMachine({ spec }), undefined, recent, others);
    return [machineType, cpuModel];
  };
  assert.deepEqual(chosen({}, [recent]), ["pc-q35-10.0", "Icelake-Server-v6"]);
  assert.deepEqual(chosen({}, [recent, old, { architecture: "aarch64" }]), ["pc-q35-7.2", "Haswell-v4"]);
  assert.deepEqual(chosen({ cpuModel: "host", machineType: "pc-q35-7.1" }, [old]), ["pc-q35-7.1", "host"]);
});

const object = (status, uid = "u1") => ({
  metadata: { name: "web1", uid },
  spec: { machine: { networks: [{ name: "lan" }] }, volumes: [{ name: "root" }, { name: "added" }] },
  status: { vmid: 100, ...status },
});

test("a machine that ran without a record keeps its addresses, its CPU and its lack of a UUID", () => {
  assert.equal(legacyHardware(object({})), undefined);
  const guest = testMachine({
    volumes: [{ volume: "root" }, { volume: "added" }],
    spec: { networks: [{ name: "lan" }] },
  });
  const hardware = plan(guest, legacyHardware(object({ volumes: [{ name: "root" }] })));
  const slotOf = (name) => hardware.devices.find((device) => device.name === name).slot;
  assert.deepEqual(["rng", "volume/root", "network/lan"].map(slotOf), [1, 2, 3]);
  assert.deepEqual([hardware.machineType, hardware.cpuModel, hardware.uuid], ["pc-q35-7.2", "host", undefined]);
  const duringUpgrade = plan(guest, legacyHardware(object({ volumes: [{ name: "root" }] })), recent, [undefined]);
  assert.equal(duringUpgrade.machineType, "q35", "no version while a node does not say which it has");
});

test("a host's record outlasts a lost or older status, and is given to no other guest", async () => {
  using host = new FakeHost();
  const first = plan(testMachine());
  const second = plan(testMachine({ spec: { agent: "Enabled" } }), first);
  await new HardwareRecords(host, "lab").keep(object({ hardware: second }));
  const records = new HardwareRecords(host, "lab");
  await records.keep(object({ hardware: first }));
  assert.deepEqual(await records.of(object({ hardware: first })), second);
  assert.deepEqual(await records.of(object({ adoptedFrom: ["u1"] }, "u2")), second);
  assert.equal(await records.of(object({}, "u2")), undefined);
  assert.equal(await records.of(object({ vmid: 101 })), undefined);

  await records.endGeneration(object({ hardware: second }));
  const next = plan(testMachine({ spec: { agent: "Enabled" } }), await records.of(object({ hardware: second })));
  assert.notEqual(next.generationId, second.generationId);
  assert.deepEqual({ ...next, revision: 0, generationId: "" }, { ...second, revision: 0, generationId: "" });
});

test("only changes that need a restart are pending", () => {
  const hardware = plan(testMachine());
  const started = testMachine({ volumes: [{ volume: "root", sizeBytes: 1 }], spec: { hardware, image: "a" } });
  const pending = (change, spec = {}) =>
    pendingChanges(started, { ...started, ...change, spec: { hardware, ...spec } });
  const spelled = {
    firmware: "BIOS",
    tpm: "Disabled",
    cpuModel: hardware.cpuModel,
    freeze: "Enabled",
    freezeTimeoutSeconds: 9,
  };
  assert.deepEqual(pending({ volumes: [{ volume: "root", sizeBytes: 2, bus: "VirtIO" }] }, spelled), []);
  assert.deepEqual(pending({ cpus: 2, volumes: [] }, { tpm: "Enabled" }), ["machine.tpm", "resources.cpu", "volumes"]);
});

test("of what a guest agent says, only reachable addresses of the machine's own cards are shown", async () => {
  const card = (mac, ...all) => ({
    "hardware-address": mac,
    "ip-addresses": all.map((one) => ({ "ip-address": one })),
  });
  const taps = [{ macAddress: "own" }];
  const answer = [null, card("docker", "172.17.0.1"), card("own", "fe80::1", "2001:db8::1", "\x1b[2J", 7, "192.0.2.1")];
  assert.deepEqual(addressesIn(answer, taps), ["192.0.2.1", "2001:db8::1"]);
  await fc.assert(
    fc.property(fc.jsonValue(), (anything) => addressesIn(anything, taps).length === 0),
    { seed: 1 },
  );
});

test("a card uses its assigned slot, and the other devices stay on the root bus", () => {
  const networks = [{ name: "lan", slot: 18 }, { name: "dmz" }];
  const withCards = (cards) => testMachine({ volumes: [{ volume: "root" }], spec: { networks: cards } });
  const onBridge = ({ devices }) =>
    devices.filter(({ bus }) => bus !== "PCI").map(({ name, slot }) => `${name} ${slot}`);
  const first = plan(withCards(networks));
  assert.deepEqual(onBridge(first), ["network/lan 18"]);
  assert.deepEqual(onBridge(plan(withCards([{ name: "lan" }, { name: "dmz", slot: 18 }]), first)), ["network/dmz 18"]);
});

test("a new machine gets the newest numbered type, not one that is named after a release of Ubuntu", () => {
  const offered = ["zesty", "noble", "2.8", "8.2", "10.0", "jammy"].map((name) => ({ name: `pc-q35-${name}` }));
  const types = machineTypesOf([...offered, { name: "pc-q35-11.0", deprecated: true }, { name: "q35" }]);
  assert.equal(plan(testMachine({}), undefined, node(types, [])).machineType, "pc-q35-10.0");
  assert.ok(types.includes("pc-q35-zesty"), "a machine that has it still starts");
});

test("a node that emulates does not limit the CPU model of a node with KVM", () => {
  const [kvm, emulating] = [
    { ...recent, accelerator: "KVM" },
    { ...old, accelerator: "TCG" },
  ];
  assert.equal(plan(testMachine({}), undefined, kvm, [emulating]).cpuModel, "Icelake-Server-v6");
  assert.equal(plan(testMachine({}), undefined, kvm, [{ ...old, accelerator: "KVM" }]).cpuModel, "Haswell-v4");
});

test("a new machine gets the mitigations of all nodes with KVM, and keeps them while its CPU model stays", () => {
  const kvm = (cpuFlags) => ({ ...old, accelerator: "KVM", cpuFlags });
  const [guest, own] = [testMachine({}), kvm(["ssbd", "md-clear"])];
  const first = plan(guest, undefined, own, [kvm(["ssbd"]), { ...old, accelerator: "TCG" }]);
  assert.deepEqual(first.cpuFlags, ["ssbd"]);
  assert.deepEqual(plan(guest, first, own), first);
  assert.deepEqual(plan(testMachine({ spec: { cpuModel: "Nehalem-v1" } }), first, own).cpuFlags, own.cpuFlags);
  assert.equal(plan(testMachine({ spec: { cpuModel: "host" } }), first, own).cpuFlags, undefined);
  assert.equal(plan(guest, undefined, own, [kvm(undefined)]).cpuFlags, undefined, "an older agent would drop them");
});

test("a volume is not hot-plugged when the bridge has no free slot", () => {
  const volumes = ["root", "a", "b"].map((volume) => ({ storage: "pool", vmid: 100, volume, sizeBytes: 512 }));
  const networks = Array.from({ length: 30 }, (_, i) => ({ name: `n${i}`, bridge: "br0" }));
  const guest = testMachine({ volumes, spec: { hotPlug: "Enabled", networks } });
  const started = { ...guest, volumes: volumes.slice(0, 1) };
  const record = { ...started, spec: { ...guest.spec, hardware: plan(started) } };
  assert.deepEqual(planVolumes(record, guest, ["root"]), {
    changes: { attached: ["root"], add: ["a"], remove: [] },
    refusals: [`volume "b" is not added: the machine's PCI bridge has no free slot`],
  });
});

test("a new disk gets a serial number of its own, and no disk's changes", () => {
  const [a, b, c] = ["a", "b", "c"].map((end) => `postgres-tablespace-${end}`);
  const having = (...all) =>
    testMachine({ volumes: all.map((volume) => ({ volume })), spec: { hotPlug: "Enabled", cloudInit: {} } });
  const serial = ({ devices }, volume) => serialOf(devices.find(({ name }) => name === `volume/${volume}`));
  const first = plan(having("root", a, b, "cloud-init"));
  const next = plan(having("root", c, b), first);
  assert.equal(serial(first, a), "postgres-tablespace-");
  assert.equal(new Set([...first.devices.flatMap((each) => serialOf(each) ?? []), serial(next, c)]).size, 6);
  assert.match(serial(next, b), /^postgres-ta_[0-9a-f]{8}$/);
  assert.equal(serial(next, b), serial(first, b));
  const released = { ...first, devices: first.devices.map(({ serial: _, ...device }) => device) };
  assert.equal(serial(plan(having("root", a, b), released), b), "postgres-tablespace-");
  assert.throws(() => requireOwnSerial(having(a, b), b), /differs in its first 20 characters/);
  requireOwnSerial(having("root", a, b), "root");
});
