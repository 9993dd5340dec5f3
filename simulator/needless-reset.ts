/**
 * Checks that no host is reset that had no reason: its agent has worked, has reached the API server and has held the
 * node's Lease for longer than a host can live without any evidence. Whatever happened to the network of the cluster,
 * such a host lives on. Otherwise there is a violation `reset.needless`.
 */

import { STATE_PATH, type StoredState } from "../agent/keeper/index.ts";
import { BEAT_ANNOTATION, CLUSTERS, nodeLeaseName, parseBeat, STORE_WENT_BACK_ANNOTATION } from "../crds/index.ts";
import { LEASES, type Lease, leaseHolder } from "../lib/kube/index.ts";
import { CLUSTER, NAMESPACE } from "./cluster-objects.ts";
import type { SimulatedNode } from "./host/node.ts";
import type { WatchedWorld } from "./late-fence.ts";

/** Hosts are looked at this often, in milliseconds. A shorter fault may be missed, and costs no host its life. */
const RESOLUTION = 500;
/** From a fault that ends, until the agent has renewed the Lease again. */
const SETTLES = 5_000;

type Watched = Pick<WatchedWorld, "time" | "api" | "corosync" | "judge" | "nodes">;

export class NeedlessReset {
  readonly #world: Watched;
  /** Host -> since when it is well, in virtual milliseconds. */
  readonly #wellSince = new Map<string, number>();
  /** By boot, the highest beat that its Lease has shown. */
  readonly #beats = new Map<string, number>();
  #checkedAt = Number.NEGATIVE_INFINITY;

  constructor(world: Watched) {
    this.#world = world;
  }

  /** After each event. */
  check(): void {
    const { time, nodes } = this.#world;
    if (time.now - this.#checkedAt < RESOLUTION) return;
    this.#checkedAt = time.now;
    for (const host of nodes.values()) {
      if (!this.#isWell(host)) this.#wellSince.delete(host.name);
      else if (!this.#wellSince.has(host.name)) this.#wellSince.set(host.name, time.now);
    }
  }

  /** Its watchdog fires. Called before the host is off. */
  resets(host: SimulatedNode): void {
    const { time, api, judge } = this.#world;
    const since = this.#wellSince.get(host.name) ?? time.now;
    const { leaseAge, watchdog } = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER })?.status?.timings ?? {};
    const limit = (leaseAge?.milliseconds ?? Infinity) + (watchdog?.milliseconds ?? Infinity) + SETTLES;
    const isNeedless = time.now - since > limit && this.#isWell(host);
    judge.check("reset.needless", host.name, isNeedless && { well_since: since / 1000 });
  }

  #isWell(host: SimulatedNode): boolean {
    const { api } = this.#world;
    const isUp = host.power && !host.isFrozen && host.agentRuns && host.keeper.isWell && !host.goesDown;
    if (!isUp || !host.link.isGood) return false;
    if (api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER })?.spec.ha.isolation === "Reset") return false;
    const lease = api.peek(LEASES, { namespace: NAMESPACE, name: nodeLeaseName(host.name) });
    if (lease === undefined || leaseHolder(lease) !== `${host.name}/${host.bootId}`) return false;
    // A Lease from a backup of etcd may hide a fence, so only quorum keeps its host alive.
    if (this.#isFromBackup(host, lease) && !this.#world.corosync.membership(host.name).quorate) return false;
    // The keeper was told to let it happen, and other invariants look at why.
    const state = host.disk.read(STATE_PATH);
    return state === undefined || (JSON.parse(state.toString()) as StoredState).expiring !== true;
  }

  #isFromBackup({ name, bootId }: SimulatedNode, { metadata: { annotations } }: Lease): boolean {
    const beat = parseBeat(annotations?.[BEAT_ANNOTATION])?.milliseconds ?? 0;
    const highest = Math.max(beat, this.#beats.get(`${name}/${bootId}`) ?? 0);
    this.#beats.set(`${name}/${bootId}`, highest);
    return beat < highest || annotations?.[STORE_WENT_BACK_ANNOTATION] !== undefined;
  }
}
