import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { mayUseIoThreads } from "../machine/index.ts";
import { guestId, guestOfUnit, imageFile, macAddressOf, unitOf } from "../names.ts";
import { MIB, testMachine } from "../testing/machines.ts";
import { planHardware } from "./hardware.ts";
import { qemuArguments } from "./qemu-args.ts";

const guest = testMachine();
const disk = { volume: "root", path: "/pool/a,b=c/disk.raw", direct: true };

function argumentsOf(spec, disks = [], more = {}) {
  const volumes = disks.map(({ volume, bootOrder }) => ({
    vmid: 100,
    storage: "tank",
    volume,
    sizeBytes: MIB,
    bootOrder,
  }));
  const machine = testMachine({ volumes, spec, ...more.guest });
  const hardware = planHardware(machine, { own: { architecture: "x86_64" }, others: [], newUuid: () => "u" });
  return qemuArguments(machine, {
    hardware,
    disks,
    media: { cds: { cd: "/cd.iso" } },
    taps: [],
    accelerator: "TCG",
    ...more,
  });
}

function after(args: readonly string[], option: string): string[] {
  return args.flatMap((word, i) => (args[i - 1] === option ? [word] : []));
}

const devices = (args) => after(args, "-device").map((json) => JSON.parse(json));

test("disks and the SCSI controller have an I/O thread only before QEMU 8.2", () => {
  const volumes = [{ volume: "root" }, { volume: "data", bus: "SCSI" }].map((each) => ({
    vmid: 100,
    storage: "tank",
    sizeBytes: MIB,
    ...each,
  }));
  const disks = volumes.map(({ volume }) => ({ ...disk, volume }));
  const threaded = (version) =>
    devices(argumentsOf({}, disks, { guest: { volumes }, ioThreads: mayUseIoThreads(version) }))
      .filter(({ iothread }) => iothread)
      .map(({ driver }) => driver)
      .sort();
  for (const version of ["7.2.19", "8.1.0"]) assert.deepEqual(threaded(version), ["virtio-blk-pci", "virtio-scsi-pci"]);
  for (const version of ["8.2.2", "10.0.13"]) assert.deepEqual(threaded(version), []);
});

test("a disk bypasses the host's cache if its storage asks for that, and always honours flushes", () => {
  const disks = [disk, { ...disk, volume: "data", direct: false }];
  const files = (ioUring) =>
    after(argumentsOf({}, disks, { ioUring }), "-blockdev").map((json) => JSON.parse(json).file);
  assert.deepEqual(
    files(true).map(({ cache, aio }) => [cache, aio]),
    [
      [{ direct: true, "no-flush": false }, "io_uring"],
      [{ direct: false, "no-flush": false }, "threads"],
    ],
  );
  assert.equal(files(false)[0].aio, "native");
  assert.equal(files(false)[0].filename, "/pool/a,b=c/disk.raw", "a comma in a path is no new option");
});

test("a machine boots from its first disk, or from those with a place in the order, the lowest first", () => {
  const bootIndexes = (orders, cdDrives = []) =>
    devices(
      argumentsOf(
        { cdDrives },
        orders.map((bootOrder, i) => ({ ...disk, volume: `v${i}`, bootOrder })),
      ),
    )
      .filter(({ drive }) => drive !== undefined)
      .map(({ bootindex }) => bootindex);
  assert.deepEqual(bootIndexes([undefined, undefined]), [1, undefined]);
  assert.deepEqual(bootIndexes([undefined, 7]), [undefined, 1]);
  assert.deepEqual(bootIndexes([20, undefined, 3]), [2, undefined, 1]);
  assert.deepEqual(bootIndexes([undefined], [{ name: "cd" }]), [1, 2]);
  assert.deepEqual(bootIndexes([undefined], [{ name: "cd", bootOrder: 5 }]), [2, 1]);
});

test("a virtio card gets vhost-net where the host has it, and the MTU of its bridge", () => {
  const networks = [
    { name: "a", bridge: "br0" },
    { name: "b", bridge: "br0", model: "E1000e" },
  ];
  const taps = networks.map((network) => ({ ...network, device: `tap${network.name}`, mtu: 9000 }));
  const args = argumentsOf({ networks }, [], { taps, vhostNet: true });
  assert.deepEqual(
    after(args, "-netdev").map((netdev) => netdev.split("vhost=")[1]),
    ["on", "off"],
  );
  assert.equal(devices(args).find(({ netdev }) => netdev === "tapa").host_mtu, 9000);
});

test("what a user writes becomes one argument or a value in JSON, and can add no option", async () => {
  const plain = argumentsOf({ kernel: "k", commandLine: "quiet" }, [disk]);
  await fc.assert(
    fc.property(fc.string({ maxLength: 1024 }), fc.string(), (commandLine, path) => {
      fc.pre(/^[ -~]*$/.test(commandLine));
      const args = argumentsOf({ kernel: "k", commandLine }, [{ ...disk, path }]);
      assert.equal(args.length, plain.length);
      assert.deepEqual(after(args, "-append"), [commandLine]);
      assert.equal(JSON.parse(after(args, "-blockdev")[0] ?? "").file.filename, path);
    }),
    { seed: 1 },
  );
});

test("an image is a file in the image folder and nothing else", () => {
  assert.equal(imageFile("debian-12"), "/var/lib/quorate/images/debian-12");
  for (const name of ["", "../x", "a/b", "/etc/shadow", "-x", ".hidden", "a..b", "a\0b", "a,b", "x".repeat(129)]) {
    assert.throws(() => imageFile(name), { reason: "InvalidDefinition" }, JSON.stringify(name));
    assert.throws(() => argumentsOf({ kernel: name }), {
      reason: "InvalidDefinition",
    });
  }
});

test("rejects an invalid machine spec with a remedy", () => {
  const refused = (change, message: RegExp) =>
    assert.throws(() => argumentsOf({}, [], { guest: change }), {
      class: "user",
      reason: "InvalidDefinition",
      message,
    });
  refused({ cpus: 0 }, /1 to 1024/);
  refused({ cpus: 1.5 }, /1 to 1024/);
  refused({ memoryBytes: MIB }, /at least 16Mi/);
  refused({ memoryBytes: Number.NaN }, /at least 16Mi/);
  refused({ spec: { initrd: "i" } }, /with a kernel only/);
  refused({ spec: { kernel: "k", commandLine: "a\nb" } }, /one line/);
  refused({ spec: { networks: [{ name: "net", bridge: "br0,script=/x" }] } }, /no bridge/);
  refused(
    { spec: { networks: [{ name: "net", bridge: "br0", macAddress: "53:54:00:00:00:00" }] } },
    /no hardware address/,
  );
  refused({ spec: { machineType: "q35,x=y" } }, /no machine type/);
  refused({ spec: { cpuModel: "host,x=y" } }, /no CPU model/);
});

test("no two guests share a unit, and a unit's name identifies its guest", async () => {
  const label = fc.stringMatching(/^[a-z0-9]([a-z0-9-]{0,20}[a-z0-9])?$/);
  const key = fc.record({ namespace: label, name: label }, { noNullPrototype: true });
  await fc.assert(
    fc.property(key, key, (a, b) => {
      assert.deepEqual(guestOfUnit(unitOf(a)), a);
      assert.equal(unitOf(a) === unitOf(b), a.namespace === b.namespace && a.name === b.name);
    }),
  );
  assert.throws(() => guestId({ namespace: "a.b", name: "c" }), { reason: "InvalidDefinition" });
  assert.equal(guestOfUnit("quorate-agent.service"), undefined);
});

test("a network interface keeps its address wherever the guest runs, and differs from every other", () => {
  assert.match(macAddressOf(guest, 100, "net0"), /^52:54:00(:[0-9a-f]{2}){3}$/);
  assert.equal(macAddressOf(guest, 100, "net0"), macAddressOf({ ...guest }, 100, "net0"));
  assert.notEqual(macAddressOf(guest, 100, "net0"), macAddressOf(guest, 100, "net1"));
});

test("under KVM, the CPU gets the recorded mitigations, and nothing else of that list", () => {
  const cpuFlags = ["ssbd", "md-clear", "vendor=other"];
  const hardware = { machineType: "q35", cpuModel: "Haswell-v4", cpuFlags, devices: [] };
  const cpuWith = (accelerator) => after(argumentsOf({}, [], { hardware, accelerator }), "-cpu");
  assert.deepEqual([cpuWith("KVM"), cpuWith("TCG")], [["Haswell-v4,ssbd=on,md-clear=on"], ["Haswell-v4"]]);
});
