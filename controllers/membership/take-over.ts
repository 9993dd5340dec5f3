/** Writes the node ids and guest bindings that a new Cluster inherits from running hosts. Safe to repeat. */
import {
  CLUSTER_NODES,
  CLUSTERS,
  type Cluster,
  type ClusterNode,
  GUESTS,
  type Guest,
  MANAGERS,
  ORIGINAL_UID_ANNOTATION,
  PROVISIONED_ANNOTATION,
  USED_VMIDS_ANNOTATION,
} from "../../crds/index.ts";
import { patch } from "../../lib/kube/index.ts";
import { bind } from "../binding.ts";
import { bindingOf, type GuestAdoption } from "../guests/index.ts";
import { inOrder, NOTHING, type Work } from "../runtime/index.ts";
import type { Takeover } from "./adoption.ts";

export function takeOver(
  { cluster, nodes, guests }: { cluster: Cluster; nodes: readonly ClusterNode[]; guests: readonly Guest[] },
  takes: Takeover,
): Work {
  const used = takes.usedVmids.join();
  const before = cluster.metadata.annotations?.[USED_VMIDS_ANNOTATION] ?? "";
  const isNoted = used === "" || before.endsWith(used);
  const { uid } = cluster.metadata;
  const annotate = (annotations: object) =>
    patch(CLUSTERS, cluster.metadata, { metadata: { uid, annotations } }, MANAGERS.membership);
  // A manifest from Git lacks the annotation by which backups recognize their cluster.
  const inherits = takes.origin !== undefined && cluster.metadata.annotations?.[ORIGINAL_UID_ANNOTATION] === undefined;
  return inOrder(
    isNoted ? NOTHING : annotate({ [USED_VMIDS_ANNOTATION]: before === "" ? used : `${before},${used}` }),
    inherits ? annotate({ [ORIGINAL_UID_ANNOTATION]: takes.origin }) : NOTHING,
    ...nodes.flatMap(({ metadata, status }) => {
      const nodeId = takes.published.config.nodes.find(({ name }) => name === metadata.name)?.nodeId;
      if (nodeId === undefined || nodeId === status?.nodeId) return [];
      const change = { metadata: { uid: metadata.uid }, status: { nodeId } };
      return [patch(CLUSTER_NODES, metadata, change, MANAGERS.membership, "status")];
    }),
    ...takes.guests.flatMap((adoption) => {
      const guest = guests.find(({ metadata }) => metadata.name === adoption.guest);
      return guest === undefined ? [] : [takeGuest(guest, adoption)];
    }),
  );
}

/**
 * Binds a Guest to the node where it was found, then annotates it as already having disks. The annotation cannot race
 * with a start, because no guest starts until a later write publishes corosync.conf.
 */
function takeGuest(guest: Guest, adoption: GuestAdoption): Work {
  const { node, owner, vmid, uids } = adoption;
  const { uid, annotations } = guest.metadata;
  const { status } = guest;
  const adoptedFrom = [...uids].sort();
  const isBound =
    status?.nodeName === (owner ?? node) &&
    (owner === undefined || status.lastNodeName === node) &&
    status.vmid === vmid &&
    (adoptedFrom.length === 0 || adoptedFrom.join() === [...(status.adoptedFrom ?? [])].sort().join());
  const marked = { metadata: { uid, annotations: { [PROVISIONED_ANNOTATION]: "true" } } };
  const isMarked = vmid === undefined || annotations?.[PROVISIONED_ANNOTATION] !== undefined;
  return inOrder(
    isBound ? NOTHING : bind(guest, bindingOf(guest, adoption), MANAGERS.membership),
    isMarked ? NOTHING : patch(GUESTS, guest.metadata, marked, MANAGERS.membership),
  );
}
