/** Decides from this site's objects what a peer may write here. Pure. */
import { acceptsGuest, bytesOf, type ClusterPeer, type GuestMirror, receives } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { mirroredVolumes, notAccepted, type SizedVolume } from "./volumes.ts";

/** The peer that sends a guest's volumes, and the guest and epoch that it claims. Only `peer` is authenticated. */
export interface Sender {
  readonly peer: string;
  readonly name: string;
  readonly id: string;
  readonly epoch: number;
}

export interface Grant {
  readonly peer: ClusterPeer;
  readonly mirror: GuestMirror;
  readonly vmid: number;
  readonly volumes: readonly SizedVolume[];
  /** The part of the `accept.room` quota that the peer's other guests do not use. Undefined if unlimited. */
  readonly quotaBytes: number | undefined;
}

/**
 * Authorizes a sender to write a guest's standby copy on this node.
 * @throws QuorateError NotAccepted, NameTaken, NotStandby, StaleEpoch; TargetNotReady until the controllers catch up
 */
export function grantOf(
  sender: Sender,
  node: string,
  peer: ClusterPeer | undefined,
  mirrors: readonly GuestMirror[],
): Grant {
  const { name, epoch } = sender;
  if (peer === undefined || !acceptsGuest(peer, name)) throw notAccepted(sender.peer, `guest "${name}"`, "guestNames");
  const notReady = (why: string) => new QuorateError("TargetNotReady", `the standby site of guest "${name}" ${why}`);
  const mirror = mirrors.find(({ metadata }) => metadata.name === name);
  if (mirror === undefined) throw notReady("has no GuestMirror for it yet");
  if (mirror.spec.peerName !== sender.peer || mirror.spec.id !== sender.id)
    throw new QuorateError(
      "NameTaken",
      `the standby site has another guest named "${name}"; rename or delete one of them`,
    );
  const { role, phase, vmid, nodeNames = [], peer: peerStatus, refusal, epoch: own = 0 } = mirror.status ?? {};
  if (epoch < own)
    throw new QuorateError(
      "StaleEpoch",
      `guest "${name}" is in epoch ${own} at the peer, and in ${epoch} at the sender`,
    );
  if (role === "Primary") throw new QuorateError("NotStandby", `the peer is the primary of guest "${name}" itself`);
  if (refusal !== undefined)
    throw new QuorateError("NotAccepted", `the standby site refuses guest "${name}": ${refusal}`);
  const volumes = mirroredVolumes(mirror);
  const room = peer.spec.accept?.room;
  const sizeBytes = volumes.reduce((sum, volume) => sum + volume.sizeBytes, 0);
  if (room !== undefined && sizeBytes > bytesOf(room))
    throw notAccepted(sender.peer, `volumes of ${sizeBytes} bytes for guest "${name}"`, "room");
  if (!receives(mirror) || phase === "Releasing" || vmid === undefined || nodeNames[0] !== node)
    throw notReady(`does not receive it on node "${node}" at present; see its GuestMirror there`);
  if (peerStatus?.role !== "Primary" || peerStatus.epoch !== epoch || own !== epoch)
    throw notReady(`has not learned yet that the sender is the primary of epoch ${epoch}`);
  return { peer, mirror, vmid, volumes, quotaBytes: quotaOf(mirror, room, mirrors) };
}

function quotaOf(mirror: GuestMirror, room: string | undefined, mirrors: readonly GuestMirror[]): number | undefined {
  if (room === undefined) return undefined;
  const used = mirrors
    .filter((other) => other !== mirror && other.spec.peerName === mirror.spec.peerName)
    .filter(({ status }) => status?.role === "Standby")
    .reduce((sum, { status }) => sum + Math.max(0, ...(status?.nodes ?? []).map(({ bytes = 0 }) => bytes)), 0);
  return bytesOf(room) - used;
}
