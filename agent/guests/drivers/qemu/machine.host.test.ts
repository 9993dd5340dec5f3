/**
 * The devices, networks and faults of a machine, on real QEMU. Boot sectors are its guests, so each start takes a
 * moment.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { after, afterEach, before, describe, test } from "node:test";
import { podHost } from "../../../host/index.ts";
import { until } from "../../../storage/drivers/testing/index.ts";
import { openStorage } from "../../../storage/drivers/testing/open-storage.ts";
import { Guests } from "../guests.ts";
import { QmpClient } from "../machine/qmp.ts";
import { killedAsHung } from "../testing/hung.ts";
import { withFakeSystemd } from "../testing/index.ts";
import { bootSector, MIB, printingSector, testMachine } from "../testing/machines.ts";
import { activateVolumes } from "../volumes.ts";
import { deviceArguments } from "./device-args.ts";
import { legacyHardware } from "./hardware.ts";

const FOLDER = "/run/quorate/guests/lab.web1";
const skip =
  process.getuid?.() !== 0 ? "needs root" : !existsSync("/usr/bin/swtpm") && "swtpm, ovmf and QEMU are not installed";

let holder;
let host;
let guests;
let storage;
let events = 0;

const sh = async (line, input?) => (await host.run("sh", ["-ec", line], { timeoutMs: 60_000, input })).stdout.trim();

before(async () => {
  if (skip) return;
  const mounts = [
    "mount -t tmpfs tmpfs /run; mount -t sysfs sysfs /sys; mount -m -t tmpfs -o size=64m,mode=755 pool /run/pool",
    "mknod -m 666 /run/tun c 10 200; mount --bind /run/tun /dev/net/tun; exec sleep infinity",
  ];
  const unshare = ["unshare", "--mount", "--net", "--propagation", "private", "sh", "-ec", mounts.join("; ")];
  holder = spawn("setpriv", ["--pdeathsig", "KILL", "--", ...unshare], { stdio: "ignore" });
  await until("the namespaces", () => readFileSync(`/proc/${holder.pid}/comm`, "utf8").trim() === "sleep");
  host = withFakeSystemd(podHost(holder.pid));
  const pool = openStorage(host, { name: "pool", type: "Directory", path: "/run/pool" });
  storage = () => pool;
  guests = new Guests({ host, storage, accelerator: "TCG", translationBufferMiB: 32, onEvent: () => events++ });
});

afterEach(async () => {
  if (skip) return;
  await guests.stop(testMachine(), { timeoutSeconds: 0 });
  await sh(`rm -rf /run/pool/* ${FOLDER}/console.log; ip link del br0 2>/dev/null || true`);
});

after(() => holder?.kill("SIGKILL"));

const volume = (name, more = {}) => ({ storage: "pool", vmid: 100, volume: name, sizeBytes: MIB, ...more });
const consoleText = () => sh(`cat ${FOLDER}/console.log 2>/dev/null || true`);
const consoleSays = (text) =>
  until(`"${text}" on the console`, async () => (await consoleText()).includes(text), 120_000);
const stateOf = async (guest) => (await guests.states([guest]))[0];

/** @param sectors what the disks begin with, by volume. @returns its hardware and its disks */
async function start(guest, sectors = {}, media = {}) {
  await guests.provision(guest, new Set(guest.volumes.map((each) => each.volume)));
  const disks = await activateVolumes(host, guest, storage);
  for (const { volume, path } of disks)
    if (sectors[volume]) await sh(`dd of=${path} conv=notrunc status=none`, sectors[volume]);
  let hardware;
  const beforeLaunch = async (chosen) => {
    hardware = chosen;
  };
  await guests.start(guest, { disks, media, beforeLaunch });
  return { hardware, disks };
}

async function qmp(command, args?) {
  using client = await QmpClient.connect(host.path(FOLDER), "qmp.sock", { timeoutMs: 60_000 });
  return await client.command(command, args, 60_000);
}

describe("a machine's hardware", { skip }, () => {
  for (const bus of ["VirtIO", "SCSI", "SATA"])
    test(`boots from the last of 16 disks on ${bus}, beside all that the API allows`, async () => {
      await sh(
        "ip link add br0 up type bridge; truncate -s 1M /run/cd.iso; mkdir -p /run/seed; truncate -s 1M /run/seed/disk",
      );
      const many = (count, make) => Array.from({ length: count }, (_, i) => make(`${"x".repeat(12)}${i}`, i));
      const volumes = many(16, (name, i) => volume(name, { bus, bootOrder: i === 15 ? 1 : undefined }));
      const cdDrives = many(4, (name) => ({ name, image: "cd" }));
      const networks = many(16, (name, i) => ({ name, bridge: "br0", model: i % 4 === 0 ? "E1000e" : "VirtIO" }));
      const spec = { networks, cdDrives, cloudInit: {}, agent: "Enabled", operatingSystem: "Windows" };
      const cds = Object.fromEntries(cdDrives.slice(1).map(({ name }) => [name, "/run/cd.iso"]));
      const sectors = { [volumes[15].volume]: printingSector("the last one") };
      const { hardware } = await start(testMachine({ volumes, spec }), sectors, { cds, seed: "/run/seed/disk" });
      await consoleSays("the last one");
      assert.deepEqual(await qmp("query-uuid"), { UUID: hardware.uuid });
      assert.deepEqual(await qmp("query-vm-generation-id"), { guid: hardware.generationId });
      assert.match(`${hardware.machineType} ${hardware.cpuModel}`, /^pc-q35-\d+\.\d+ \S+-v\d+$/);
      assert.deepEqual(guests.confinement, {});
    });

  test("has no I/O thread for five emulated disks, and takes the state of a machine that has", async () => {
    const guest = testMachine({ volumes: [..."abcde"].map((name) => volume(name)), memoryBytes: 16 * MIB });
    const { hardware, disks } = await start(guest, { a: printingSector("booted") });
    await consoleSays("booted");
    assert.equal(await qmp("qom-get", { path: "volume-e", property: "iothread" }), "");
    await guests.stop(guest, { timeoutSeconds: 0 });

    const processes = [];
    /** Emulated in any case: the accelerator only chooses the arguments. */
    async function launch(accelerator, ...more) {
      const devices = deviceArguments(guest, { accelerator, hardware, disks, media: {}, taps: [], ioThreads: true });
      const board = ["-nodefaults", "-display", "none", "-machine", hardware.machineType, "-m", "16", "-S"];
      const args = [...board, ...devices, "-qmp", `unix:/run/${accelerator},server=on,wait=off`, ...more];
      processes.push(host.spawn("qemu-system-x86_64", args, { stdio: "ignore" }));
      await until("its socket", () => existsSync(host.path(`/run/${accelerator}`)), 60_000);
      return QmpClient.connect(host.path("/run"), accelerator, { timeoutMs: 60_000 });
    }
    try {
      using target = await launch("TCG", "-incoming", "unix:/run/stream");
      using source = await launch("KVM");
      assert.equal(await source.command("qom-get", { path: "volume-e", property: "iothread" }), "/objects/io");
      await source.command("migrate", { uri: "unix:/run/stream" });
      await until("its arrival", async () => (await target.command("query-migrate")).status === "completed", 60_000);
    } finally {
      for (const child of processes) child.kill("SIGKILL");
    }
  });

  test("keeps the addresses that QEMU gave a machine of an older release", async () => {
    await sh("ip link add br0 up type bridge");
    const idsBySlot = ([{ devices }]) =>
      devices.filter(({ slot }) => slot > 0 && slot <= 5).map(({ slot, id }) => [slot, id.device]);
    // The devices of those releases, in their order and form.
    const disk = (i) => `-blockdev null-co,node-name=d${i} -device '{"driver":"virtio-blk-pci","drive":"d${i}"}'`;
    const devices = `-device virtio-rng-pci ${disk(0)} ${disk(1)} -device '{"driver":"virtio-net-pci"}' -device virtio-serial-pci`;
    const input = ["qmp_capabilities", "query-pci", "quit"].map((execute) => JSON.stringify({ execute })).join("\n");
    const said = await sh(`qemu-system-x86_64 -S -nodefaults -display none -machine q35 -qmp stdio ${devices}`, input);
    const released = idsBySlot(JSON.parse(said.split("\n")[2]).return);
    const machine = { agent: "Enabled", networks: [{ name: "lan", bridge: "br0" }] };
    const volumes = [{ name: "root" }, { name: "data" }];
    const hardware = legacyHardware({ metadata: {}, spec: { machine, volumes }, status: { volumes } });
    await start(
      testMachine({ volumes: ["new", "root", "data"].map((name) => volume(name)), spec: { ...machine, hardware } }),
    );
    assert.equal(released.length, 5);
    assert.deepEqual(idsBySlot(await qmp("query-pci")), released);
  });

  test("has UEFI with Secure Boot and a TPM, which write their state to volumes", async () => {
    const volumes = [
      volume("root"),
      volume("uefi-secure-vars"),
      volume("tpm-state", { sizeBytes: 4 * MIB, isState: true }),
    ];
    const guest = testMachine({ volumes, spec: { firmware: "UEFI", secureBoot: "Enabled", tpm: "Enabled" } });
    const { disks, hardware } = await start(guest);
    await consoleSays("BdsDxe");
    assert.equal((await guests.reconcile(guest)).fault, undefined);
    await guests.stop(guest, { timeoutSeconds: 0 });
    const template = "/usr/share/OVMF/OVMF_VARS_4M.ms.fd";
    assert.equal(
      await sh(`cmp -s -n ${hardware.uefiVariablesBytes} ${disks[1].path} ${template} || echo written`),
      "written",
    );
    assert.notEqual(await sh(`tr -d '\\0' <${disks[2].path} | wc -c`), "0");
    assert.equal(
      await sh(`ls -l /proc/*/fd 2>/dev/null | grep -c ${disks[2].path} || true`),
      "0",
      "nothing has it open",
    );
    await start({ ...guest, spec: { ...guest.spec, hardware } });
    assert.equal((await stateOf(guest)).state, "Running");
  });

  test("grows a volume while it runs, and names the changes that wait for a restart", async () => {
    const { hardware, disks } = await start(testMachine({ volumes: [volume("root")] }));
    const edited = testMachine({ cpus: 2, volumes: [volume("root", { sizeBytes: 3 * MIB })], spec: { hardware } });
    assert.deepEqual(await guests.reconcile(edited), { pendingChanges: ["resources.cpu"], addresses: [] });
    assert.equal((await qmp("query-block"))[0].inserted.image["virtual-size"], 3 * MIB);
    assert.equal(await sh(`stat -c %s ${disks[0].path}`), String(3 * MIB));
  });
});

describe("a machine's network", { skip }, () => {
  const onBridge = (more = {}) => testMachine({ spec: { networks: [{ name: "lan", bridge: "br0", ...more }] } });
  const bridge = () => sh("cat /sys/class/net/br0/mtu /sys/class/net/br0/address");

  for (const [kind, make] of [
    [
      "with a port",
      "ip link add p0 mtu 9000 address f8:00:00:00:00:01 type veth peer name p1; ip link set p0 master br0",
    ],
    ["without ports", "true"],
  ])
    test(`changes nothing of a bridge ${kind}`, async () => {
      await sh(`ip link add br0 up type bridge; ${make}`);
      const before = await bridge();
      await start(onBridge());
      assert.equal(await bridge(), before);
      await guests.stop(onBridge(), { timeoutSeconds: 0 });
      assert.equal(await bridge(), before);
      assert.doesNotMatch(await sh("ip link"), /q100n0/);
    });

  test("is reconnected when its bridge is recreated, and reports what cannot be repaired", async () => {
    const guest = onBridge({ address: "192.0.2.7/24" });
    await sh("ip link add br0 up type bridge");
    await start(guest);
    await sh("ip link del br0");
    assert.match((await guests.reconcile(guest)).fault.message, /"lan": this node has no bridge br0/);
    await sh("ip link add br0 up type bridge");
    assert.deepEqual(await guests.reconcile(guest), { pendingChanges: [], addresses: ["192.0.2.7"] });
    assert.match(await sh("ip link show q100n0"), /LOWER_UP.* master br0/);
    await sh("ip link del q100n0");
    assert.equal((await guests.reconcile(guest)).fault.reason, "NetworkLost");
  });

  test("of an older release stays on its bridge, though its spec names another", async () => {
    await sh("ip link add br0 up type bridge; ip link add br1 up type bridge");
    await start(onBridge());
    await sh("rm /run/quorate/started/lab.web1.json");
    const { pendingChanges, fault } = await guests.reconcile(onBridge({ bridge: "br1" }));
    assert.deepEqual([pendingChanges, fault], [["machine.networks"], undefined]);
    assert.match(await sh("ip link show q100n0"), /master br0/);
  });

  test("is refused without its bridge, and with a VLAN that the bridge would ignore", async () => {
    await assert.rejects(start(onBridge()), { reason: "BridgeMissing", message: /no bridge br0; create it/ });
    await sh("ip link add br0 up type bridge");
    await assert.rejects(start(onBridge({ vlan: 7 })), { reason: "BridgeMissing", message: /vlan_filtering/ });
    assert.deepEqual(await guests.remaining(), []);
  });
});

describe("a machine that does not work", { skip }, () => {
  const guest = testMachine({ volumes: [volume("root", { sizeBytes: 4 * MIB })] });

  test("is paused by a full pool, and resumes with all its records when there is free space", async () => {
    // Writes 100 records of 32 KiB from sector 64 on, each filled with its number. Prints # at the end, or E at an
    // error.
    const writer = bootSector(
      "31c08ed88ec0fcbe000666c7041000400066c744040080000066c744084000000066c7440c00000000b301bf008089f988d8f3aab80043b280cd13b045720d83440840fec380fb6575e1b023baf803eef4ebfd",
    );
    await sh("fallocate -l 63M /run/pool/other");
    const { disks } = await start(guest, { root: writer });
    await until("the pause", async () => (await stateOf(guest)).fault !== undefined, 120_000);
    await guests.reconcile(guest);
    await until("the next pause", async () => (await stateOf(guest)).state === "Paused");
    assert.match(JSON.stringify((await stateOf(guest)).fault), /"NoSpace".*volume \\"root\\" is full/);
    const release = await guests.quiesce(guest, "Pause");
    await sh("rm /run/pool/other");
    await guests.reconcile(guest);
    assert.deepEqual(await release(), { consistency: "Crash" }, "it is not resumed between its snapshots");
    await guests.reconcile(guest);
    await consoleSays("#");
    const data = (await host.readFile(disks[0].path)).subarray(32_768, 101 * 32_768);
    assert.ok(data.every((byte, i) => byte === (i >> 15) + 1));
    await until("no fault", async () => (await stateOf(guest)).fault === undefined);
  });

  test("whose QEMU hangs is unresponsive, and is killed after the limit", async () => {
    await start(testMachine());
    const guest = { metadata: { name: "web1" }, spec: { machine: { driver: "QEMU" } }, status: { nodeName: "n1" } };
    process.kill((await stateOf(testMachine())).pid, "SIGSTOP");
    await until("no answer", async () => (await stateOf(testMachine())).unresponsive === "Hangs", 120_000);
    assert.match(await killedAsHung(guests, guest), /^Hung: /);
  });

  test("is reset where nobody would start it again", async () => {
    // mov dx,0x3f8; mov al,'#'; out dx,al; then a panic
    await start(guest, { root: bootSector("baf803b023eeba0505b001eef4") });
    await until("the failure", async () => (await stateOf(guest)).fault?.reason === "Panicked", 120_000);
    const { pid } = await stateOf(guest);
    await guests.reconcile(guest, { resetsFailed: true });
    await until("its second boot", async () => (await consoleText()).split("#").length > 2, 120_000);
    assert.equal((await stateOf(guest)).pid, pid);
  });

  for (const [reason, code] of [
    // mov dx,0x505; mov al,1; out dx,al; hlt
    ["Panicked", "ba0505b001eef4"],
    // Gives both stages of the i6300esb in slot 4 the shortest time, turns it on, and halts.
    [
      "WatchdogFired",
      "31c08ed8baf80c66b81020008066efb2fc66ed24f06689c367c7430c800067c7430c86006766c7030100000067c7430c800067c7430c86006766c7430401000000b2f866b86820008066efb2fcb002eef4ebfd",
    ],
  ])
    test(`is ended with the reason ${reason}, which the next agent knows too`, async () => {
      await start(guest, { root: bootSector(code) });
      await until("the failure", async () => (await stateOf(guest)).fault?.reason === reason, 120_000);
      const heard = events;
      await guests.reconcile(guest);
      await until("an event", () => events > heard);
      const object = { metadata: { name: "web1" }, spec: { machine: {} }, status: { nodeName: "n1" } };
      const { state, fault } = (await new Guests({ host, storage }).here([object], "lab", "n1")).get("web1");
      assert.deepEqual([state, fault.reason], ["Stopped", reason]);
      await start(guest, { root: printingSector("well") });
      assert.equal((await stateOf(guest)).fault, undefined);
    });
});
