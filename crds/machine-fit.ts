/** Whether a node has what a machine or container needs. */
import type { ClusterNode, Guest, GuestMachine, GuestNetwork, NodeMachines } from "./types.ts";

/** `status.machines.bridges` has no more names, so a full list may be incomplete. */
const MOST_BRIDGES = 256;

/** Why the node cannot start the guest, by its own report, as the end of a sentence that begins with the node. Undefined: nothing is known against it. */
export function whyNotStartable(guest: Guest, { status }: Pick<ClusterNode, "status">): string | undefined {
  const { machine, container } = guest.spec;
  if (container !== undefined)
    return status?.containers === undefined
      ? "reports no LXC; install lxc, or upgrade its agent"
      : lackingBridge(status.machines, container.networks, "container");
  if (machine?.driver !== "QEMU") return undefined;
  const offer = status?.machines;
  if (offer === undefined) {
    const field = newerField(guest, machine);
    return (
      field && `does not report status.machines, which ${field} needs; upgrade its agent, or wait until it has started`
    );
  }
  if (offer.emulator === undefined) return "has no QEMU that works; install qemu-system-x86 or qemu-kvm";
  const firmware = machine.secureBoot === "Enabled" ? "SecureBoot" : "UEFI";
  if (machine.firmware === "UEFI" && !offer.firmware?.includes(firmware))
    return `has no ${firmware} firmware; install ovmf or edk2-ovmf`;
  if (machine.tpm === "Enabled" && offer.tpm !== true) return "has no swtpm for the TPM; install swtpm";
  return (
    lackingBridge(offer, machine.networks, "machine") ??
    lackingHardware(offer, { ...guest.status?.hardware, ...machine })
  );
}

function lackingBridge(
  offer: NodeMachines | undefined,
  networks: readonly Pick<GuestNetwork, "bridge">[] | undefined,
  field: string,
): string | undefined {
  const { bridges = [] } = offer ?? {};
  const unplugged = networks?.find(({ bridge }) => !bridges.includes(bridge));
  if (unplugged === undefined || bridges.length >= MOST_BRIDGES) return undefined;
  return `has no bridge ${unplugged.bridge}; create it, or correct ${field}.networks`;
}

/** A field in use that an agent without `status.machines` would ignore. */
function newerField({ spec: { volumes = [] }, status }: Guest, machine: GuestMachine): string | undefined {
  const { networks = [], cdDrives = [] } = machine;
  const uses = {
    "machine.firmware": machine.firmware === "UEFI",
    "machine.tpm": machine.tpm === "Enabled",
    "machine.operatingSystem": machine.operatingSystem === "Windows",
    "machine.cpuModel": (machine.cpuModel ?? "host") !== "host",
    "machine.machineType": (machine.machineType ?? "q35") !== "q35",
    "machine.cdDrives": cdDrives.length > 0,
    "machine.cloudInit": machine.cloudInit !== undefined,
    "machine.networks[].model": networks.some(({ model = "VirtIO" }) => model !== "VirtIO"),
    "machine.networks[].vlan": networks.some(({ vlan }) => vlan !== undefined),
    "volumes[].bus": volumes.some(({ bus = "VirtIO" }) => bus !== "VirtIO"),
    // Only a machine without a UUID has its devices where such an agent puts them.
    "status.hardware": status?.hardware?.uuid !== undefined,
  };
  return Object.entries(uses).find(([, isUsed]) => isUsed)?.[0];
}

/** What the node's QEMU lacks of a machine type and a CPU model, with the remedy, as the end of a sentence that begins with the node. */
export function lackingHardware(
  { machineTypes = [], cpuModels = [] }: NodeMachines,
  { machineType, cpuModel }: Pick<GuestMachine, "machineType" | "cpuModel">,
): string | undefined {
  // Without a version, the next start chooses one.
  if (machineType !== undefined && machineType !== "q35" && !machineTypes.includes(machineType))
    return `has no machine type ${machineType}; set machine.machineType to one of its status.machines.machineTypes, or install another QEMU`;
  if (cpuModel !== undefined && cpuModel !== "host" && !cpuModels.includes(cpuModel))
    return `cannot run CPU model ${cpuModel}; set machine.cpuModel to one of its status.machines.cpuModels`;
  return undefined;
}
