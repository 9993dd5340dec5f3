/** The interface of a two-site simulation, as its scenario operations and invariant checks use it. */
import { GUESTS, type GuestMirror, PROMOTIONS, type Promotion } from "../../crds/index.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import type { Disks } from "../disks/disks.ts";
import type { Guests } from "../guests.ts";
import type { Recorder } from "../recorder.ts";
import type { Op, Scenario } from "../scenario.ts";
import type { VirtualTime } from "../virtual-time.ts";
import type { World } from "../world.ts";
import type { SiteLink } from "./link.ts";

export interface Sites {
  readonly scenario: Scenario;
  readonly time: VirtualTime;
  /** The events of both sites. */
  readonly recorder: Recorder;
  readonly guests: Guests;
  readonly disks: Disks;
  readonly link: SiteLink;
  /** The simulated cluster of each site, by site name. */
  readonly clusters: ReadonlyMap<string, World>;
  /** The guests whose mirror lost its base with a pool or in an unplanned promotion, and has had no run since. */
  readonly withoutBase: Set<string>;
  /** The cluster to which the node belongs. @throws QuorateError UnknownNode */
  clusterOf(node: string): World;
  peerOf(cluster: World): World;
  record(cluster: World, guest: string): GuestMirror | undefined;
  /** The guest's primary site: the one whose GuestMirror has the higher epoch, or the only one with the guest. */
  primaryOf(guest: string): World;
  inject(op: Op): void;
}

export function siteName({ scenario }: World): string {
  return Object.values(scenario.nodes)[0]?.site ?? "";
}

export function mirroredGuests({ scenario }: Sites): string[] {
  return Object.keys(scenario.services).filter((name) => scenario.services[name]?.mirror !== undefined);
}

export function boundNode({ api }: World, guest: string): string | undefined {
  return api.peek(GUESTS, { namespace: NAMESPACE, name: guest })?.status?.nodeName;
}

export function openPromotions({ api }: World): Promotion[] {
  return api.all(PROMOTIONS).filter(({ status }) => (status?.phase ?? "Running") === "Running");
}

/** Whether the node has quorum, and its agent, API connection, pool and networks work. */
export function isHealthy(cluster: World, node: string): boolean {
  const { agentRuns, link, goesDown } = cluster.host(node);
  const { disks, network } = cluster;
  const isConnected = link.isGood && link.state.watchLagMs === 0 && !network.isUneven && !network.isCut(node);
  const hasStorage = disks.pool(node).state === "Available" && !disks.transfers.cut.has(node);
  return agentRuns && !goesDown && isConnected && hasStorage && cluster.isMember(node);
}

export function hasControllers({ leader }: World): boolean {
  return leader?.link.isGood === true && leader.link.state.watchLagMs === 0;
}

/** Whether both sites' hosts and controllers, and the link between the sites, work. A slow transfer is no fault. */
export function isFaultless({ link, clusters }: Sites): boolean {
  const isWhole = (cluster: World) => hasControllers(cluster) && cluster.names.every((n) => isHealthy(cluster, n));
  return link.isUp && [...clusters.values()].every(isWhole);
}

/** A failover needs a user's consent if its local copy is older than the peer site's by more than this. */
export const BEHIND_PEER_MS = 300_000;

/** The time of the guest's newest data on these hosts, of either site. */
export function newestOn({ disks }: World, guest: string, hosts: readonly string[]): number {
  const { volumes = [] } = disks.writers.get(guest) ?? {};
  return Math.max(
    ...hosts.flatMap((node) => disks.at(node).startable(volumes) ?? []).map(({ content }) => content?.at ?? 0),
  );
}

/** Whether a host of the site has the guest's disks, and not only a copy. */
export function hasOwnDisks({ disks, names }: World, guest: string): boolean {
  const { volumes = [] } = disks.writers.get(guest) ?? {};
  return names.flatMap((node) => disks.at(node).startable(volumes) ?? []).some(({ name }) => name === undefined);
}

/** Whether the node has disks of a promotion that an etcd restore erased, unrelated to those that the guest uses. */
export function hasErasedHistory(cluster: World, guest: string, node: string): boolean {
  const { disks, recorder, dataRules } = cluster;
  const [first] = disks.writers.get(guest)?.volumes ?? [];
  const [own, used] = [node, boundNode(cluster, guest) ?? node].map((host) => first && disks.at(host).find(first));
  if (own === undefined || own.replicaOf !== undefined || own === used || !used?.snapshots.length) return false;
  const { restoredTo, restoredAt } = dataRules.health;
  const epochs = own.snapshots.map(({ stamp }) => stamp?.epoch);
  const wasErased = recorder.events.some(
    ({ t, subject, phase, epoch }) =>
      subject === guest &&
      phase === "Promoting" &&
      epochs.includes(Number(epoch)) &&
      restoredTo < t * 1000 &&
      t * 1000 < restoredAt,
  );
  return wasErased && used.snapshots.every(({ id }) => own.snapshots.every((other) => other.id !== id));
}

/** Whether the two sites have a snapshot of the guest in common. @param only the one host to consider at a site */
export function sharesSnapshot({ clusters, disks }: Sites, guest: string, ...only: (string | undefined)[]): boolean {
  const { volumes = [] } = disks.writers.get(guest) ?? {};
  const [one = [], other = []] = [...clusters.values()].map(({ names }) =>
    names
      .filter((node) => only.includes(node) || !names.some((each) => only.includes(each)))
      .flatMap((node) => volumes.flatMap((id) => disks.at(node).find(id)?.snapshots ?? []))
      .map(({ id }) => id),
  );
  return one.some((id) => other.includes(id));
}

/** Whether the mirror asks for `setAside`, after a pool or an unplanned promotion has lost its receiver's base. */
export function hasLostBase(sites: Sites, guest: string): boolean {
  const primary = sites.primaryOf(guest);
  if (sites.record(primary, guest)?.status?.transfer?.reason !== "NoCommonBase") return false;
  const [receiver] = sites.record(sites.peerOf(primary), guest)?.status?.nodeNames ?? [];
  return sites.withoutBase.has(guest) && !sharesSnapshot(sites, guest, receiver, boundNode(primary, guest));
}
