import {
  type GuestDevice,
  type GuestHardware,
  type GuestMachine,
  type MachineAccelerator,
  stateVolumes,
} from "../../../../crds/index.ts";
import type { GuestDefinition, GuestKey, GuestProcess, GuestShape, StartOptions, VolumeDefinition } from "../driver.ts";
import { unitOf } from "../names.ts";

export interface MachineSpec extends Partial<GuestMachine> {
  /** The machine's recorded virtual hardware. Absent before its first start. */
  readonly hardware?: GuestHardware;
}

/** A virtual machine's definition. The fields added here are set only in the copy saved for a running machine. */
export interface Machine extends GuestDefinition<MachineSpec> {
  /**
   * Set if device changes in the Guest's spec may be hot-plugged. Absent if an older Quorate release started the
   * machine, so that an upgrade does not apply spec edits that were meant for the next restart.
   */
  readonly followsSpec?: true;
  /** The index in the name of each card's tap device; by default the card's position in `networks`. */
  readonly tapNumbers?: readonly number[] | undefined;
}

export function machineProcess({ namespace, name }: GuestKey): GuestProcess {
  return { namespace, name, driver: "QEMU", unit: unitOf({ namespace, name }) };
}

/** Extracts the QEMU driver's process identity and spec from a Guest with `spec.machine.driver: QEMU`. */
export const MACHINE: GuestShape<MachineSpec> = {
  process: ({ metadata: { name }, spec: { service, machine } }, namespace) =>
    service === undefined && machine?.driver === "QEMU" ? machineProcess({ namespace, name }) : undefined,
  spec: ({ spec, status }) => ({ ...spec.machine, ...(status?.hardware && { hardware: status.hardware }) }),
};

/** The volumes that the machine sees as disks. */
export function diskVolumes({ volumes, spec }: Machine): VolumeDefinition[] {
  const state = Object.values(stateVolumes(spec));
  return volumes.filter(({ volume }) => !state.includes(volume));
}

/** The volumes with a `bootOrder`, in that order; or the first volume if none has one. */
export function bootVolumes(guest: Machine): VolumeDefinition[] {
  const volumes = diskVolumes(guest);
  const ordered = volumes.filter(({ bootOrder }) => bootOrder !== undefined);
  return ordered.length === 0 ? volumes.slice(0, 1) : ordered.sort((a, b) => (a.bootOrder ?? 0) - (b.bootOrder ?? 0));
}

/** The runtime properties of a migrating machine that the target's QEMU must replicate, beyond its definition. */
export interface IncomingMachine {
  readonly accelerator: MachineAccelerator;
  readonly memoryBytes: number;
  /** The MTU that each virtual network card advertises to the guest, by network name. */
  readonly mtus: Readonly<Record<string, number>>;
}

export interface LaunchOptions extends StartOptions {
  /** If set, the machine waits for an incoming migration instead of booting. */
  readonly incoming?: IncomingMachine;
}

/** The block node name of a volume, CD or seed disk. It uses bus and slot, as QEMU allows only 31 characters. */
export function nodeName({ bus, slot }: GuestDevice): string {
  return `disk-${bus.toLowerCase()}-${slot}`;
}

export const UEFI_VARIABLES_NODE = "uefi-vars";

/** Block nodes by device: `volume/root`, `cd/installer`, `seed`. */
export type BlockNodes = ReadonlyMap<string, { readonly node: string; readonly size: number }>;
