import assert from "node:assert/strict";
import { test } from "node:test";
import { whyNotStartable } from "../../../../crds/index.ts";
import { guestDefinition } from "../index.ts";
import { macAddresses, requireMayUseHost } from "./domain-devices.ts";
import { fillDomain } from "./domain-xml.ts";
import { parseDomain } from "./xml.ts";

const UUID = "4dea22b3-1d52-d8f3-2516-782e98ab3fa0";
const CARDS = "<interface><mac address='52:54:00:AA:00:01'/></interface><interface/>";

function guestWith(machine = {}, spec = {}) {
  const volumes = [{ name: "vda", storageName: "tank", size: "1Gi" }];
  const resources = { cpu: 1, memory: "64Mi" };
  machine = { driver: "Libvirt", xml: "a.xml", ...machine };
  return { metadata: { name: "web1" }, spec: { resources, volumes, machine, ...spec }, status: { vmid: 100 } };
}

function filled(devices: string, guest = guestWith(), os = "") {
  const domain = parseDomain("a.xml", `<domain><uuid>${UUID}</uuid>${os}<devices>${devices}</devices></domain>`);
  const disks = [{ volume: "vda", path: "/dev/zvol/tank/vm-100-vda", direct: true, device: [230, 0] }];
  const setup = { disks, media: {}, accelerator: "KVM", permitFile: "/run/permit" };
  return { used: fillDomain(domain, guestDefinition(guest, "lab"), setup), domain };
}

test("a volume takes the place of a disk, which keeps its tuning but never ignores flushes", () => {
  const disk = "<disk><driver type='qcow2' cache='unsafe' queues='4'/><source file='/old'/><target dev='vda'/></disk>";
  const [volume, second] = filled(disk).domain.one("devices").all("disk");
  const { type, cache, queues } = volume.one("driver").attributes;
  assert.deepEqual([second, volume.attributes.type, type, cache, queues], [undefined, "block", "raw", "none", "4"]);
  assert.deepEqual(volume.one("source").attributes, { dev: "/dev/zvol/tank/vm-100-vda" });
});

test("only a read-only volume is a read-only disk", () => {
  const xmlWith = (readOnly: boolean) => {
    const volumes = [{ name: "vda", storageName: "tank", size: "1Gi", readOnly }];
    return String(filled("", guestWith({}, { volumes })).domain);
  };
  assert.deepEqual(
    [true, false].map((readOnly) => /<readonly/.test(xmlWith(readOnly))),
    [true, false],
  );
});

test("disks and controllers lose their I/O threads on a QEMU that drops their interrupts", () => {
  const disk = "<disk><driver><iothreads><iothread id='1'/></iothreads></driver><target dev='vda'/></disk>";
  assert.doesNotMatch(String(filled(`${disk}<controller><driver iothread='1'/></controller>`).domain), /iothread/);
});

test("detects host-specific resources, and ignores those that every host has", () => {
  const disk = (attributes: string) => `<disk ${attributes}><source/><target dev='vdb'/></disk>`;
  for (const device of [
    ...["<hostdev/>", "<filesystem/>", "<interface type='hostdev'/>", "<input type='evdev'/>"],
    ...["<tpm><backend type='passthrough'/></tpm>", disk("type='block'"), disk("type='file'")],
    disk("type='block' device='cdrom'"),
  ])
    assert.deepEqual(filled(device).used, [`${/^<\w+/.exec(device)[0]}>`]);
  const everywhere = [CARDS, disk("type='network'"), disk("device='cdrom'"), "<input type='tablet'/>"];
  assert.deepEqual(filled(everywhere.join("")).used, []);
});

test("addresses and the UUID are the same at each start, and a clone has its own", () => {
  const identity = (guest?) => {
    const { domain } = filled(CARDS, guest);
    return [domain.one("uuid").text, ...macAddresses(domain)];
  };
  const own = identity();
  assert.deepEqual([own.slice(0, 2), identity()], [[UUID, "52:54:00:aa:00:01"], own]);
  assert.deepEqual(identity(guestWith({}, { source: { backup: { guestName: "web1" } } })), own);
  for (const source of [{ snapshotName: "s" }, { backup: { guestName: "web0" } }])
    assert.ok(!identity(guestWith({}, { source })).some((each) => own.slice(0, 2).includes(each)));
});

test("a clone writes to no disk that its original has too", () => {
  const clone = guestWith({}, { source: { snapshotName: "s" } });
  const disk = (dev: string, more = "") => `<disk type='network'><source/><target dev='${dev}'/>${more}</disk>`;
  assert.throws(() => filled(disk("vdb"), clone), /is a clone, and would write to the disk vdb/);
  assert.deepEqual(filled(disk("vda") + disk("vdb", "<readonly/>"), clone).used, []);
});

test("a clone gets no shared disk, writable folder or device of its original", () => {
  const clone = guestWith({}, { source: { snapshotName: "s" } });
  const folder = (more = "") => `<filesystem><source dir='/srv'/><target dir='films'/>${more}</filesystem>`;
  for (const [device, named] of [
    ["<disk><source/><target dev='vdb'/><shareable/></disk>", /the disk vdb of a.xml.*machine.xml/],
    [folder(), /the <filesystem> films of a.xml.*machine.xml/],
    ["<hostdev type='pci'><source><address bus='0x03'/></source></hostdev>", /the <hostdev> pci bus=0x03 of a.xml/],
  ]) {
    assert.throws(() => filled(device, clone), named);
    assert.equal(filled(device).used.length, 1);
  }
  assert.deepEqual(filled(folder("<readonly/>"), clone).used, ["<filesystem>"]);
});

test("a domain does not boot from the host's disk while the volume to boot from lies idle", () => {
  const disk = (dev: string, more = "") => `<disk><source file='/old'/><target dev='${dev}'/>${more}</disk>`;
  const guest = (volume, machine = {}) =>
    guestWith(machine, { volumes: [{ name: "vda", storageName: "tank", size: "1Gi", ...volume }] });
  const [imaged, first] = [guest({}, { image: "debian" }), "<boot order='1'/>"];
  assert.throws(() => filled(disk("vda"), guest({ name: "root" })), /disk vda.*volume "root".*name the volume vda/);
  for (const meant of [imaged, guest({ bootOrder: 1 })])
    assert.throws(() => filled(disk("sdb") + disk("sda", first), meant), /boots from the host's disk sda/);
  filled(disk("sda"), guest({}));
  for (const devices of [
    disk("sda", first) + disk("vda"),
    disk("sda", "<readonly/>"),
    `${disk("sda")}<hostdev>${first}</hostdev>`,
  ])
    filled(devices, imaged);
  filled(disk("sda"), imaged, "<os><kernel>/k</kernel></os>");
});

test("for a disk of the host, a volume is advised before nodeNames", () => {
  const refusal = (used) => () => requireMayUseHost(guestDefinition(guestWith(), "lab"), used);
  assert.throws(refusal(["<disk>"]), /takes <disk> from the host; .*<target dev>.*machine.nodeNames/);
  assert.throws(refusal(["<hostdev>"]), /from the host; list the nodes/);
});

test("rejects state that would stay on one host, and XML that is not a domain", () => {
  assert.throws(() => filled("<tpm><backend type='emulator'/></tpm>"), /set machine.tpm/);
  assert.throws(() => filled("", guestWith(), "<os firmware='efi'/>"), /set machine.firmware/);
  assert.throws(() => filled("<disk>"), /a.xml:1: not XML/);
  assert.throws(() => parseDomain("a.xml", "<network/>"), /not one <domain>/);
  assert.throws(() => parseDomain("a.xml", "<!DOCTYPE d><domain/>"), /DOCTYPE/);
});

test("escapes values from the Guest", () => {
  const commandLine = `"></cmdline><hostdev/>&amp;`;
  const { domain } = filled("", guestWith({ kernel: "k", commandLine }));
  assert.equal(parseDomain("", String(domain)).one("os").one("cmdline").text, commandLine);
});

test("a node needs libvirt, the file, and a place in nodeNames", () => {
  const why = (libvirt, machine?) =>
    whyNotStartable(guestWith(machine), { metadata: { name: "n1" }, status: { machines: { emulator: "q", libvirt } } });
  assert.match(why(undefined), /has no libvirt/);
  assert.match(why({ xmlFiles: ["b.xml"] }), /has no a.xml/);
  assert.match(why({ xmlFiles: ["a.xml"] }, { nodeNames: ["n2"] }), /not in its machine.nodeNames/);
  assert.equal(why({ xmlFiles: ["a.xml"] }, { nodeNames: ["n1"] }), undefined);
});

test("a topology follows the number of CPUs, and NUMA cells that cannot are refused", () => {
  const withCpus = (cpu, xml) => filled("", guestWith({}, { resources: { cpu, memory: "64Mi" } }), `<cpu>${xml}</cpu>`);
  const topology = (cpu) =>
    Object.values(
      withCpus(cpu, "<topology sockets='2' cores='2' threads='2'/>").domain.one("cpu").one("topology").attributes,
    ).join("x");
  assert.deepEqual([8, 4, 3].map(topology), ["2x2x2", "2x1x2", "1x3x1"]);
  assert.throws(() => withCpus(2, "<numa><cell cpus='0-3'/></numa>"), /raise resources.cpu/);
});
