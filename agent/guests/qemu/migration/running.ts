/** A machine as it runs. The target of a migration is built from this: the spec, the bridges and the images may have changed since the start. */
import { QuorateError } from "../../../../lib/errors.ts";
import type { VolumeId } from "../../../storage/index.ts";
import { nodeName } from "../device-args.ts";
import type { Replica } from "../launch.ts";
import { losesPages } from "../qemu-args.ts";
import { diskVolumes, type Machine } from "../shape.ts";
import type { MigrationMonitor } from "./monitor.ts";

export interface RunningMachine extends Replica {
  readonly definition: Machine;
  /** Of the process, which may be older than the installed QEMU. */
  readonly version: string;
  /** The sizes of the disks and of the loaded CDs, by device: `volume/root`, `cd/installer`. */
  readonly sizes: Readonly<Record<string, number>>;
}

/** @throws QuorateError LiveUnavailable */
export async function describeRunning(qmp: MigrationMonitor, started: Machine | undefined): Promise<RunningMachine> {
  const restart = (why: string) =>
    new QuorateError("LiveUnavailable", `${why}; restart it once, then it migrates live`);
  const hardware = started?.spec.hardware;
  const older = "an older release of Quorate started the machine";
  if (started === undefined || hardware === undefined) throw restart(older);
  const sizes = await sizesOf(qmp, started);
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

export async function sizesOf(qmp: MigrationMonitor, guest: Machine): Promise<Record<string, number>> {
  type Node = { "node-name": string; image: { "virtual-size": number } };
  const nodes = await qmp.run<Node[]>("query-named-block-nodes", { flat: true });
  return Object.fromEntries(
    (guest.spec.hardware?.devices ?? []).flatMap((device) => {
      const node = nodes.find((each) => each["node-name"] === nodeName(device));
      return node === undefined ? [] : [[device.name, node.image["virtual-size"]]];
    }),
  );
}

/** The block nodes of those of these volumes that are disks. UEFI variables and the TPM's state travel with the memory. */
export function diskNodes({ definition, sizes }: RunningMachine, volumes: readonly VolumeId[]): DiskNode[] {
  return (definition.spec.hardware?.devices ?? [])
    .filter(({ name }) => volumes.some(({ volume }) => name === `volume/${volume}`))
    .map((device) => ({ node: nodeName(device), size: sizes[device.name] ?? 0 }));
}

export interface DiskNode {
  readonly node: string;
  readonly size: number;
}
