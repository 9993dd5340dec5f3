/** Checks and comparisons of machines' definitions. Pure. */
import { isDeepStrictEqual } from "node:util";
import type { GuestHardware, MachineAccelerator } from "../../../../crds/index.ts";
import { invalid } from "../names.ts";
import { diskVolumes, type Machine } from "./shape.ts";

const MIB = 1024 * 1024;

/** Validates a virtual machine's definition. @throws QuorateError InvalidDefinition */
export function checkDefinition({ cpus, memoryBytes, spec }: Machine): void {
  if (!Number.isInteger(cpus) || cpus < 1 || cpus > 1024) throw invalid(`${cpus} CPUs: a machine has 1 to 1024`);
  if (!(memoryBytes >= 16 * MIB)) throw invalid(`${memoryBytes} bytes of memory: a machine needs at least 16Mi`);
  for (const { name, bridge, macAddress, trunk } of spec.networks ?? []) {
    if (trunk?.some((range) => !/^\d{1,4}(-\d{1,4})?$/.test(range)))
      throw invalid(`network "${name}": ${JSON.stringify(trunk)} is no list of VLANs`);
    if (!/^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,14}$/.test(bridge))
      throw invalid(`network "${name}": ${JSON.stringify(bridge)} is no bridge`);
    if (macAddress !== undefined && !/^[0-9a-fA-F][02468aceACE](:[0-9a-fA-F]{2}){5}$/.test(macAddress)) {
      throw invalid(`network "${name}": ${JSON.stringify(macAddress)} is no hardware address of one interface`);
    }
  }
}

/**
 * Whether a live migration would corrupt the guest's memory. With TCG, QEMU before 9.0 misses dirty pages if the memory
 * size is a multiple of 256 KiB (fixed in QEMU commit 03bfc2188f).
 */
export function losesPages(accelerator: MachineAccelerator, majorVersion: number, memoryBytes: number): boolean {
  return accelerator === "TCG" && majorVersion < 9 && memoryBytes % (256 * 1024) === 0;
}

/** The memory size plus 8 KiB if QEMU would corrupt the exact size in a migration (`losesPages`); else undefined. */
export function paddedMemory(guest: Machine, accelerator: MachineAccelerator, version: string): number | undefined {
  const bytes = Math.floor(guest.memoryBytes / MIB) * MIB;
  return losesPages(accelerator, Number.parseInt(version, 10), bytes) ? bytes + 8192 : undefined;
}

/** The fields of the Guest's spec whose change takes effect at the next start. */
export function pendingChanges(started: Machine, wanted: Machine): string[] {
  const [before, after] = [started, wanted].map((guest) => fieldsOf(guest, started.spec.hardware)) as [Fields, Fields];
  const names = new Set([...before.keys(), ...after.keys()]);
  return [...names].filter((name) => !isDeepStrictEqual(before.get(name), after.get(name))).sort();
}

/** The defaults of the fields of `spec.machine`. Setting an omitted field to its default needs no restart. */
const DEFAULTS = new Set<unknown>(["BIOS", "Disabled", "Linux", "VirtIO"]);

type Fields = Map<string, unknown>;

function fieldsOf(guest: Machine, hardware: GuestHardware | undefined): Fields {
  const {
    hardware: _hardware,
    image: _image,
    freeze: _freeze,
    freezeTimeoutSeconds: _timeout,
    ...machine
  } = guest.spec;
  const { cpuModel = hardware?.cpuModel, machineType = hardware?.machineType } = machine;
  const volumes = diskVolumes(guest).map(({ volume, bus, bootOrder, readOnly }) => ({
    volume,
    bus,
    bootOrder,
    readOnly,
  }));
  // Treat `networks: []` like an omitted field, so that the difference does not require a restart.
  if (machine.networks?.length === 0) delete machine.networks;
  const fields = {
    "resources.cpu": guest.cpus,
    "resources.memory": guest.memoryBytes,
    volumes,
    ...Object.fromEntries(
      Object.entries({ ...machine, cpuModel, machineType }).map(([name, value]) => [`machine.${name}`, value]),
    ),
  };
  const text = JSON.stringify(fields, (key, value) =>
    key === "limits" ||
    (/(firmware|secureBoot|tpm|agent|hotPlug|operatingSystem|bus|model)$/.test(key) && DEFAULTS.has(value))
      ? undefined
      : value,
  );
  return new Map(Object.entries(JSON.parse(text) as object));
}
