/** What the decisions about mirrors know of this site. Pure. */
import {
  BEAT_ANNOTATION,
  type Cluster,
  type ClusterPeer,
  type Finding,
  findCondition,
  GUESTS_ANNOTATION,
  type Guest,
  type GuestMirror,
  isGuestOf,
  isSelected,
  type LeaseBeat,
  type Mirror,
  type MirrorVolumes,
  nodeOfLease,
  parseBeat,
  parseRunningGuests,
  STORE_WENT_BACK,
} from "../../crds/index.ts";
import type { Lease } from "../../lib/kube/index.ts";
import type { CacheSnapshot } from "../runtime/index.ts";

export interface Site
  extends Pick<
    CacheSnapshot,
    | "namespace"
    | "peers"
    | "guestMirrors"
    | "groups"
    | "inventories"
    | "nodes"
    | "rules"
    | "jobs"
    | "replicationPolicies"
  > {
  readonly cluster: Cluster;
  /** The oldest first. */
  readonly mirrors: readonly Mirror[];
  readonly guests: ReadonlyMap<string, Guest>;
  readonly resources: ReadonlyMap<string, CacheSnapshot["resources"][number]>;
  readonly wallMs: number;
  /** The boot of each host, by its Lease. */
  readonly boots: readonly string[];
  /** Boots of hosts whose agents answer. A new leader counts all for some seconds, so it is only for people. */
  readonly liveBoots: readonly string[];
  /** Each of `renewed` was up after all of `before` had begun. */
  readonly overlap: { readonly before: readonly string[]; readonly renewed: readonly string[] };
  readonly alive: readonly string[];
  /** Nodes that are fenced, gone, or silent for a minute. */
  readonly isLost: (node: string) => boolean;
}

export type Obstacle = Pick<Finding, "reason" | "message">;

export function isDisarmed({ cluster }: Site): boolean {
  return (cluster.spec.ha.disarm ?? cluster.status?.disarm) !== undefined;
}

export function beatsIn(leases: readonly Lease[]): LeaseBeat[] {
  return leases.flatMap(({ metadata }) =>
    nodeOfLease(metadata.name) === undefined ? [] : (parseBeat(metadata.annotations?.[BEAT_ANNOTATION]) ?? []),
  );
}

/**
 * Whether no node has a process of the guest, or is about to start one.
 * @param leases read with quorum after starts were forbidden
 */
export function isStoppedEverywhere(guest: string, leases: readonly Lease[]): boolean {
  return leases.every(({ metadata }) => {
    const said = metadata.annotations?.[GUESTS_ANNOTATION];
    return said === undefined || parseRunningGuests(said)?.has(guest) === false;
  });
}

/** While the objects are compared with the hosts, they prove nothing. */
export function isRestored({ cluster }: Site): boolean {
  return findCondition(cluster, STORE_WENT_BACK)?.status === "True";
}

export function guestOf({ guests }: Site, record: GuestMirror): Guest | undefined {
  const guest = guests.get(record.metadata.name);
  return guest !== undefined && isGuestOf(record, guest) ? guest : undefined;
}

export function peerOf({ peers }: Site, { spec }: GuestMirror | Mirror): ClusterPeer | undefined {
  return peers.find(({ metadata }) => metadata.name === spec.peerName);
}

/** The entry of a node whose agent is gone says nothing. */
export function isConnected({ alive }: Site, peer: ClusterPeer | undefined): boolean {
  return peer?.status?.nodes?.some(({ name, connected }) => connected && alive.includes(name)) === true;
}

export function selects({ metadata, spec }: Mirror, guest: Guest): boolean {
  if (metadata.deletionTimestamp !== undefined) return false;
  return spec.guestNames?.includes(guest.metadata.name) ?? isSelected(spec.guestSelector ?? {}, guest);
}

/** The Mirror at this site that has the guest of this record. */
export function mirrorOf(site: Site, record: GuestMirror, guest: Guest | undefined): Mirror | undefined {
  return (
    guest && site.mirrors.find((mirror) => mirror.spec.peerName === record.spec.peerName && selects(mirror, guest))
  );
}

/** The volumes on the node that sends or receives. */
export function heldOf({ status }: GuestMirror): MirrorVolumes | undefined {
  return status?.nodes?.find(({ name }) => name === status.nodeNames?.[0]);
}
