/** Builds a domain's XML from the administrator's file and the settings that Quorate manages. Pure. */
import { createHash } from "node:crypto";
import { type MachineAccelerator, stateVolumes } from "../../../../crds/index.ts";
import { checkDefinition, type Uefi } from "../machine/index.ts";
import { guestId, imageFile, invalid } from "../names.ts";
import { type Backends, fillDevices, hostDevices, setSource } from "./domain-devices.ts";
import { type DomainGuest, domainName } from "./shape.ts";
import { Tag } from "./xml.ts";

/** The base XML for a guest without `machine.xml`. */
export const PLAIN_DOMAIN = `<domain>
  <os><type arch="x86_64" machine="q35">hvm</type></os>
  <features><acpi/><apic/></features>
  <devices><video><model type="vga"/></video></devices>
</domain>`;

const QEMU_NAMESPACE = "http://libvirt.org/schemas/domain/qemu/1.0";
const MIB = 1024 * 1024;

export interface DomainSetup extends Backends {
  readonly accelerator: MachineAccelerator;
  /** Whether disks may use QEMU I/O threads on this host. See `mayUseIoThreads`. */
  readonly ioThreads: boolean;
  /** A file without which QEMU fails to start. It keeps anyone but the agent from starting the domain. */
  readonly permitFile: string;
  readonly uefi?: Uefi | undefined;
  /** A slightly larger memory size that avoids a QEMU live migration bug. See `paddedMemory`. */
  readonly paddedBytes?: number | undefined;
  /** Whether the domain starts as the target of a live migration. */
  readonly isIncoming?: boolean;
}

/**
 * Applies the Guest's settings to a libvirt domain's XML, in place.
 * @returns the tags of host-specific devices, such as `<hostdev>`. @throws QuorateError InvalidDefinition
 */
export function fillDomain(domain: Tag, guest: DomainGuest, setup: DomainSetup): string[] {
  checkDefinition(guest);
  const { spec } = guest;
  const mebibytes = Math.floor(guest.memoryBytes / MIB);
  Object.assign(domain.attributes, { id: undefined, type: setup.accelerator === "KVM" ? "kvm" : "qemu" });
  domain.set("name", {}, domainName(guest));
  domain.set("uuid", {}, spec.uuid ?? (spec.isClone ? undefined : domain.one("uuid")?.text) ?? uuidOf(guest));
  // Override a custom XML's memory and CPUs with the Guest's `resources`, by which the controllers chose this node.
  domain.set("memory", { unit: "MiB" }, String(mebibytes));
  domain.remove(domain.all("currentMemory"));
  domain.set("vcpu", { ...domain.one("vcpu")?.attributes, current: undefined }, String(guest.cpus));
  fitCpus(domain, guest);
  // Keep libvirt from restarting a guest that powers off: only the agent checks whether it may still run here.
  domain.set("on_poweroff", {}, "destroy");
  // Disable suspend-to-RAM by default: a suspended guest ignores the power button, and cannot be shut down.
  domain.ensure("pm").ensure("suspend-to-mem").attributes.enabled ??= "no";
  const permitFile = new Tag("entry", { name: "opt/dev.quorate/permit", file: setup.permitFile });
  domain.add("sysinfo", { type: "fwcfg" }, permitFile);
  if (spec.cpuModel === "host")
    domain.set("cpu", { mode: setup.accelerator === "KVM" ? "host-passthrough" : "maximum" });
  else if (spec.cpuModel !== undefined) domain.set("cpu", {}, new Tag("model", {}, spec.cpuModel));
  if (setup.accelerator === "TCG") {
    const cache = new Tag("tb-cache", { unit: "MiB" }, String(Math.min(512, Math.max(32, mebibytes >> 1))));
    domain.ensure("features").set("tcg", {}, cache);
  }
  fillBoot(domain, guest, setup);
  const used = hostDevices(domain.ensure("devices"), guest);
  fillDevices(domain, guest, setup);
  if (!setup.ioThreads) removeIoThreads(domain.ensure("devices"));
  const args = [...padding(domain, setup), ...variablesOf(setup), ...(setup.isIncoming ? ["-incoming", "defer"] : [])];
  if (args.length > 0)
    domain.add("commandline", { xmlns: QEMU_NAMESPACE }, ...args.map((value) => new Tag("arg", { value })));
  return used;
}

function removeIoThreads(devices: Tag): void {
  for (const driver of devices.all("disk", "controller").flatMap((device) => device.all("driver"))) {
    driver.attributes.iothread = undefined;
    driver.remove(driver.all("iothreads"));
  }
}

/** Fits the XML's CPU <topology> to the Guest's CPU count, as libvirt requires. Tries to keep sockets and threads. */
function fitCpus(domain: Tag, { name, cpus, spec }: DomainGuest): void {
  const cpu = spec.cpuModel === undefined ? domain.one("cpu") : undefined;
  const cells = cpu?.one("numa")?.all("cell") ?? [];
  const numbers = cells.flatMap(({ attributes }) => String(attributes.cpus ?? "").match(/\d+/g) ?? []);
  if (numbers.some((number) => Number(number) >= cpus))
    throw invalid(
      `guest "${name}": the <numa> cells of ${spec.xml} have more than ${cpus} CPUs; raise resources.cpu, or edit them`,
    );
  const topology = cpu?.one("topology");
  if (topology === undefined) return;
  const { sockets = 1, dies = 1, clusters = 1, threads = 1 } = topology.attributes;
  const cores = cpus / [sockets, dies, clusters, threads].reduce<number>((all, each) => all * Number(each), 1);
  if (Number.isInteger(cores)) topology.attributes.cores = cores;
  else cpu?.set("topology", { sockets: 1, cores: cpus, threads: 1 });
}

function fillBoot(domain: Tag, { name, spec }: DomainGuest, { uefi, disks, isIncoming }: DomainSetup): void {
  const os = domain.ensure("os");
  const machine = (isIncoming ? spec.started?.machineType : undefined) ?? spec.machineType;
  if (machine !== undefined) os.ensure("type").attributes.machine = machine;
  if (spec.kernel !== undefined) {
    os.set("kernel", {}, imageFile(spec.kernel));
    os.set("cmdline", {}, spec.commandLine ?? "console=ttyS0");
    if (spec.initrd !== undefined) os.set("initrd", {}, imageFile(spec.initrd));
  }
  const variables = disks.find(({ volume }) => volume === stateVolumes(spec).uefi);
  if (uefi === undefined || variables === undefined) {
    if (os.attributes.firmware === "efi" || os.one("loader")?.attributes.type === "pflash" || os.one("nvram"))
      throw invalid(
        `guest "${name}": ${spec.xml} has UEFI, whose variables would stay on one host; set machine.firmware to UEFI`,
      );
    return;
  }
  os.attributes.firmware = undefined;
  os.remove(os.all("firmware"));
  os.set("loader", { readonly: "yes", type: "pflash", secure: uefi.needsSmm ? "yes" : "no" }, uefi.code);
  setSource(os.set("nvram"), variables);
  if (uefi.needsSmm) domain.ensure("features").set("smm", { state: "on" });
}

/** QEMU arguments that expose only the first `variablesBytes` of the UEFI volume. libvirt has no setting for that. */
function variablesOf({ uefi }: DomainSetup): string[] {
  if (uefi === undefined) return [];
  const node = { driver: "raw", "node-name": "uefi-vars", size: uefi.variablesBytes, file: "libvirt-pflash1-storage" };
  return ["-blockdev", JSON.stringify(node), "-machine", "pflash1=uefi-vars"];
}

/** QEMU arguments that set the memory to exactly `paddedBytes`, which libvirt would round to MiB. */
function padding(domain: Tag, { paddedBytes }: DomainSetup): string[] {
  const isPlain = domain.all("memoryBacking", "maxMemory").length === 0 && !domain.one("cpu")?.one("numa");
  if (paddedBytes === undefined || !isPlain) return [];
  const backend = `memory-backend-ram,id=padded.ram,size=${paddedBytes}`;
  return ["-object", backend, "-machine", "memory-backend=padded.ram", "-m", `size=${paddedBytes / 1024}k`];
}

/** Derives the domain's UUID from the guest's namespace, name and vmid, so that it is the same on every host. */
function uuidOf(guest: DomainGuest): string {
  const digest = createHash("sha256").update(`${guestId(guest)}/${guest.vmid}`);
  return digest.digest("hex").replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, "$1-$2-8$3-8$4-$5");
}
