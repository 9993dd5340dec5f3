/** A machine as it runs. The target of a migration is built from this: the spec, the bridges and the images may have changed since the start. */
import { stateVolumes } from "../../../../crds/index.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { VolumeId } from "../../../storage/index.ts";
import { nodeName } from "../device-args.ts";
import type { Replica } from "../launch.ts";
import { losesPages, UEFI_VARIABLES_NODE } from "../qemu-args.ts";
import { diskVolumes, type Machine } from "../shape.ts";
import type { MigrationMonitor } from "./monitor.ts";

export interface RunningMachine extends Replica {
  readonly definition: Machine;
  /** Of the process, which may be older than the installed QEMU. */
  readonly version: string;
  /** The sizes of the disks and of the loaded CDs, by device: `volume/root`, `cd/installer`. */
  readonly sizes: Readonly<Record<string, number>>;
  /** The names of its block nodes, by device. Default: those that follow from its hardware. */
  readonly nodes?: Readonly<Record<string, string>>;
}

type WithNodes = Pick<RunningMachine, "definition" | "nodes">;

/** @throws QuorateError LiveUnavailable */
export async function describeRunning(qmp: MigrationMonitor, started: Machine | undefined): Promise<RunningMachine> {
  const restart = (why: string) =>
    new QuorateError("LiveUnavailable", `${why}; restart it once, then it migrates live`);
  const hardware = started?.spec.hardware;
  const older = "an older release of Quorate started the machine";
  if (started === undefined || hardware === undefined) throw restart(older);
  const sizes = await sizesOf(qmp, { definition: started });
  if (diskVolumes(started).some(({ volume }) => sizes[`volume/${volume}`] === undefined)) throw restart(older);
  const accelerator = (await qmp.run<{ enabled: boolean }>("query-kvm")).enabled ? "KVM" : "TCG";
  const memoryBytes = (await qmp.run<{ "base-memory": number }>("query-memory-size-summary"))["base-memory"];
  const { qemu } = await qmp.run<{ qemu: { major: number; minor: number; micro: number } }>("query-version");
  if (losesPages(accelerator, qemu.major, memoryBytes))
    throw restart("this QEMU would lose pages of an emulated machine with this size of memory");
  const mtus: Record<string, number> = {};
  for (const { name, model } of started.spec.networks ?? [])
    if (model !== "E1000e")
      mtus[name] = (await qmp.run<number>("qom-get", { path: `network-${name}`, property: "host_mtu" })) || 1500;
  const type = await qmp.run<string>("qom-get", { path: "/machine", property: "type" });
  const spec = { ...started.spec, hardware: { ...hardware, machineType: type.replace(/-machine$/, "") } };
  return {
    definition: { ...started, spec },
    version: `${qemu.major}.${qemu.minor}.${qemu.micro}`,
    accelerator,
    memoryBytes,
    mtus,
    sizes,
  };
}

export async function sizesOf(qmp: MigrationMonitor, machine: WithNodes): Promise<Record<string, number>> {
  type Node = { "node-name": string; image: { "virtual-size": number } };
  const nodes = await qmp.run<Node[]>("query-named-block-nodes", { flat: true });
  return Object.fromEntries(
    blockNodes(machine).flatMap(({ name, node }) => {
      const found = nodes.find((each) => each["node-name"] === node);
      return found === undefined ? [] : [[name, found.image["virtual-size"]]];
    }),
  );
}

/** The block nodes of these volumes. The TPM's state has none, and travels with the memory. */
export function diskNodes(machine: RunningMachine, volumes: readonly VolumeId[]): DiskNode[] {
  return blockNodes(machine)
    .filter(({ name }) => volumes.some(({ volume }) => name === `volume/${volume}`))
    .map(({ name, node }) => ({ node, size: machine.sizes[name] ?? 0 }));
}

/** The memory's stream has the UEFI variables too. But the target stores them only when it resumes, and it may have to boot instead. */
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
