import { bytesOf, type Guest, stateVolumes, volumeBytes, volumesOf } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { idMapOf } from "./container/index.ts";
import type { GuestDefinition, GuestProcess } from "./driver.ts";
import { SHAPES } from "./shapes.ts";

/** The guest's vmid. @throws QuorateError NoVmid until the controllers have assigned one */
export function vmidOf(guest: Guest): number {
  const vmid = guest.status?.vmid;
  if (vmid === undefined)
    throw new QuorateError("NoVmid", `Guest "${guest.metadata.name}" has no vmid yet; the controllers give it one`);
  return vmid;
}

/** The guest's name, driver and systemd unit. Undefined if this agent has no driver for the Guest. */
export function guestProcess(guest: Guest, namespace: string): GuestProcess | undefined {
  for (const shape of SHAPES) {
    const process = shape.process(guest, namespace);
    if (process !== undefined) return process;
  }
  return undefined;
}

/** Builds the definition from which a driver runs a Guest. @throws QuorateError NotSupported if none can */
export function guestDefinition(guest: Guest, namespace: string): GuestDefinition {
  const { machine, container, resources } = guest.spec;
  const { name, uid } = guest.metadata;
  const vmid = vmidOf(guest);
  const mayClone = guest.spec.template === undefined ? {} : { mayClone: true as const };
  // `isNewSystem` gives a container a new machine id and SSH host keys. An imported container must keep its own.
  const root = { needsInit: container?.config === undefined, isNewSystem: guest.spec.source === undefined };
  const volumes = volumesOf(guest).map(
    ({ name: volume, storageName: storage, size, bootOrder, bus, image, mountPath, limits, readOnly }) => ({
      vmid,
      volume,
      storage,
      sizeBytes: volumeBytes(size),
      ...(bootOrder === undefined ? {} : { bootOrder }),
      ...(bus === undefined ? {} : { bus }),
      ...(image === undefined ? {} : { image }),
      ...(limits && { limits }),
      ...(readOnly && { readOnly }),
      ...(container && { fileSystem: { idMap: idMapOf(container), ...(mountPath === undefined && { root }) } }),
      ...(Object.values(stateVolumes(machine)).includes(volume) ? { isState: true as const } : mayClone),
    }),
  );
  const { cpuWeight } = resources;
  const devices = [...volumes, ...((machine ?? container)?.networks ?? [])];
  const hasLimits = cpuWeight !== undefined || devices.some(({ limits }) => limits !== undefined);
  const common = {
    vmid,
    cpus: resources.cpu,
    memoryBytes: bytesOf(resources.memory),
    volumes,
    ...(cpuWeight !== undefined && { cpuWeight }),
    ...(hasLimits && { hasLimits }),
  };
  for (const shape of SHAPES) {
    const process = shape.process(guest, namespace);
    if (process !== undefined)
      return { ...process, ...common, ...(uid === undefined ? {} : { uid }), spec: shape.spec(guest) };
  }
  const what = machine === undefined ? "its kind" : `the ${machine.driver} driver`;
  throw new QuorateError(
    "NotSupported",
    `Guest "${name}": ${what} cannot be run by this version; upgrade the agent, or use a QEMU or libvirt machine, a container or a service`,
  );
}
