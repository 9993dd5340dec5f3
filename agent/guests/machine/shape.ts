import {
  type GuestDevice,
  type GuestHardware,
  type GuestMachine,
  type MachineAccelerator,
  stateVolumes,
} from "../../../crds/index.ts";
import type { GuestDefinition, GuestKey, GuestProcess, GuestShape, StartOptions, VolumeDefinition } from "../driver.ts";
import { unitOf } from "../names.ts";

export interface MachineSpec extends Partial<GuestMachine> {
  /** What it had so far. Absent before its first start. */
  readonly hardware?: GuestHardware;
}

/** The further fields are only in the record of a running machine. */
export interface Machine extends GuestDefinition<MachineSpec> {
  /**
   * Its devices follow its spec while it runs. A machine of an earlier release may have changes that were meant for its
   * next start.
   */
  readonly followsSpec?: true;
  /** The number in the name of each card's tap. Default: the card's place in the list. */
  readonly tapNumbers?: readonly number[] | undefined;
}

export function machineProcess({ namespace, name }: GuestKey): GuestProcess {
  return { namespace, name, driver: "QEMU", unit: unitOf({ namespace, name }) };
}

/** Virtual machines that QEMU runs. */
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

/**
 * The volumes from which a machine boots, in the order in which they are tried: those with a `bootOrder`, or the first
 * one if none has one.
 */
export function bootVolumes(guest: Machine): VolumeDefinition[] {
  const volumes = diskVolumes(guest);
  const ordered = volumes.filter(({ bootOrder }) => bootOrder !== undefined);
  return ordered.length === 0 ? volumes.slice(0, 1) : ordered.sort((a, b) => (a.bootOrder ?? 0) - (b.bootOrder ?? 0));
}

/** What a running machine has beyond its definition. The target of its migration must have the same. */
export interface Replica {
  readonly accelerator: MachineAccelerator;
  readonly memoryBytes: number;
  /** What its cards tell the guest, by network. */
  readonly mtus: Readonly<Record<string, number>>;
}

export interface LaunchOptions extends StartOptions {
  /** With it, the machine does not boot, but waits for a migration. */
  readonly replica?: Replica;
}

/**
 * The name of the block node of a volume, a CD or the seed. QEMU allows 31 characters, so it is made of the address.
 */
export function nodeName({ bus, slot }: GuestDevice): string {
  return `disk-${bus.toLowerCase()}-${slot}`;
}

export const UEFI_VARIABLES_NODE = "uefi-vars";

/** Block nodes by device: `volume/root`, `cd/installer`, `seed`. */
export type BlockNodes = ReadonlyMap<string, { readonly node: string; readonly size: number }>;
