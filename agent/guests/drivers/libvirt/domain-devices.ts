/** Fills in the <devices> of a libvirt domain's XML: volumes, CDs, network cards, consoles and TPM. Pure. */
import type { Disk, Media, VolumeDefinition } from "../driver.ts";
import { bootVolumes, diskVolumes, TPM_SOCKET } from "../machine/index.ts";
import { invalid, macAddressOf, runtimeFolder } from "../names.ts";
import type { DomainGuest } from "./shape.ts";
import { Tag } from "./xml.ts";

const AGENT_CHANNEL = "org.qemu.guest_agent.0";

export interface Backends {
  readonly disks: readonly Disk[];
  readonly media: Media;
}

/** The tags, such as `<hostdev>`, of the domain's devices that are specific to this host. */
export function hostDevices(devices: Tag, guest: DomainGuest): string[] {
  const isOfHost = (device: Tag): boolean => {
    const { type = "file", device: kind = "disk" } = device.attributes;
    if (device.name === "disk") {
      const isImage = type === "file" && (kind === "cdrom" || device.one("readonly") !== undefined);
      return !isVolume(device, guest) && !isImage && type !== "network" && device.one("source") !== undefined;
    }
    const backend = device.one("backend")?.attributes.type;
    return (
      ["hostdev", "filesystem", "shmem"].includes(device.name) ||
      [type, backend].some((each) => /^(hostdev|vdpa|vhostuser|dev|evdev|passthrough)$/.test(String(each)))
    );
  };
  return [...new Set(devices.all().flatMap((device) => (isOfHost(device) ? `<${device.name}>` : [])))];
}

/** Throws if the domain uses host devices without permission. @param used the result of `hostDevices` */
export function requireMayUseHost({ name, spec }: DomainGuest, used: readonly string[]): void {
  if (used.length === 0 || spec.mayUseHost) return;
  const asVolume = used.includes("<disk>") ? "give each disk a volume with the name of its <target dev>, or " : "";
  throw invalid(
    `guest "${name}": ${spec.xml} takes ${used.join(", ")} from the host; ${asVolume}list the nodes that may give that in machine.nodeNames`,
  );
}

export function fillDevices(domain: Tag, guest: DomainGuest, { disks, media }: Backends): void {
  const devices = domain.ensure("devices");
  const { spec } = guest;
  if (spec.isClone) requireOwnData(devices, guest);
  if (domain.one("os")?.one("kernel") === undefined) requireBootVolume(devices, guest);
  // libvirt refuses a per-device boot order together with <os><boot>, which a custom XML may have.
  const ordersBoot = spec.xml === undefined;
  const addDisk = (device: string, bus: string, bootOrder?: number) => {
    const disk = devices.add("disk", { device }, new Tag("target", { dev: freeTarget(devices, guest, bus), bus }));
    if (ordersBoot && bootOrder !== undefined) disk.add("boot", { order: bootOrder });
    return disk;
  };
  for (const volume of diskVolumes(guest)) {
    let disk = devices.all("disk").find((each) => targetOf(each) === volume.volume);
    if (disk === undefined) {
      disk = addDisk("disk", (volume.bus ?? "VirtIO").toLowerCase(), volume.bootOrder);
      disk.add("serial", {}, volume.volume.slice(0, 20));
    }
    fillVolume(disk, volume, disks);
  }
  for (const { name, bootOrder } of spec.cdDrives ?? [])
    fillImage(addDisk("cdrom", "sata", bootOrder), `cd-${name}`, media.cds?.[name]);
  if (media.seed !== undefined) fillImage(addDisk("disk", "virtio"), "seed", media.seed);
  fillCards(devices, guest);
  fillConsoles(devices, guest);
  fillTpm(devices, guest);
}

/** The MAC addresses of the domain's network cards. Call it after `fillDevices`. */
export function macAddresses(domain: Tag): string[] {
  const cards = domain.ensure("devices").all("interface");
  return cards.map((card) => String(card.one("mac")?.attributes.address).toLowerCase());
}

/**
 * Refuses a cloned guest whose XML has a writable disk or file system that is not one of its own volumes, because the
 * original guest uses the same XML. Also refuses any <hostdev>, which may be a disk.
 */
function requireOwnData(devices: Tag, guest: DomainGuest): void {
  const shared = [...devices.all("disk", "filesystem").filter(isWritten), ...devices.all("hostdev")];
  const device = shared.find((each) => !isVolume(each, guest));
  if (device !== undefined)
    throw invalid(
      `guest "${guest.name}" is a clone, and would write to the ${labelOf(device)} of ${guest.spec.xml}, which is no volume; name a file without it in machine.xml`,
    );
}

function labelOf(device: Tag): string {
  if (device.name === "disk") return `disk ${targetOf(device)}`;
  const address = (device.one("source")?.all() ?? []).flatMap(({ attributes }) => Object.entries(attributes));
  const kind = device.one("target")?.attributes.dir ?? device.attributes.type;
  return [`<${device.name}>`, kind, ...address.map((pair) => pair.join("="))].join(" ");
}

/**
 * Refuses a domain whose XML boots from a host disk instead of the Guest's boot volume: the guest's operating system
 * would not be replicated. A boot volume has an image, a `bootOrder`, or the name root or rootfs.
 */
function requireBootVolume(devices: Tag, guest: DomainGuest): void {
  const { name, spec } = guest;
  const [{ volume = "", bootOrder = undefined } = {}] = bootVolumes(guest);
  const isMeant = spec.image !== undefined || bootOrder !== undefined || /^root(fs)?$/.test(volume);
  if (!isMeant || devices.all("disk").some((each) => targetOf(each) === volume)) return;
  const orderOf = (device: Tag) => Number(device.one("boot")?.attributes.order ?? Number.MAX_SAFE_INTEGER);
  const [first] = [...devices.all("disk"), ...devices.all("hostdev", "interface")]
    .filter(({ attributes: { device } }) => device !== "cdrom" && device !== "floppy")
    .sort((a, b) => orderOf(a) - orderOf(b));
  if (first?.name === "disk" && first.attributes.type !== "network" && isWritten(first) && !isVolume(first, guest))
    throw invalid(
      `guest "${name}": ${spec.xml} boots from the host's ${labelOf(first)}, which is not replicated, and not from volume "${volume}"; name the volume ${targetOf(first)}, and import the disk if it has data (kubectl quorate import libvirt)`,
    );
}

function isWritten(device: Tag): boolean {
  return device.one("source") !== undefined && device.attributes.device !== "cdrom" && !device.one("readonly");
}

function isVolume(device: Tag, guest: DomainGuest): boolean {
  return diskVolumes(guest).some(({ volume }) => volume === targetOf(device));
}

function targetOf(disk: Tag): unknown {
  return disk.one("target")?.attributes.dev;
}

function freeTarget(devices: Tag, { volumes }: DomainGuest, bus: string): string {
  const taken = [...devices.all("disk").map(targetOf), ...volumes.map(({ volume }) => volume)];
  const letters = [..."abcdefghijklmnopqrstuvwxyz"];
  const names = [...letters, ...letters.map((each) => `a${each}`)].map(
    (end) => `${bus === "virtio" ? "v" : "s"}d${end}`,
  );
  const free = names.find((name) => !taken.includes(name));
  if (free === undefined) throw invalid("the domain has too many disks; remove one");
  return free;
}

function fillVolume(disk: Tag, { volume, readOnly }: VolumeDefinition, disks: readonly Disk[]): void {
  const active = disks.find((each) => each.volume === volume);
  if (active === undefined) throw invalid(`volume "${volume}" has nothing on the host`);
  const { direct } = active;
  disk.remove(disk.all("backingStore", "auth", "encryption", "mirror", "transient"));
  // With `error_policy=stop`, a full storage pool pauses the machine instead of corrupting its file systems.
  // The `writeback` cache is as safe as `none`: both pass the guest's flushes to the volume.
  const how = { name: "qemu", type: "raw", cache: direct ? "none" : "writeback", error_policy: "stop" };
  const { attributes } = disk.ensure("driver");
  Object.assign(attributes, { discard: "unmap", ...attributes, ...how, ...(!direct && { io: "threads" }) });
  setSource(disk, active);
  if (readOnly) disk.ensure("readonly");
  disk.set("alias", { name: `ua-volume-${volume}` });
}

export function setSource(drive: Tag, { path, device }: Pick<Disk, "path" | "device">): void {
  drive.attributes.type = device === undefined ? "file" : "block";
  // `relabel=no` keeps libvirt from changing the disk file's owner. On shared storage, that would lock out a
  // migration's target. libvirt would also save the old owner in extended attributes, which would be replicated.
  if (device === undefined) drive.set("source", { file: path }, new Tag("seclabel", { model: "dac", relabel: "no" }));
  else drive.set("source", { dev: path });
}

function fillImage(disk: Tag, alias: string, file: string | undefined): void {
  disk.add("driver", { name: "qemu", type: "raw" });
  disk.add("readonly");
  disk.add("alias", { name: `ua-${alias}` });
  if (file !== undefined) setSource(disk, { path: file });
}

/** Adds `machine.networks` to the XML. Every NIC gets a fixed MAC address, or libvirt would pick one at each start. */
function fillCards(devices: Tag, guest: DomainGuest): void {
  const { isClone, networks = [] } = guest.spec;
  for (const [i, card] of devices.all("interface").entries())
    if (isClone || card.one("mac")?.attributes.address === undefined)
      card.set("mac", { address: macAddressOf(guest, guest.vmid, `net${i}`) });
  for (const { name, bridge, macAddress, model, vlan } of networks) {
    const card = devices.add("interface", { type: "bridge" }, new Tag("source", { bridge }));
    card.add("mac", { address: macAddress ?? macAddressOf(guest, guest.vmid, name) });
    card.add("model", { type: model === "E1000e" ? "e1000e" : "virtio" });
    if (vlan !== undefined) card.add("vlan", {}, new Tag("tag", { id: vlan }));
  }
}

/** Binds the first serial port and VNC to Unix sockets, so that they are reachable only through the agent. */
function fillConsoles(devices: Tag, guest: DomainGuest): void {
  const folder = runtimeFolder(guest);
  const isFirstPort = (port: Tag) => {
    const { type, port: number = "0" } = port.one("target")?.attributes ?? {};
    return type !== "virtio" && number === "0";
  };
  devices.remove([devices.all("serial"), devices.all("console")].flatMap((ports) => ports.find(isFirstPort) ?? []));
  const serial = new Tag("serial", { type: "unix" }, new Tag("target", { port: 0 }));
  serial.add("source", { mode: "bind", path: `${folder}/console.sock` });
  serial.add("log", { file: `${folder}/console.log`, append: "on" });
  devices.content.unshift(serial);
  if (devices.all("graphics", "video").length > 0) {
    devices.remove(devices.all("graphics").filter(({ attributes }) => attributes.type === "vnc"));
    devices.add("graphics", { type: "vnc" }, new Tag("listen", { type: "socket" }));
  }
  const hasAgent = devices.all("channel").some((each) => each.one("target")?.attributes.name === AGENT_CHANNEL);
  if (guest.spec.agent === "Enabled" && !hasAgent)
    devices.add("channel", { type: "unix" }, new Tag("target", { type: "virtio", name: AGENT_CHANNEL }));
}

/**
 * Connects the domain to Quorate's swtpm. A TPM run by libvirt would lose its state when the transient domain stops.
 */
function fillTpm(devices: Tag, guest: DomainGuest): void {
  const emulated = devices.all("tpm").find((tpm) => tpm.one("backend")?.attributes.type === "emulator");
  if (guest.spec.tpm === "Enabled") {
    const source = new Tag("source", { type: "unix", mode: "connect", path: `${runtimeFolder(guest)}/${TPM_SOCKET}` });
    (emulated ?? devices.add("tpm", { model: "tpm-tis" })).set("backend", { type: "external" }, source);
  } else if (emulated !== undefined)
    throw invalid(
      `guest "${guest.name}": ${guest.spec.xml} has a TPM, whose state would be lost at each stop; set machine.tpm to Enabled`,
    );
}
