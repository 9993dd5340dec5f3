/** For programs that run in a machine with ZFS: a pool stands for a node. */
import assert from "node:assert/strict";
import { processLog } from "../../../../lib/log.ts";
import { localHost } from "../../../host/index.ts";
import type { TlsIdentity } from "../../../peer/index.ts";
import { replicate } from "../../../replication/jobs/index.ts";
import { startTransferServer, TransferClient } from "../../../replication/jobs/transfer/index.ts";
import { testAuthority } from "../../../replication/jobs/transfer/testing/index.ts";
import type { StorageDriver } from "../../../storage/drivers/index.ts";
import { openStorage } from "../../../storage/drivers/testing/open-storage.ts";
import { type GuestDefinition, Guests } from "../index.ts";

export interface PoolNode {
  readonly name: string;
  readonly storage: () => StorageDriver;
  readonly identity: TlsIdentity;
  readonly port: number;
  readonly guests: Guests;
}

export const host = localHost();
const authority = await testAuthority();

/** Starts a node that accepts copies of this guest. Like a restarted agent, it has no in-memory state. */
export async function startNode(name: string, guest: GuestDefinition): Promise<PoolNode> {
  const driver = openStorage(localHost(), { name: "tank", type: "ZFS", dataset: name, volumeFormat: "Block" });
  const storage = () => driver;
  const identity = await authority.identity(name);
  const allow = async () => ({ allowed: true }) as const;
  const { port } = await startTransferServer({
    host,
    storage,
    identity,
    log: processLog(name),
    listen: { address: "127.0.0.1", port: 0 },
    isMember: () => true,
    vmidOf: () => guest.vmid,
    mayList: allow,
    mayReceive: allow,
    hasFileSystems: () => guest.volumes.some(({ fileSystem }) => fileSystem),
  });
  const guests = new Guests({ host, storage, accelerator: "TCG", translationBufferMiB: 16 });
  return { name, storage, identity, port, guests };
}

/** @returns whether the run was full or incremental */
export async function replicateTo(from: PoolNode, to: PoolNode, guest: GuestDefinition): Promise<string | undefined> {
  const { name, storage, identity, guests } = from;
  const peer = { node: to.name, addresses: ["127.0.0.1"], port: to.port, identity, isInsecure: true };
  const target = new TransferClient(peer);
  const result = await replicate(
    { job: `${guest.vmid}-2`, source: name, target: to.name, volumes: guest.volumes },
    { host, storage, target, quiesce: (level) => guests.quiesce(guest, level), record: async () => {} },
  );
  assert.ok(result.outcome === "Succeeded", result.log.join("\n"));
  return result.volumes[0]?.kind;
}
