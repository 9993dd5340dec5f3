import type { GuestMirror } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { type ReplicationTarget, TransferClient } from "../replication/jobs/index.ts";
import type { Links } from "./link/index.ts";

/**
 * A replication target for the guest's standby copy on a node of the peer. Each connection begins with a message that
 * identifies the mirror to `Receiver`.
 */
export function targetAt(
  links: Links,
  { metadata, spec, status }: GuestMirror,
  node: string,
  clock: Clock,
): ReplicationTarget {
  const open = async (signal: AbortSignal | undefined) => {
    const connection = await links.open(spec.peerName, node, signal);
    await connection.send({ name: metadata.name, id: spec.id, epoch: status?.epoch ?? 0, vmid: status?.vmid });
    return connection;
  };
  return new TransferClient({ node, open }, clock);
}
