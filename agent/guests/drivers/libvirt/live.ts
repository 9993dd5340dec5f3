/**
 * Live migration of libvirt domains. It uses QMP, as the QEMU driver does: libvirt's own migration would kill the
 * source QEMU before the target's agent has confirmed the transfer.
 */
import { stateVolumes } from "../../../../crds/index.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import type { GuestKey } from "../driver.ts";
import {
  type BlockNodes,
  type LiveMachines,
  type MigrationMonitor,
  processFacts,
  type RunningMachine,
  sizesOf,
} from "../machine/index.ts";
import type { DomainGuest } from "./shape.ts";
import { readRecord } from "./traces.ts";

export type Live = Pick<LiveMachines, Exclude<keyof LiveMachines, "isSending">>;

/** Routes live migration calls to the driver, QEMU or libvirt, that started the guest here. Needs no Guest object. */
export function eitherLive(host: Host, qemu: Live, libvirt: Live): Live {
  const of = async (key: GuestKey) => ((await readRecord(host, key)) === undefined ? qemu : libvirt);
  return {
    describe: async (key) => (await of(key)).describe(key),
    begin: async (key, ...rest) => (await of(key)).begin(key, ...rest),
    holdWrites: async (key) => (await of(key)).holdWrites(key),
    reserve: async (key) => (await of(key)).reserve(key),
    stopTracking: async (key) => (await of(key)).stopTracking(key),
    abort: async (key) => (await of(key)).abort(key),
    finish: async (key, then) => (await of(key)).finish(key, then),
    receive: (machine, ...rest) => (machine.definition.driver === "Libvirt" ? libvirt : qemu).receive(machine, ...rest),
    resume: async (key, target) => (await of(key)).resume(key, target),
    discard: async (key) => (await of(key)).discard(key),
  };
}

export interface Block {
  readonly qdev?: string;
  readonly inserted?: { readonly "node-name": string; readonly image: { readonly "virtual-size": number } };
}

/**
 * The block nodes of the drives that Quorate added, by device: `volume/root`, `cd/installer`, `seed`.
 * @param blocks the result of `query-block`
 */
export function nodesOf({ spec }: DomainGuest, blocks: readonly Block[]): BlockNodes {
  const nodes = new Map<string, { node: string; size: number }>();
  for (const { qdev = "", inserted } of blocks) {
    const [, alias] = /(?:^|\/)ua-((?:volume|cd)-[a-z0-9-]+|seed)(?:$|\/)/.exec(qdev) ?? [];
    const device = qdev.endsWith("/system.flash1") ? `volume/${stateVolumes(spec).uefi}` : alias?.replace("-", "/");
    if (device !== undefined && inserted !== undefined)
      nodes.set(device, { node: inserted["node-name"], size: inserted.image["virtual-size"] });
  }
  return nodes;
}

/** Describes a running domain for the target of a live migration. @throws QuorateError LiveUnavailable */
export async function describeDomain(host: Host, qmp: MigrationMonitor, key: GuestKey): Promise<RunningMachine> {
  const refusal = (why: string) => new QuorateError("LiveUnavailable", `${why}; move it with a restart`);
  const record = await readRecord(host, key);
  if (record?.guest.spec.started === undefined) throw refusal("Quorate has not started the domain");
  const { guest, hostDevices, cpuModel } = record;
  if (hostDevices.length > 0) throw refusal(`it has ${hostDevices.join(", ")} of its host`);
  const readOnly = guest.volumes.find((each) => each.readOnly);
  if (readOnly !== undefined) throw refusal(`its volume "${readOnly.volume}" is read-only`);
  const { losesPages, machineType, ...facts } = await processFacts(qmp);
  if (losesPages) throw refusal("this QEMU would lose pages of an emulated machine with this layout of memory");
  const nodes = nodesOf(guest, await qmp.run<Block[]>("query-block"));
  const { tpm } = stateVolumes(guest.spec);
  const lost = guest.volumes.find(({ volume }) => volume !== tpm && !nodes.has(`volume/${volume}`));
  if (lost !== undefined) throw refusal(`volume "${lost.volume}" was detached from the domain`);
  // A migration's target must support the machine type, but ClusterNodes list only QEMU's q35 types. So for an i440fx
  // type, require the q35 type of the same version: QEMU supports both or neither.
  const hardware = { revision: 0, machineType: machineType.replace("i440fx", "q35"), cpuModel, devices: [] };
  const started = { ...record.guest.spec.started, machineType };
  const definition: DomainGuest = { ...guest, spec: { ...guest.spec, hardware, started } };
  const names = Object.fromEntries([...nodes].map(([device, { node }]) => [device, node]));
  return { ...facts, definition, mtus: {}, sizes: sizesOf(nodes), nodes: names };
}
