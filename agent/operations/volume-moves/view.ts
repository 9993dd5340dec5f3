import { GUEST_MIRRORS, GUESTS, type Guest } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { MoveView } from "./obstacles.ts";
import type { MoveParts } from "./parts.ts";

/**
 * Collects from the caches the objects that decide whether a guest's volumes may move. GuestMirrors are not cached, so
 * `isMirrored` is always false. `confirmedView` reads the GuestMirror before any data are copied.
 */
export function viewOf({ node, caches, guests }: MoveParts, guest: Guest): MoveView {
  const [{ name }, cluster] = [guest.metadata, caches.cluster()];
  if (cluster === undefined) throw new QuorateError("ClusterNotFound", "the Cluster is not known on this node");
  const jobs = caches.jobs().filter(({ spec }) => spec.guestName === name);
  const isRunning = guests.running(name) === true;
  return {
    node,
    guest,
    cluster,
    jobs,
    record: caches.record(name),
    isMirrored: false,
    isRunning,
  };
}

/**
 * Collects the objects that decide whether a guest's volumes may move, with the Guest and its GuestMirror read from the
 * API server. @throws QuorateError WrongNode if the guest is not bound to this node
 */
export async function confirmedView(parts: MoveParts, { metadata: { name, uid } }: Guest): Promise<MoveView> {
  const { client, namespace, node, caches } = parts;
  const key = { namespace, name };
  const [guest, mirror] = await Promise.all([client.get(GUESTS, key), client.get(GUEST_MIRRORS, key)]);
  if (guest === undefined || guest.metadata.uid !== uid || guest.status?.nodeName !== node || !caches.isAdopted())
    throw new QuorateError("WrongNode", `Guest "${name}" is not bound to ${node}`);
  return { ...viewOf(parts, guest), isMirrored: mirror !== undefined };
}
