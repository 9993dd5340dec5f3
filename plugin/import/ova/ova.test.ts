import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { validate } from "../../../crds/testing/validate.ts";
import { LONG } from "../../../lib/testing/long.ts";
import { fc } from "../../../lib/testing/properties.ts";
import { Notices, objectOf } from "../manifests.ts";
import { DESCRIPTOR, packOva } from "../testing/ova.ts";
import { damaged } from "../testing/trees.ts";
import { readOva } from "./index.ts";
import { applianceOf } from "./ovf.ts";

const folder = mkdtempSync(join(tmpdir(), "ova-"));
after(() => rmSync(folder, { recursive: true }));
const disk = Buffer.alloc(5001, "disk");
const options = { storage: "tank", bridge: "br1" };
const read = (file) => readOva(file, options, { line() {}, progress() {} });

it("an appliance becomes an image and a template, from any tar and any line end", async () => {
  const descriptor = `\ufeff${DESCRIPTOR.replaceAll("\n", "\r\n")}`;
  for (const how of [{}, { format: "pax", descriptor }, { format: "gnu" }]) {
    const { manifests, notices } = await read(packOva(folder, disk, how));
    const [image, template] = manifests.map((manifest) => objectOf(manifest));
    assert.deepEqual(
      [image.metadata.name, image.spec.digest],
      ["mail-gateway-disk-0", `sha256:${createHash("sha256").update(disk).digest("hex")}`],
    );
    assert.deepEqual(
      [template.metadata, template.spec],
      [
        { name: "mail-gateway", annotations: { "quorate.dev/notes": "Filters & forwards" } },
        {
          resources: { cpu: 2, memory: "2Gi" },
          volumes: [
            { name: "disk-0", storageName: "tank", size: "16Mi", bus: "SATA", image: "mail-gateway-disk-0" },
            { name: "disk-1", storageName: "tank", size: "2Gi", bus: "SATA" },
          ],
          machine: {
            firmware: "UEFI",
            hotPlug: "Enabled",
            networks: [{ name: "net0", bridge: "br1", model: "E1000e" }],
          },
        },
      ],
    );
    assert.match(notices.join("\n"), /^a.ovf:20: .*no OVF properties.*^a.ovf:29: the device "Sound card"/ms);
  }
});

it("a damaged archive is refused, and no file outside of it is read", async () => {
  await assert.rejects(read(packOva(folder, disk, { listed: Buffer.from("other") })), /does not have the checksum/);
  const descriptor = DESCRIPTOR.replace("Mail%20Gateway-disk1.vmdk", join(folder, "a.mf"));
  await assert.rejects(read(packOva(folder, disk, { descriptor })), /lacks .*a.mf/);
  await assert.rejects(read(packOva(folder, disk, { descriptor: " ".repeat(2 ** 20 + 1) })), /may have 1 MiB/);
  const file = packOva(folder, disk);
  truncateSync(file, 7000);
  await assert.rejects(read(file), /ends within Mail Gateway-disk1.vmdk/);
  await assert.rejects(read(join(folder, "a.ovf")), /is no tar archive/);
});

it("checksums count in each usual spelling, and a disk without one is reported", async () => {
  const damaged = { listed: Buffer.from("other"), algorithm: "sha256" };
  const tagged = ["SHA2-256", "SHA-256", "sha256 "].map((tag) => (name, hex) => `${tag}(./${name}) = ${hex}`);
  for (const line of [...tagged, (name, hex) => `${hex} *${name}`])
    await assert.rejects(read(packOva(folder, disk, { ...damaged, line })), /does not have the checksum/);
  const { notices } = await read(packOva(folder, disk, { ...damaged, line: (name, hex) => `SM3(${name})= ${hex}` }));
  assert.match(notices.join("\n"), /disk1.vmdk is not checked/);
});

function edited(...changes) {
  const notices = new Notices();
  const text = changes.reduce((before, [from, to]) => before.replace(from, to), DESCRIPTOR);
  return { ...objectOf(applianceOf("a.ovf", text, options, notices).template).spec, told: notices.lines().join("\n") };
}
const added = (id, tags) => [`<rasd:InstanceID>${id}</rasd:InstanceID>`, `$&${tags}`];

it("files and checksums are found relative to the descriptor, in any spelling", async () => {
  for (const [prefix, href] of [
    ["export/", "Mail Gateway-"],
    ["./a/b c/", "./Mail%20Gateway%2d"],
  ]) {
    const how = { prefix, descriptor: DESCRIPTOR.replace("Mail%20Gateway-", href) };
    assert.equal((await read(packOva(folder, disk, how))).uploads[0].bytes, disk.length);
    await assert.rejects(read(packOva(folder, disk, { ...how, listed: Buffer.from("other") })), /the checksum/);
  }
});

it("a capacity comes from the default of its property", () => {
  const to = (name) => `"\${${name}}"`;
  const sizeBy = (name, properties) =>
    edited(
      ['"2147483648"', `${to(name)} ovf:capacityAllocationUnits="byte * 2^30"`],
      ["<ProductSection>", `<ProductSection ovf:class="org.mail">${properties}`],
    ).volumes[1].size;
  const plain = '<Property ovf:key="gb" ovf:value="40"/>';
  for (const name of ["gb", "org.mail.gb"]) assert.equal(sizeBy(name, plain), "40Gi");
  assert.equal(sizeBy("a", `<Property ovf:key="a" ovf:value=${to("gb")}/>${plain}`), "40Gi");
  const values = '<Value ovf:value="7" ovf:configuration="medium"/><Value ovf:value="3" ovf:configuration="small"/>';
  assert.equal(sizeBy("gb", plain.replace("/>", `>${values}</Property>`)), "7Gi");
  for (const name of ["hostname", "a", "unknown"])
    assert.throws(() => sizeBy(name, `<Property ovf:key="a" ovf:value=${to("a")}/>`), /gives no size/);
});

it("cards are ordered by their addresses", () => {
  const at = (address) => `<rasd:AddressOnParent>${address}</rasd:AddressOnParent>`;
  const virtio = added(7, `${at(9)}<rasd:ResourceSubType>virtio</rasd:ResourceSubType>`);
  const { networks } = edited(added(6, at(10)), virtio, [">35<", ">10<"]).machine;
  assert.deepEqual(
    networks.map(({ model }) => model),
    [undefined, "E1000e"],
  );
});

it("boot order, addresses, disconnected cards and a TPM are heeded", () => {
  const order = ["<VirtualHardwareSection>", '<vmw:BootOrderSection vmw:instanceId="5" vmw:type="disk"/>$&'];
  assert.deepEqual(
    edited(order).volumes.map(({ bootOrder }) => bootOrder),
    [undefined, 1],
  );
  const swapped = edited(added(4, "<rasd:AddressOnParent>1</rasd:AddressOnParent>"));
  assert.deepEqual(
    swapped.volumes.map(({ size }) => size),
    ["2Gi", "16Mi"],
  );
  const { machine, told } = edited(
    added(6, "<rasd:AutomaticAllocation>false</rasd:AutomaticAllocation>"),
    added(7, "<rasd:ResourceSubType>vmware.vtpm</rasd:ResourceSubType>"),
  );
  assert.deepEqual(machine, { firmware: "UEFI", hotPlug: "Enabled", tpm: "Enabled" });
  for (const notice of [/card is disconnected/, /new, empty TPM/, /UEFI variables/]) assert.match(told, notice);
  assert.doesNotMatch(told, /the device .* is left out/);
});

it("a collection of one and a blank disk are taken, and other forms are refused with their cause", () => {
  const system = /<VirtualSystem .*<\/VirtualSystem>/s;
  const collection = (content) => [system, `<VirtualSystemCollection>${content}</VirtualSystemCollection>`];
  assert.deepEqual(edited(collection("$&"), ['"vmdisk2"', '$& ovf:fileRef=""']), edited());
  assert.throws(() => edited(collection("$&$&")), /describes 2 machines/);
  assert.throws(() => edited([system, "<Content/>"]), /OVF 0.9/);
});

it("a damaged descriptor gives a valid template, or is refused", async () => {
  const holds = (text) => {
    try {
      assert.deepEqual(
        validate("GuestTemplate", objectOf(applianceOf("a.ovf", text, options, new Notices()).template)),
        [],
      );
    } catch (error) {
      if (error.reason !== "InvalidFile") throw error;
    }
  };
  await fc.assert(fc.property(damaged(DESCRIPTOR, /(?:<\/?[\w:]+|\s+[\w:]+="|"|\s*\/?>\s*)+/), holds), {
    numRuns: LONG ? 1000 : 30,
  });
});
