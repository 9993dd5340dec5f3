/**
 * Checks the liveness of fencing: a possible proof must be complete in time. The proof is possible while nothing of
 * this changes: hosts with a majority of the votes hear each other, their agents work and reach the API, and a leader
 * watches. Then every other host must lose its Lease within the bound in the Cluster's status. Otherwise there is a
 * violation `late-fence`, with the start and the limit of the wait.
 *
 * This check uses only the real state of the world, never the state of the decisions. Otherwise a gate that counts
 * wrongly would excuse itself. Every change of the conditions starts the wait again. A host whose last word says
 * nothing of contact is proven off by membership only, which takes longer. A host whose agent reaches the API lives by
 * its Lease. So it gives its guests up in the same time, unless it is to let them run on.
 *
 * The bound counts from a cut, which agents hear of: they renew more often when the proof from then on can end. Of
 * another beginning (a leader that has watched nothing before, the end of an override, the API back) they know nothing:
 * its first report comes up to one renewal later, the last two as they come.
 */
import {
  ARMED,
  CLUSTER_NODES,
  CLUSTERS,
  findCondition,
  HA_RESOURCES,
  type IsolationPolicy,
  isAdopted,
  MEMBERSHIP_ANNOTATION,
  nodeLeaseName,
  parseNodeMembership,
} from "../crds/index.ts";
import { LEASES, type Lease, leaseEpoch, leaseHolder } from "../lib/kube/index.ts";
import type { MemoryApi } from "./api/memory-api.ts";
import { CLUSTER, NAMESPACE } from "./cluster-objects.ts";
import type { ControllersPod } from "./controllers-pod.ts";
import type { Corosync } from "./corosync.ts";
import type { Disks, Writer } from "./disks/disks.ts";
import type { Guests } from "./guests.ts";
import type { SimulatedNode } from "./host/node.ts";
import type { Judge } from "./judge.ts";
import type { VirtualTime } from "./virtual-time.ts";

/**
 * How much later a proof may be whose beginning agents do not know of: three renewals, and the pause until a broken
 * watch is opened anew.
 */
const UNTIMED_MS = 3 * 2_000 + 5_000;

/**
 * The CRM looks at least this often, and corosync's answer in the last words may be as old: so much later it may all be
 * seen.
 */
const RESOLUTION = 1_000;

/** A host keeps its Lease while its last difference is on its way: this long at most. */
const LAST_DIFFERENCE_MS = 60_000;
/** From the end of that stream until the Lease is returned and taken. */
const RELEASE_MS = 5_000;

export interface WatchedWorld {
  readonly time: VirtualTime;
  readonly api: MemoryApi;
  readonly corosync: Corosync;
  readonly disks: Disks;
  readonly guests: Guests;
  readonly judge: Judge;
  readonly nodes: ReadonlyMap<string, SimulatedNode>;
  /** Those that lead now. */
  readonly leader: ControllersPod | undefined;
}

interface Wait {
  /** Of everything that the proof is built of; another one begins another wait. */
  readonly ground: string;
  /** Virtual milliseconds. */
  readonly since: number;
  readonly bound: number;
}

interface Majority {
  readonly members: ReadonlySet<string>;
  /** Keepers that know for how long a host was silent are a majority. */
  readonly hears: boolean;
  readonly ground: string;
}

export class LateFence {
  readonly #world: WatchedWorld;
  readonly #waits = new Map<string, Wait>();
  #rings = "";
  #ringsSince = 0;
  #isStale = true;
  #checkedAt = Number.NEGATIVE_INFINITY;

  constructor(world: WatchedWorld) {
    this.#world = world;
  }

  /**
   * After each event. What only an operation changes is looked at right after it; the rest is counted (leaders, agents,
   * boots, leases), so that a change is seen soon enough, however short it was.
   */
  check(): void {
    const { time } = this.#world;
    if (!this.#isStale && time.now - this.#checkedAt < RESOLUTION) return;
    this.#isStale = false;
    this.#checkedAt = time.now;
    this.#compare();
  }

  /** An operation was done in this event. */
  injected(): void {
    this.#isStale = true;
  }

  #compare(): void {
    const { nodes, time, api } = this.#world;
    const timings = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER })?.status?.timings;
    const majority = this.#majority();
    this.#noteRings();
    const untimed = this.#ringsSince === time.now ? 0 : UNTIMED_MS;
    const bySilence = timings?.recoveryBound?.milliseconds ?? 0;
    // The age of corosync's answer counts at both ends of this proof.
    const byMembership =
      (timings?.membershipChange?.milliseconds ?? 0) + (timings?.fenceDelay?.milliseconds ?? 0) + 2 * RESOLUTION;
    for (const host of nodes.values()) {
      const ground =
        majority === undefined || majority.members.has(host.name) ? undefined : this.#ground(host, majority);
      const wait = this.#waits.get(host.name);
      if (wait?.ground === ground) continue;
      if (ground === undefined) {
        if (majority?.members.has(host.name) === false) this.#world.judge.check("late-fence", host.name);
        this.#waits.delete(host.name);
        continue;
      }
      const isSilence = majority?.hears === true && this.#saysContact(host);
      const bound = untimed + (isSilence ? bySilence : Math.max(bySilence, byMembership));
      const next = { ground, since: time.now, bound };
      this.#waits.set(host.name, next);
      time.after(bound + RESOLUTION, () => this.#judge(host.name, next));
    }
  }

  /** The witnesses hear nothing of what becomes of a host that is outside of their ring. */
  #noteRings(): void {
    const { corosync, time } = this.#world;
    const rings = corosync
      .rings()
      .filter(({ members }) => corosync.isMajority(members, members))
      .map(({ members }) => members.join())
      .join("; ");
    if (rings === this.#rings) return;
    this.#rings = rings;
    this.#ringsSince = time.now;
  }

  /** Those who hear each other, when the agents that work among them have a majority of all votes. */
  #majority(): Majority | undefined {
    const { api, corosync, leader, nodes } = this.#world;
    const cluster = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER });
    // Timings that are not safe promise nothing.
    if (cluster?.status?.timings?.recoveryBound === undefined) return undefined;
    // The CRM does not act for a recreated Cluster before its adoption.
    if (!isAdopted(cluster)) return undefined;
    const { quorumOverride, ha } = cluster?.spec ?? {};
    const isOverridden = quorumOverride !== undefined || findCondition(cluster, "QuorumOverridden")?.status === "True";
    const isDisarmed = ha?.disarm !== undefined || findCondition(cluster, ARMED)?.reason?.startsWith("Disarm") === true;
    if (leader?.runs !== true || !leader.link.isGood || isOverridden || isDisarmed) return undefined;
    for (const ring of corosync.rings()) {
      const witnesses = ring.members.flatMap((name) => {
        const host = nodes.get(name);
        return host !== undefined && this.#speaks(host) ? [host] : [];
      });
      const names = witnesses.map((host) => host.name);
      if (!corosync.isMajority(names, ring.members)) continue;
      const listening = witnesses.filter((host) => host.keeper.isWell).map((host) => host.name);
      const said = witnesses.map((host) => `${host.name}/${host.boots}/${host.life}`);
      return {
        members: new Set(ring.members),
        hears: corosync.isMajority(listening, ring.members),
        ground: `${leader.name}/${leader.life} ${ring.members} ${said} ${listening}`,
      };
    }
    return undefined;
  }

  /** Its agent works, holds its lease, and reaches the API. */
  #speaks(host: SimulatedNode): boolean {
    if (!host.power || host.isFrozen || !host.agentRuns || !host.link.isGood || host.goesDown) return false;
    const lease = this.#lease(host);
    return lease !== undefined && leaseHolder(lease) === `${host.name}/${host.bootId}`;
  }

  /** Undefined where nothing is to be proven by time-outs: no lease is held, or only a device may prove it. */
  #ground(host: SimulatedNode, majority: { ground: string }): string | undefined {
    const lease = this.#lease(host);
    const node = this.#world.api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name: host.name });
    const isHeld = lease !== undefined && leaseHolder(lease).startsWith(`${host.name}/`);
    const { status } = this.#world.api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER }) ?? {};
    // For all that the others know, it may be quorate alone.
    const isOverridden = status?.config?.overrideRisk?.nodeNames?.includes(host.name) === true;
    const livesByLease = this.#speaks(host);
    if (!isHeld || isOverridden || node?.spec.fencing.mode === "Hardware") return undefined;
    if (livesByLease && this.#isolation === "RunOn") return undefined;
    if (livesByLease && this.#hasOnlyData(host.name)) return undefined;
    // A host that wakes up believes in its last membership for a while, and may say so.
    return `${majority.ground} ${leaseHolder(lease)}/${leaseEpoch(lease)} ${host.wokeUp} ${livesByLease}`;
  }

  /** No other host could go on with any of its guests, so they run on. */
  #hasOnlyData(node: string): boolean {
    const { api, disks, guests, nodes } = this.#world;
    const others = [...nodes.values()].filter(
      (host) => host.name !== node && this.#speaks(host) && !host.isInMaintenance(api),
    );
    const pools = others.flatMap(({ name }) => (disks.pool(name).state === "Available" ? disks.at(name) : []));
    const running = [...guests.runningOn(node)].map((name) => disks.writers.get(name));
    const isOnlyHere = (guest: Writer | undefined) => guest && !pools.some((pool) => pool.startable(guest.volumes));
    return running.length > 0 && running.every(isOnlyHere);
  }

  get #isolation(): IsolationPolicy | undefined {
    return this.#world.api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER })?.spec.ha.isolation;
  }

  #saysContact(host: SimulatedNode): boolean {
    const said = this.#lease(host)?.metadata.annotations?.[MEMBERSHIP_ANNOTATION];
    return parseNodeMembership(said)?.contactMilliseconds !== undefined;
  }

  #lease(host: SimulatedNode): Lease | undefined {
    return this.#world.api.peek(LEASES, { namespace: NAMESPACE, name: nodeLeaseName(host.name) });
  }

  #sendsLast(node: string, { since, bound }: Wait): boolean {
    const { nodes, disks, time } = this.#world;
    const host = nodes.get(node);
    const isHeldUp = time.now - (disks.transfers.heldUpAt.get(node) ?? Number.NEGATIVE_INFINITY) < RELEASE_MS;
    return isHeldUp && host !== undefined && this.#speaks(host) && time.now < since + bound + LAST_DIFFERENCE_MS;
  }

  #judge(node: string, wait: Wait): void {
    this.#compare();
    if (this.#waits.get(node) !== wait) return;
    const { api, time, judge } = this.#world;
    if (this.#sendsLast(node, wait)) return void time.after(RESOLUTION, () => this.#judge(node, wait));
    const waiting = api.all(HA_RESOURCES).filter(({ spec, status }) => {
      const waits = status?.nodeName === node && WAITING.has(status.state ?? "");
      return waits && spec.state === "Started";
    });
    if (waiting.length === 0) return;
    judge.check("late-fence", node, {
      guests: waiting.map(({ metadata }) => metadata.name),
      gone_since: wait.since / 1000,
      bound_seconds: wait.bound / 1000,
      due: (wait.since + wait.bound) / 1000,
    });
  }
}

/** What a lost host's guest is in until its lease is taken. */
const WAITING: ReadonlySet<string> = new Set(["Started", "Fence"]);
