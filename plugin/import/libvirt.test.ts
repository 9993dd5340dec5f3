import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { validate } from "../../crds/testing/validate.ts";
import { LONG } from "../../lib/testing/long.ts";
import { fc } from "../../lib/testing/properties.ts";
import { textOf } from "./files.ts";
import { importLibvirt } from "./libvirt.ts";
import { objectOf } from "./manifests.ts";
import { damaged, TESTDATA } from "./testing/trees.ts";

const DOMAIN = readFileSync(`${TESTDATA}/libvirt-domain.xml`, "utf8");
const of = (text = DOMAIN, options = {}) => {
  const { manifests, notices } = importLibvirt("d.xml", text, options);
  return { ...objectOf(manifests[0]), told: notices.join("\n") };
};

it("a domain becomes a Guest whose disks come from images", () => {
  const { metadata, spec, told } = of(DOMAIN, { storage: "tank" });
  assert.deepEqual(
    [metadata.name, spec],
    [
      "ledger-2",
      {
        source: { importedFrom: "libvirt" },
        resources: { cpu: 2, memory: "4Gi" },
        volumes: [
          { name: "vda", storageName: "tank", size: "1Mi", image: "ledger-2-vda", bootOrder: 1 },
          { name: "vdb", storageName: "tank", size: "1Mi", image: "ledger-2-vdb" },
        ],
        machine: {
          hotPlug: "Enabled",
          uuid: "c0000000-0000-4000-8000-000000000001",
          cpuModel: "host",
          machineType: "pc-q35-7.2",
          firmware: "UEFI",
          tpm: "Enabled",
          agent: "Enabled",
          networks: [
            { name: "net0", bridge: "br0", macAddress: "00:00:5e:00:53:60" },
            { name: "net1", bridge: "virbr0", macAddress: "00:00:5e:00:53:61" },
          ],
        },
      },
    ],
  );
  for (const line of [
    /^d.xml:16: the UEFI variables/m,
    /^d.xml:55: .*no NAT/m,
    /^d.xml:63: .*TPM/m,
    /^d.xml:64: <graphics>/m,
  ])
    assert.match(told, line);
  assert.deepEqual(of(textOf(Buffer.from(`\ufeff${DOMAIN.replaceAll("\n", "\r\n")}`))), of());
});

it("with a node and a vmid, a zvol is adopted in place", () => {
  const { spec, told } = of(DOMAIN, { node: "n1", vmid: 7 });
  assert.deepEqual(
    [spec.vmid, spec.initialNodeName, spec.volumes.map(({ image }) => image)],
    [7, "n1", ["ledger-2-vda", undefined]],
  );
  assert.match(told, /zfs rename tank\/ledger-data DATASET\/vm-7-vdb/);
  assert.throws(() => of(DOMAIN, { vmid: 7 }), /add --node/);
});

it("units, entities, orders on devices and devices of the host", () => {
  const { metadata, spec, told } = of(
    DOMAIN.replace("<memory unit='KiB'>4194304", "<title>R&amp;D &#228;</title><memory unit='GB'>2")
      .replace("<target dev='vdb' bus='virtio'/>", "<target dev='hdb' bus='ide'/><boot order='1'/>")
      .replace("<acpi/>", "<hyperv/>")
      .replace("<memballoon", "<hostdev type='pci'/><memballoon"),
    { driver: "qemu" },
  );
  assert.deepEqual(
    [metadata.annotations, spec.resources.memory, spec.machine.operatingSystem],
    [{ "quorate.dev/notes": "R&D ä" }, "1908Mi", "Windows"],
  );
  assert.equal(spec.stopTimeoutSeconds, 3600);
  assert.deepEqual(
    spec.volumes.map(({ bus, bootOrder }) => [bus, bootOrder]),
    [
      [undefined, undefined],
      ["SATA", 1],
    ],
  );
  assert.match(told, /<hostdev> is not taken over/);
});

it("a card of an i440fx keeps its slot, and with it its name", () => {
  const { spec, told } = of(
    DOMAIN.replace("pc-q35-7.2", "pc").replace("bus='0x01' slot='0x00'", "bus='0x00' slot='0x03'"),
  );
  assert.deepEqual(
    spec.machine.networks.map(({ slot }) => slot),
    [3, undefined],
  );
  assert.deepEqual(told.match(/^d.xml:\d+(?=: the card gets another PCI address)/gm), ["d.xml:55"]);
});

it("a domain keeps its XML if fields cannot express it, and its node if it has a host device", () => {
  const { spec, told } = of(DOMAIN.replace("<memballoon", "<hostdev type='pci'/><memballoon"), { node: "n1" });
  const kept = { driver: "Libvirt", xml: "ledger-2.xml", agent: "Enabled", firmware: "UEFI", tpm: "Enabled" };
  assert.deepEqual(spec.machine, { ...kept, nodeNames: ["n1"] });
  assert.deepEqual(
    spec.volumes.map(({ name, image }) => `${name} ${image}`),
    ["vda ledger-2-vda", "vdb ledger-2-vdb"],
  );
  for (const line of [/^d.xml:65: <hostdev> has no field/m, /images\/ledger-2.xml/, /virsh undefine/])
    assert.match(told, line);
  assert.doesNotMatch(told, /<graphics>|no NAT/);
  assert.deepEqual(of(DOMAIN.replace("<os ", "<cputune/><os "), { node: "n1" }).spec.machine, kept);
  assert.deepEqual(of(DOMAIN, { driver: "libvirt" }).spec.machine, kept);
});

it("each VLAN of a card stays tagged or untagged", () => {
  const withVlan = (xml) => of(DOMAIN.replace("</interface>", `${xml}</vlan>$&`));
  for (const [xml, ...expected] of [
    ["<vlan><tag id='7'/>", 7, undefined],
    ["<vlan trunk='yes'><tag id='7' nativeMode='untagged'/>", 7, undefined],
    ["<vlan trunk='yes'><tag id='7'/>", undefined, ["7"]],
    ["<vlan><tag id='7' nativeMode='tagged'/>", undefined, ["7"]],
    ["<vlan><tag id='7'/><tag id='8'/>", undefined, ["7", "8"]],
    ["<vlan><tag id='7'/><tag id='8' nativeMode='untagged'/>", 8, ["7"]],
  ]) {
    const { spec, told } = withVlan(xml);
    const [{ vlan, trunk }] = spec.machine.networks;
    assert.deepEqual([vlan, trunk], expected, xml);
    assert.equal(told.includes("untagged frames go to"), vlan === undefined);
  }
  assert.match(withVlan("<vlan><tag id='4095'/>").told, /is left out; .* its vlan or trunk/);
});

it("a UEFI as a ROM and the files of a kept domain are not lost silently", () => {
  const rom = DOMAIN.replace(
    /<os .*<\/os>/s,
    "<os><type>hvm</type><loader type='rom'>/usr/share/OVMF.fd</loader></os>",
  );
  assert.equal(of(rom).spec.machine.firmware, "UEFI");
  assert.match(of(rom.replace("OVMF", "own")).told, /firmware .* is replaced by SeaBIOS/);
  const cd = DOMAIN.replace("<memballoon", "<disk device='cdrom'><source file='/home/a.iso'/></disk>$&");
  assert.match(of(cd, { driver: "libvirt" }).told, /does not start without "\/home\/a.iso"/);
});

it("rejects an invalid domain with the line number", () => {
  assert.throws(() => of(DOMAIN.replace("</os>", "")), /d.xml:\d+: not XML/);
  assert.throws(() => of("<network/>"), /d.xml:1: not one <domain>/);
  assert.throws(() => of(`<!DOCTYPE domain [<!ENTITY a "b">]>${DOMAIN}`), /DOCTYPE/);
  assert.throws(() => of(DOMAIN.replace(">hvm<", ">exe<")), /d.xml:14: not a fully virtualized/);
});

it("a damaged domain gives a valid Guest, or is refused", async () => {
  const holds = (text, driver) => {
    try {
      const { told: _, ...guest } = of(text, { driver });
      assert.deepEqual(validate("Guest", guest), []);
    } catch (error) {
      if (error.reason !== "InvalidFile") throw error;
    }
  };
  const values = /<\/?[\w:]+|\s+[\w:]+='|'|\s*\/?>\s*/;
  const drivers = fc.constantFrom(undefined, "libvirt");
  await fc.assert(fc.property(damaged(DOMAIN, new RegExp(`(?:${values.source})+`)), drivers, holds), {
    numRuns: LONG ? 1000 : 50,
  });
});
