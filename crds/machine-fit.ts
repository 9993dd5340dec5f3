/** Whether a node has what a virtual machine needs. */
import type { GuestMachine, NodeMachines } from "./types.ts";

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
