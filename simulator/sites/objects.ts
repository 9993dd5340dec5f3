/** Creates the ClusterPeers and Mirrors of a two-site scenario. */
import { CLUSTER_PEERS, GUEST_MIRRORS, GUESTS, MIRRORS } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { change, create } from "../administration.ts";
import type { StoreWrite } from "../api/memory-api.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import { storagesOf } from "../disks/objects.ts";
import type { World } from "../world.ts";
import { mirroredGuests, type Sites, siteName } from "./sites.ts";

const POLL_MS = 500;

/** Gives each site a ClusterPeer with the name of the other one. */
export async function pair(sites: Sites): Promise<void> {
  const storages = storagesOf(sites.scenario).map(({ name }) => ({ from: name, to: name }));
  for (const cluster of sites.clusters.values()) {
    const name = siteName(sites.peerOf(cluster));
    const copies = sites.scenario.cluster.standbyCopies;
    await cluster.admin.create(CLUSTER_PEERS, {
      metadata: { namespace: NAMESPACE, name },
      spec: { trustRoots: [name], accept: { guestNames: ["*"], storages, copies, privileges: ["Services"] } },
    });
  }
}

/**
 * Creates the Mirrors one at a time, because the simulated pools need each guest to have the same vmid at both sites.
 * The standby assigns its lowest free vmid, so this works for guests numbered consecutively from 100.
 */
export function createMirrors(sites: Sites, [guest, ...rest] = mirroredGuests(sites)): void {
  if (guest === undefined) return;
  const fromMs = (sites.scenario.services[guest]?.mirror?.from ?? 0) * 1000;
  if (sites.time.now < fromMs) return void sites.time.at(fromMs, () => createMirrors(sites, [guest, ...rest]));
  createMirror(sites, guest);
  const poll = () => {
    const vmid = sites.record(sites.peerOf(homeOf(sites, guest)), guest)?.status?.vmid;
    if (vmid === undefined) sites.time.after(POLL_MS, poll);
    else if (vmid === sites.disks.writers.get(guest)?.volumes[0]?.vmid) createMirrors(sites, rest);
    else
      throw new QuorateError(
        "InvalidScenario",
        `the standby gave "${guest}" vmid ${vmid}; number mirrored guests from 100`,
      );
  };
  poll();
}

/** After an etcd restore, GuestMirrors return in any order. Presets the vmid of one that has no copy to take it from. */
export function presetVmid({ disks }: Sites, cluster: World, { type, before, after }: StoreWrite): void {
  if (type.plural !== GUEST_MIRRORS.plural || before !== undefined || after === undefined) return;
  const [volume] = disks.writers.get(after.metadata.name)?.volumes ?? [];
  if (volume === undefined || !cluster.judge.ops.some(({ op }) => op === "store.restore")) return;
  const isUsed = cluster.api.all(GUESTS).some(({ status }) => status?.vmid === volume.vmid);
  if (!isUsed && !cluster.names.some((node) => disks.at(node).find(volume)))
    change(cluster, GUEST_MIRRORS, after.metadata.name, { status: { vmid: volume.vmid } }, "status");
}

/** Creates a guest's Mirror, named after the guest. */
export function createMirror(sites: Sites, guest: string): void {
  const { schedule = "*/15", interval } = sites.scenario.services[guest]?.mirror ?? {};
  const home = homeOf(sites, guest);
  create(home, MIRRORS, {
    metadata: { namespace: NAMESPACE, name: guest },
    spec: {
      peerName: siteName(sites.peerOf(home)),
      guestNames: [guest],
      schedule,
      ...(interval !== undefined && { intervalSeconds: interval }),
      timeZone: "UTC",
      retention: { source: { last: 0 }, target: { last: 0 } },
      suspend: false,
      setAside: false,
      afterRestart: "WaitForPeer",
    },
  });
}

/** The site that declares the guest and its Mirror. */
export function homeOf(sites: Sites, guest: string): World {
  return sites.clusterOf(sites.scenario.services[guest]?.node ?? "");
}
