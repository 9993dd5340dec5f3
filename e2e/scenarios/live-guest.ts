/**
 * What the scenarios of live migration share: a tiny machine that writes numbered records to two volumes for a client.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Migration, MigrationSpec } from "../../crds/index.ts";
import type { Lab, LabHost } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";
import { SHARED } from "./shared-guest.ts";

export const PATIENCE_MS = 180_000;

/** A cluster without guests, with ZFS (`tank`), btrfs (`trees`) and shared storage. */
export async function installLiveCluster(lab: Lab, settings: object = {}): Promise<Installed> {
  mkdirSync(join(lab.shared, SHARED), { recursive: true });
  const installed = await Installed.install(lab);
  const shared = { name: SHARED, type: "Directory", path: `/srv/shared/${SHARED}`, shared: true };
  await installed.applyCluster({ storages: [...STORAGES, shared], ...settings });
  await installed.untilQuorate(PATIENCE_MS);
  return installed;
}

/** Copies a file of this machine to the hosts' image folder. */
export async function addImage(hosts: readonly LabHost[], name: string, inputFile: string): Promise<void> {
  const args = [`of=/var/lib/quorate/images/${name}`, "bs=64K", "iflag=fullblock", "conv=sparse,fsync"];
  for (const host of hosts) await host.run("dd", args, { inputFile, timeoutMs: PATIENCE_MS });
}

export interface LiveGuest {
  readonly name: string;
  readonly storageName: string;
  /** The nodes that get a copy, initially and after each move. Default: none. */
  readonly copies?: readonly string[];
  /** Adds a disk on shared storage, for `witnessOf`. */
  readonly hasWitness?: boolean;
  /** More settings of the volume `records`, and more volumes. */
  readonly records?: object;
  readonly volumes?: readonly object[];
  readonly machine?: object;
}

/** Starts the guest on n1, under HA. @returns its address, for `RecordClient` and `Pings` */
export async function startLiveGuest(installed: Installed, guest: LiveGuest): Promise<string> {
  const { name, storageName, copies = [], hasWitness, records, volumes = [] } = guest;
  const metadata = { name };
  const boot = { image: "tiny", kernel: "tiny-vmlinux", initrd: "tiny-initrd" };
  const spec = {
    initialNodeName: "n1",
    resources: { memory: "96Mi" },
    machine: { ...boot, networks: [{ name: "lan", bridge: "br0" }], ...guest.machine },
    volumes: [
      { name: "root", storageName, size: "64Mi" },
      ...(hasWitness ? [{ name: "witness", storageName: SHARED, size: "1Mi" }] : []),
      { name: "records", storageName, size: "16Mi", ...records },
      ...volumes,
    ],
  };
  await installed.apply({ kind: "Guest", metadata, spec }, { kind: "HAResource", metadata });
  const host = installed.lab.host(await installed.untilRunning(name, PATIENCE_MS));
  const address = await installed.addressOf(host, name, PATIENCE_MS);
  for (const node of copies) await addCopy(installed, name, node);
  return address;
}

/** Creates a weekly replication job, and runs it once. */
async function addCopy(installed: Installed, guestName: string, targetNodeName: string): Promise<void> {
  const name = `${guestName}.${targetNodeName}`;
  const spec = { guestName, targetNodeName, schedule: "sun 03:00" };
  await installed.apply({ kind: "ReplicationJob", metadata: { name }, spec });
  await installed.replicate(name, PATIENCE_MS);
}

/** Creates a Migration, by default of mode Live. @returns its name */
export async function beginMove(installed: Installed, spec: Partial<MigrationSpec>): Promise<string> {
  const metadata = { generateName: `${spec.guestName}-` };
  const object = { apiVersion: "quorate.dev/v1alpha1", kind: "Migration", metadata, spec: { mode: "Live", ...spec } };
  return installed.kubectl(["create", "-f", "-", "-o", "jsonpath={.metadata.name}"], { input: JSON.stringify(object) });
}

/** @returns the Migration, when it has succeeded or failed */
export async function untilMoveEnds(installed: Installed, name: string): Promise<Migration> {
  const wait = ["wait", `migration/${name}`, "--for=jsonpath={.status.completionTime}", `--timeout=${PATIENCE_MS}ms`];
  return JSON.parse(await installed.kubectl([...wait, "-o", "json"], { timeoutMs: 2 * PATIENCE_MS })) as Migration;
}
