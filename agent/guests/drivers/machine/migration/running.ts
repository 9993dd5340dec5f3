/**
 * Describes a running machine's actual configuration, from which a migration's target QEMU is started. The Guest's
 * spec, the host's bridges and the images may all have changed since the machine started.
 */
import { stateVolumes } from "../../../../../crds/index.ts";
import type { VolumeId } from "../../../../storage/drivers/index.ts";
import { losesPages } from "../definition.ts";
import { type BlockNodes, type IncomingMachine, type Machine, nodeName, UEFI_VARIABLES_NODE } from "../shape.ts";
import type { MigrationMonitor } from "./monitor.ts";

export interface RunningMachine extends IncomingMachine {
  readonly definition: Machine;
  /** The version of the running QEMU, which may be older than the installed one. */
  readonly version: string;
  /** The sizes of the disks and of the loaded CDs, by device: `volume/root`, `cd/installer`. */
  readonly sizes: Readonly<Record<string, number>>;
  /** QEMU's block node names by device, such as `volume/root`. Default: derived from each device's bus and slot. */
  readonly nodes?: Readonly<Record<string, string>>;
}

type WithNodes = Pick<RunningMachine, "definition" | "nodes">;

/** Queries a running QEMU's accelerator, memory size, version and machine type. */
export async function processFacts(qmp: MigrationMonitor) {
  const accelerator = (await qmp.run<{ enabled: boolean }>("query-kvm")).enabled ? "KVM" : "TCG";
  const memoryBytes = (await qmp.run<{ "base-memory": number }>("query-memory-size-summary"))["base-memory"];
  const { qemu } = await qmp.run<{ qemu: { major: number; minor: number; micro: number } }>("query-version");
  const type = await qmp.run<string>("qom-get", { path: "/machine", property: "type" });
  return {
    accelerator,
    memoryBytes,
    version: `${qemu.major}.${qemu.minor}.${qemu.micro}`,
    machineType: type.replace(/-machine$/, ""),
    losesPages: losesPages(accelerator, qemu.major, memoryBytes),
  } as const;
}

/** Queries the QEMU block nodes of the machine's drives, with their sizes. Omits drives that have no node. */
export async function presentNodes(
  run: (command: string, args: Readonly<Record<string, unknown>>) => Promise<unknown>,
  machine: WithNodes,
): Promise<BlockNodes> {
  type Node = { "node-name": string; image: { "virtual-size": number } };
  const nodes = (await run("query-named-block-nodes", { flat: true })) as Node[];
  return new Map(
    blockNodes(machine).flatMap(({ name, node }) => {
      const size = nodes.find((each) => each["node-name"] === node)?.image["virtual-size"];
      return size === undefined ? [] : [[name, { node, size }] as const];
    }),
  );
}

export function sizesOf(nodes: BlockNodes): Record<string, number> {
  return Object.fromEntries([...nodes].map(([device, { size }]) => [device, size]));
}

/** The block nodes of these volumes. The TPM state has none, and is sent in the memory stream. */
export function diskNodes(machine: RunningMachine, volumes: readonly VolumeId[]): DiskNode[] {
  return blockNodes(machine)
    .filter(({ name }) => volumes.some(({ volume }) => name === `volume/${volume}`))
    .map(({ name, node }) => ({ node, size: machine.sizes[name] ?? 0 }));
}

/**
 * Lists the QEMU block nodes of a machine's drives and UEFI variables. A live migration must copy the variables' volume
 * too: QEMU writes them there only on resuming, and the machine may have to boot on the target before that.
 */
function blockNodes({ definition: { spec }, nodes }: WithNodes): { name: string; node: string }[] {
  if (nodes !== undefined) return Object.entries(nodes).map(([name, node]) => ({ name, node }));
  const { uefi } = stateVolumes(spec);
  const devices = (spec.hardware?.devices ?? []).map((device) => ({ name: device.name, node: nodeName(device) }));
  return uefi === undefined ? devices : [...devices, { name: `volume/${uefi}`, node: UEFI_VARIABLES_NODE }];
}

export interface DiskNode {
  readonly node: string;
  readonly size: number;
}
