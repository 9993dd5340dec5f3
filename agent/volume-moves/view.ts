import { GUEST_MIRRORS, GUESTS, type Guest } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { MoveView } from "./obstacles.ts";
import type { MoveParts } from "./parts.ts";

/** From the caches, which do not tell whether the guest is mirrored. */
export async function viewOf({ node, caches, memory }: MoveParts, guest: Guest): Promise<MoveView> {
  const [{ name }, cluster] = [guest.metadata, caches.cluster()];
  if (cluster === undefined) throw new QuorateError("ClusterNotFound", "the Cluster is not known on this node");
  const jobs = caches.jobs().filter(({ spec }) => spec.guestName === name);
  const isSpecRestored = await memory.keepsDevices(guest, cluster);
  return {
    node,
    guest,
    cluster,
    nodes: caches.nodes(),
    jobs,
    record: caches.record(name),
    isMirrored: false,
    isSpecRestored,
  };
}

/** With the Guest and its GuestMirror read with quorum. @throws QuorateError WrongNode */
export async function confirmedView(parts: MoveParts, { metadata: { name, uid } }: Guest): Promise<MoveView> {
  const { client, namespace, node, caches } = parts;
  const key = { namespace, name };
  const [guest, mirror] = await Promise.all([client.get(GUESTS, key), client.get(GUEST_MIRRORS, key)]);
  if (guest === undefined || guest.metadata.uid !== uid || guest.status?.nodeName !== node || !caches.continues())
    throw new QuorateError("WrongNode", `Guest "${name}" is not bound to ${node}`);
  return { ...(await viewOf(parts, guest)), isMirrored: mirror !== undefined };
}
