/** QEMU's arguments for the devices of a machine, each at its address from `Guest.status.hardware`. Pure. */
import type { GuestDevice, GuestHardware, MachineAccelerator } from "../../../../crds/index.ts";
import type { Disk, Media } from "../driver.ts";
import type { Tap } from "../machine/index.ts";
import {
  AGENT_SOCKET,
  bootVolumes,
  diskNode,
  fileNode,
  type Machine,
  nodeName,
  serialOf,
  viewOf,
} from "../machine/index.ts";
import { invalid } from "../names.ts";
import { SATA_PORTS } from "./hardware.ts";

/** What a machine's devices are connected to on this host. */
export interface Backends {
  readonly accelerator: MachineAccelerator;
  readonly hardware: GuestHardware;
  readonly disks: readonly Disk[];
  readonly media: Media;
  readonly taps: readonly (Tap & { readonly mtu: number })[];
  readonly ioUring: boolean;
  /** Whether disks may use I/O threads, which lose interrupts in some QEMU versions. See `mayUseIoThreads`. */
  readonly ioThreads: boolean;
  readonly vhostNet: boolean;
}

/** The PCI bridge uses a free function of the chipset's slot, so it takes no slot and displaces no device. */
const BRIDGE = { driver: "pci-bridge", id: "bridge", chassis_nr: 1, shpc: false, bus: "pcie.0", addr: "1f.7" };

/** The PCI bridge's address space for hot-plug. By default, the firmware sizes it for the devices present at boot. */
const FOR_NEW_CARDS = { "io-reserve": 4096, "mem-reserve": 2 ** 25, "pref64-reserve": 2 ** 25 };

/**
 * QEMU's `-device` settings by kind of virtual device. Disks and network cards are not listed, because their settings
 * depend on the guest's spec.
 */
const CARDS: Readonly<Record<string, object>> = {
  // Boot loaders with a graphical terminal hang without a VGA device.
  screen: { driver: "VGA" },
  rng: { driver: "virtio-rng-pci" },
  balloon: { driver: "virtio-balloon-pci", "free-page-reporting": true },
  watchdog: { driver: "i6300esb" },
  agent: { driver: "virtio-serial-pci" },
  usb: { driver: "qemu-xhci" },
  scsi: { driver: "virtio-scsi-pci" },
  sata: { driver: "ich9-ahci" },
};

export function deviceArguments(guest: Machine, backends: Backends): string[] {
  const { devices } = backends.hardware;
  const has = (name: string) => devices.some((each) => each.name === name);
  const boots = bootOrder(guest);
  // Reserve PCI address space for hot-plugged devices. Skip that for a machine started by an older Quorate release (no
  // `followsSpec`): if it migrates here live, its devices must stay the same as on the source.
  const reserve = guest.followsSpec && guest.spec.hotPlug === "Enabled" && FOR_NEW_CARDS;
  return [
    ...["-object", "iothread,id=io"],
    ...(reserve || devices.some(({ bus }) => bus === "PCIBridge") ? json("-device", { ...BRIDGE, ...reserve }) : []),
    // Keep the order of `devices`: QEMU needs each disk controller to be declared before its disks.
    ...devices.flatMap((device) => {
      const { before = [], settings } = describe(guest, device, backends);
      const index = boots.indexOf(device.name) + 1;
      const boot = index === 0 ? {} : { bootindex: index };
      return [...before, ...json("-device", { ...settings, id: idOf(device), ...addressOf(device), ...boot })];
    }),
    ...(has("usb") ? json("-device", { driver: "usb-tablet", bus: "usb.0" }) : []),
    ...(has("agent") ? ["-chardev", `socket,id=channel,path=${AGENT_SOCKET},server=on,wait=off`] : []),
    ...(has("agent")
      ? json("-device", { driver: "virtserialport", chardev: "channel", name: "org.qemu.guest_agent.0" })
      : []),
  ];
}

export function json(option: string, value: object): string[] {
  return [option, JSON.stringify(value)];
}

export function readOnlyNode(name: string, filename: string): string[] {
  return json("-blockdev", imageNode(name, filename));
}

export function imageNode(name: string, filename: string): Record<string, unknown> {
  return { driver: "raw", "node-name": name, "read-only": true, file: { driver: "file", filename, "read-only": true } };
}

/** QEMU's device settings for a network card, and whether its tap uses vhost-net. */
export function cardOf(
  guest: Machine,
  tap: Backends["taps"][number],
  vhostNet: boolean,
): { settings: object; vhost: boolean } {
  const { name, device: netdev, macAddress: mac, mtu } = tap;
  const isVirtio = guest.spec.networks?.find((each) => each.name === name)?.model !== "E1000e";
  const model = isVirtio
    ? { driver: "virtio-net-pci", ...(mtu === 1500 ? {} : { host_mtu: mtu }) }
    : { driver: "e1000e" };
  return { settings: { ...model, netdev, mac }, vhost: isVirtio && vhostNet };
}

type DiskBackends = Pick<Backends, "accelerator" | "hardware" | "ioUring" | "ioThreads">;

/** QEMU's `-blockdev` options (`node`, then `view`) and `-device` options (`settings`) for a volume. */
export function diskOf(
  device: GuestDevice,
  disk: Disk,
  backends: DiskBackends,
  readOnly = false,
): { node: Record<string, unknown>; view?: Record<string, unknown>; settings: object } {
  const node = diskNode(nodeName(device), fileNode(disk, backends.ioUring));
  const drive = readOnly ? viewOf(nodeName(device)) : nodeName(device);
  const view = { driver: "raw", "node-name": drive, "read-only": true, file: nodeName(device) };
  // With `werror: stop`, a full pool pauses the machine instead of causing I/O errors in the guest's file system.
  const common = { drive, serial: serialOf(device), "write-cache": "on", werror: "stop" };
  return { node, ...(readOnly && { view }), settings: { ...diskModel(device, backends), ...common } };
}

function describe(guest: Machine, device: GuestDevice, backends: Backends): { before?: string[]; settings: object } {
  const [kind = "", name = ""] = device.name.split("/");
  const drive = nodeName(device);
  const required = <T>(value: T | undefined): T => {
    if (value === undefined) throw invalid(`guest "${guest.name}": ${device.name} has nothing on the host`);
    return value;
  };
  if (kind === "volume") {
    const disk = required(backends.disks.find(({ volume }) => volume === name));
    const { readOnly } = guest.volumes.find(({ volume }) => volume === name) ?? {};
    const { node, view, settings } = diskOf(device, disk, backends, readOnly);
    return { before: [...json("-blockdev", node), ...(view ? json("-blockdev", view) : [])], settings };
  }
  if (kind === "cd") {
    const image = backends.media.cds?.[name];
    if (image === undefined) return { settings: { driver: "ide-cd" } };
    return { before: readOnlyNode(drive, image), settings: { driver: "ide-cd", drive } };
  }
  // The cloud-init seed is a virtio disk, not a CD, because the kernels of cloud images have no SATA driver.
  if (kind === "seed")
    return {
      before: readOnlyNode(drive, required(backends.media.seed)),
      settings: { driver: "virtio-blk-pci", drive, serial: serialOf(device) },
    };
  if (kind === "scsi" && backends.ioThreads) return { settings: { ...CARDS.scsi, iothread: "io" } };
  if (kind !== "network") return { settings: required(CARDS[kind]) };
  const tap = required(backends.taps.find((each) => each.name === name));
  const { settings, vhost } = cardOf(guest, tap, backends.vhostNet);
  const netdev = `tap,id=${tap.device},ifname=${tap.device},script=no,downscript=no,vhost=${vhost ? "on" : "off"}`;
  return { before: ["-netdev", netdev], settings };
}

function diskModel({ bus }: GuestDevice, backends: DiskBackends): object {
  if (bus === "SCSI") return { driver: "scsi-hd" };
  return bus === "SATA" ? { driver: "ide-hd" } : { driver: "virtio-blk-pci", ...ioThread(backends) };
}

/**
 * A virtio disk's I/O thread option. It is omitted for five or more disks under emulation, where QEMU 7.2 can deadlock
 * at boot. The choice affects neither the guest's hardware nor live migration.
 */
function ioThread({ accelerator, hardware, ioThreads }: DiskBackends): object {
  const disks = hardware.devices.filter(({ name, bus }) => name.startsWith("volume/") && bus.startsWith("PCI"));
  return !ioThreads || (accelerator === "TCG" && disks.length >= 5) ? {} : { iothread: "io" };
}

export function addressOf({ bus, slot }: GuestDevice): object {
  if (bus === "SCSI") return { bus: "scsi.0", "scsi-id": slot, lun: 0 };
  if (bus === "SATA") return { bus: `sata-${Math.floor(slot / SATA_PORTS)}.${slot % SATA_PORTS}` };
  // CD drives use the q35 chipset's built-in SATA controller, whose buses QEMU calls ide.N.
  if (bus === "CD") return { bus: `ide.${slot}` };
  return { bus: bus === "PCI" ? "pcie.0" : BRIDGE.id, addr: slot.toString(16) };
}

export function idOf({ name }: Pick<GuestDevice, "name">): string {
  return name.replace("/", "-");
}

/** The boot devices, sorted by `bootOrder`. Devices without that field come last: the boot volume, then CD drives. */
function bootOrder(guest: Machine): string[] {
  const [unordered, last] = [101, 102];
  const volumes = bootVolumes(guest).map(({ volume, bootOrder = unordered }) => ({
    name: `volume/${volume}`,
    bootOrder,
  }));
  const cds = (guest.spec.cdDrives ?? []).map(({ name, bootOrder = last }) => ({ name: `cd/${name}`, bootOrder }));
  return [...volumes, ...cds].sort((a, b) => a.bootOrder - b.bootOrder).map(({ name }) => name);
}
