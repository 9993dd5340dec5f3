/** Both ends of synchronous replication for the guest lab/web1. Only systemd and the protocol are faked. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { processLog } from "../../../../../lib/log.ts";
import { type GuestDefinition, Guests, MachineSupport } from "../../../../guests/drivers/index.ts";
import type { Host } from "../../../../host/index.ts";
import type { StorageDriver } from "../../../../storage/drivers/index.ts";
import { openStorage } from "../../../../storage/drivers/testing/open-storage.ts";
import { type ReplicationParts, replicate } from "../../../jobs/index.ts";
import { startTransferServer, TransferClient } from "../../../jobs/transfer/index.ts";
import { testAuthority } from "../../../jobs/transfer/testing/index.ts";
import { HostSyncSource, HostSyncTarget, type JoinOptions, type Session } from "../index.ts";

const POOL = `file=$(mktemp -p "$0"); truncate -s 2G "$file"; mkfs.btrfs -q "$file"
mount -o loop "$file" /run/pool; rm "$file"`;
const address = "127.0.0.1";
const authority = testAuthority();

export type SyncNode = Awaited<ReturnType<typeof syncNode>>;

export async function syncNode(name: string, host: Host, pool: StorageDriver, guest: () => GuestDefinition) {
  const identity = await (await authority).identity(name);
  const storage = () => pool;
  const allow = async () => ({ allowed: true }) as const;
  const server = await startTransferServer({
    host,
    storage,
    identity,
    log: Object.assign(processLog(name), { level: "error" }),
    listen: { address, port: 0 },
    isMember: () => true,
    vmidOf: () => guest().vmid,
    mayList: allow,
    mayReceive: allow,
    hasFileSystems: () => guest().volumes.some(({ fileSystem }) => fileSystem),
  });
  const support = new MachineSupport({ host, accelerator: "TCG" });
  const agent = () => {
    const drivers = new Guests({ host, storage, support, translationBufferMiB: 64, onEvent: () => {} });
    const parts = { host, namespace: "lab", storages: { of: storage }, drivers };
    return { drivers, source: new HostSyncSource(parts), target: new HostSyncTarget(parts) };
  };
  const node = {
    ...{ name, host, pool, storage, guest, identity, port: server.port },
    ...agent(),
    restartAgent(): void {
      node.drivers.close();
      Object.assign(node, agent());
    },
    sh: async (line: string, input: Buffer | string = "") =>
      (await host.run("sh", ["-ec", line], { timeoutMs: 120_000, input })).stdout.trim(),
    async [Symbol.asyncDispose](): Promise<void> {
      node.drivers.close();
      await server.close();
    },
  };
  return node;
}

/** Gives a `machineHost` a btrfs as its storage. */
export async function btrfsSyncNode(name: string, host: Host, guest: GuestDefinition): Promise<SyncNode> {
  await host.run("sh", ["-ec", POOL, tmpdir()], { timeoutMs: 60_000 });
  return syncNode(name, host, openStorage(host, { name: "pool", type: "Btrfs", path: "/run/pool" }), () => guest);
}

/** An ordinary run. @returns for each volume, whether it was full or incremental */
export async function run(
  from: SyncNode,
  to: SyncNode,
  { job, ...own }: { job?: string } & Partial<ReplicationParts> = {},
): Promise<string[]> {
  const [{ host, storage, identity }, guest] = [from, from.guest()];
  const target = new TransferClient({ node: to.name, addresses: [address], port: to.port, identity });
  const volumes = guest.volumes.map((ref) => ({ ...ref, guest: guest.uid ?? "" }));
  const result = await replicate(
    { job: job ?? `${guest.vmid}-1`, source: from.name, target: to.name, volumes },
    { host, storage, target, quiesce: (level) => from.drivers.quiesce(guest, level), record: async () => {}, ...own },
  );
  assert.ok(result.outcome === "Succeeded", result.log.join("\n"));
  return result.volumes.map(({ kind }) => kind);
}

export function newSession(): Session {
  return { guest: "web1", id: randomUUID() };
}

export function joinOptions(from: SyncNode, to: SyncNode, session: Session): JoinOptions {
  const { volumes } = from.guest();
  const [disks, others] = [volumes.filter(({ isState }) => !isState), volumes.filter(({ isState }) => isState)];
  return {
    disks,
    replicate: async () => void (await run(from, to)),
    prepare: () => to.target.prepare(session, { disks, others, address }),
    signal: new AbortController().signal,
  };
}
