/**
 * Checks that a host outside the corosync majority loses its Lease within the Cluster's `status.timings.recoveryBound`.
 * The deadline runs only while the controllers have a leader and the majority's agents reach the API server. A fence
 * that is late for another documented cause is reported with that cause, which exemptions.ts then excuses.
 *
 * The check reads the simulated hosts, not the CRM's state, so that a CRM bug cannot hide itself.
 */
import {
  ARMED,
  CLUSTER_NODES,
  CLUSTERS,
  findCondition,
  GUESTS,
  HA_RESOURCES,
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
import { eligibleNodes } from "./eligible-nodes.ts";
import type { Details } from "./exemption-causes.ts";
import { hasFailedReset } from "./failed-reset.ts";
import type { Guests } from "./guests.ts";
import type { SimulatedNode } from "./host/node.ts";
import { GIVE_UP_MS, IsolationLimits } from "./isolation-limits.ts";
import type { Judge } from "./judge.ts";
import type { Recorder } from "./recorder.ts";
import type { Scenario } from "./scenario.ts";
import type { VirtualTime } from "./virtual-time.ts";

/**
 * Extra time to fence a host if no corosync membership change has made the agents renew their Leases faster: three
 * ordinary renewals, plus reopening a watch.
 */
const UNTIMED_MS = 3 * 2_000 + 5_000;

/** A cache replaces a stalled watch within this time. */
const WATCH_MS = 30_000;
/** A request times out after this long. */
const REQUEST_MS = 10_000;

/** Tolerance in milliseconds: the CRM's polling interval, and the maximum age of a reported corosync state. */
const RESOLUTION = 1_000;

export interface WatchedWorld {
  readonly scenario: Scenario;
  readonly time: VirtualTime;
  readonly api: MemoryApi;
  readonly corosync: Corosync;
  readonly disks: Disks;
  readonly guests: Guests;
  readonly judge: Judge;
  readonly recorder: Recorder;
  readonly nodes: ReadonlyMap<string, SimulatedNode>;
  readonly pods: readonly ControllersPod[];
  /** The controllers' current leader. */
  readonly leader: ControllersPod | undefined;
  isMember(node: string): boolean;
}

interface Wait {
  /** A fingerprint of what a fence depends on: leader, majority and Lease. A change restarts the fence's deadline. */
  readonly ground: string;
  /** When fencing the host became possible, in virtual milliseconds. */
  readonly since: number;
  readonly bound: number;
  /** Whether a restart has reset the host's silence, which leaves the slower proof by membership. Absent once it has. */
  readonly isInterrupted?: () => boolean;
}

interface Majority {
  readonly members: ReadonlySet<string>;
  /** Whether a majority of the hosts have working keepers, which measure the time since each host's last ping. */
  readonly hears: boolean;
  /** Whether the working keepers that have not restarted since this sample have a majority. */
  readonly stillHears: () => boolean;
  readonly ground: string;
}

/**
 * The reasons that excuse the CRM from fencing a lost host by timeout.
 * - `isSuspended`: fencing by timeout is off for now, as in a disarmed cluster or under a quorum override.
 * - `needsDevice`: the node may be fenced only by a fence device.
 * - `keepsGuests`: the host still renews its Lease, and is meant to keep running its guests without quorum.
 */
type Obstacles = Readonly<Record<"isSuspended" | "needsDevice" | "keepsGuests", boolean>>;

export class LateFence {
  readonly #world: WatchedWorld;
  readonly #waits = new Map<string, Wait>();
  /** By host: since when it has held its Lease outside the corosync majority, in virtual milliseconds. */
  readonly #lostSince = new Map<string, number>();
  readonly #limits: IsolationLimits;
  #rings = "";
  #ringsSince = 0;
  /** By pod of the controllers: until when its watches or requests may be delayed. */
  readonly #lagsUntil = new Map<string, number>();
  #isStale = true;
  #checkedAt = Number.NEGATIVE_INFINITY;

  constructor(world: WatchedWorld) {
    this.#world = world;
    this.#limits = new IsolationLimits(world);
  }

  /**
   * Updates the fencing deadlines; call it after each simulated event. It is throttled to once a second, except after
   * an injected fault. It misses no shorter outage, because it compares counters of restarts, boots and Lease holders.
   */
  check(): void {
    const { time } = this.#world;
    if (!this.#isStale && time.now - this.#checkedAt < RESOLUTION) return;
    this.#isStale = false;
    this.#checkedAt = time.now;
    this.#compare();
  }

  /** Call after injecting a fault or user action, so that the next `check` is not throttled. */
  injected(): void {
    this.#isStale = true;
  }

  #compare(): void {
    const { nodes, time, api } = this.#world;
    const cluster = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER });
    const timings = cluster?.status?.timings;
    const majority = this.#leaderLags() ? undefined : this.#majority();
    this.#noteRings();
    if (this.#waits.size > 0) this.#limits.sample();
    const bySilence = timings?.recoveryBound?.milliseconds ?? 0;
    // The time that the CRM may take to fence a lost host if its only evidence is the other hosts' reports of their
    // corosync membership. Add a second each for the age of the first and the last report.
    const byMembership =
      (timings?.membershipChange?.milliseconds ?? 0) + (timings?.fenceDelay?.milliseconds ?? 0) + 2 * RESOLUTION;
    for (const host of nodes.values()) {
      this.#reportExcused(host, UNTIMED_MS + Math.max(bySilence, byMembership) + 2 * RESOLUTION);
      const ground =
        majority === undefined || majority.members.has(host.name) ? undefined : this.#ground(host, majority);
      const wait = this.#waits.get(host.name);
      const hasRestarted = wait !== undefined && wait.ground === ground && wait.isInterrupted?.() === true;
      if (wait?.ground === ground && !hasRestarted) continue;
      if (ground === undefined) {
        if (!this.#holdsLease(host)) this.#world.judge.check("late-fence", host.name);
        this.#waits.delete(host.name);
        continue;
      }
      const isSilence = majority?.hears === true && this.#reportsContact(host);
      const givesUp = this.#speaks(host) && cluster?.spec.ha.isolation === "GiveUp";
      const byRelease = givesUp ? (timings?.membershipChange?.milliseconds ?? 0) + GIVE_UP_MS : 0;
      const doubled = this.#unknownWatchdogMs(host);
      // Agents schedule an extra renewal for the published fence delay. A doubled timeout needs an ordinary one.
      const untimed = this.#ringsSince === time.now && doubled === 0 ? 0 : UNTIMED_MS;
      const bound = untimed + Math.max(bySilence + doubled, isSilence ? byRelease : byMembership + doubled);
      const { boots } = host;
      const isInterrupted = () => host.boots !== boots || (isSilence && !majority.stillHears());
      const next = hasRestarted
        ? { ground, since: wait.since, bound: Math.max(wait.bound, UNTIMED_MS + byMembership + doubled) }
        : { ground, since: time.now, isInterrupted, bound };
      this.#waits.set(host.name, next);
      time.after(Math.max(0, next.since + next.bound - time.now) + RESOLUTION, () => this.#judge(host.name, next));
    }
  }

  /** The timeout counts twice for a ClusterNode that has lost its report of the watchdog's driver. */
  #unknownWatchdogMs({ name }: SimulatedNode): number {
    const { api } = this.#world;
    const node = api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name });
    const isInBound = api.all(CLUSTER_NODES).some(({ status }) => status?.watchdog?.identity === "iTCO_wdt");
    if (node === undefined || node.status?.watchdog !== undefined || isInBound) return 0;
    return (api.all(CLUSTERS)[0]?.status?.config?.longestWatchdogTimeoutSeconds ?? 0) * 1000;
  }

  /** Reports a host that has been lost for `limitMs`, while a fault or an obstacle has postponed its deadline. */
  #reportExcused(host: SimulatedNode, limitMs: number): void {
    const { time } = this.#world;
    if (!this.#holdsLease(host) || this.#world.isMember(host.name)) return void this.#lostSince.delete(host.name);
    const since = this.#lostSince.get(host.name) ?? time.now;
    this.#lostSince.set(host.name, since);
    const wait = this.#waits.get(host.name);
    if (time.now - since <= limitMs || (wait !== undefined && time.now >= wait.since + wait.bound)) return;
    const obstacles = this.#obstacles(host);
    this.#report(host.name, { ...obstacles, hadFault: !Object.values(obstacles).includes(true) });
  }

  /** Records when the membership of the corosync majority last changed. Other partitions do not affect its agents. */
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

  /** Whether the API server withholds the agents' reports from the leader. Delayed events and requests outlast a fault. */
  #leaderLags(): boolean {
    const { leader, pods, time } = this.#world;
    for (const { name, link } of pods) {
      const lagMs = Math.max(Math.min(link.state.watchLagMs, WATCH_MS), Math.min(2 * link.state.delayMs, REQUEST_MS));
      if (lagMs > RESOLUTION) this.#lagsUntil.set(name, time.now + lagMs);
    }
    return time.now < (this.#lagsUntil.get(leader?.name ?? "") ?? 0);
  }

  /** The corosync ring whose working agents have a majority of the votes. Undefined if fencing is impossible. */
  #majority(): Majority | undefined {
    const { api, corosync, leader, nodes } = this.#world;
    const cluster = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER });
    // The CRM fences nothing for a recreated Cluster until a user confirms that it may take over the hosts.
    if (cluster === undefined || !isAdopted(cluster) || leader?.runs !== true || !leader.link.isGood) return undefined;
    for (const ring of corosync.rings()) {
      const witnesses = ring.members.flatMap((name) => {
        const host = nodes.get(name);
        return host !== undefined && this.#speaks(host) ? [host] : [];
      });
      const names = witnesses.map((host) => host.name);
      if (!corosync.isMajority(names, ring.members)) continue;
      const listening = witnesses.filter((host) => host.keeper.isWell).map((host) => host.name);
      const starts = new Map(witnesses.map((host) => [host.name, host.keeper.starts]));
      const hasSameKeeper = (name: string) => nodes.get(name)?.keeper.starts === starts.get(name);
      const witnessIds = witnesses.map((host) => `${host.name}/${host.boots}/${host.life}`);
      return {
        members: new Set(ring.members),
        hears: corosync.isMajority(listening, ring.members),
        stillHears: () => corosync.isMajority(listening.filter(hasSameKeeper), ring.members),
        ground: `${leader.name}/${leader.life} ${ring.members} ${witnessIds} ${listening}`,
      };
    }
    return undefined;
  }

  /** Whether the host's agent runs, holds its Lease, and reaches the API server. */
  #speaks(host: SimulatedNode): boolean {
    return !host.goesDown && this.#renews(host);
  }

  /** Like `#speaks`, but also during a shutdown. */
  #renews(host: SimulatedNode): boolean {
    if (!host.power || host.isFrozen || !host.agentRuns || !host.link.isGood) return false;
    const lease = this.#lease(host);
    return lease !== undefined && leaseHolder(lease) === `${host.name}/${host.bootId}`;
  }

  /**
   * A fingerprint of the leader, the corosync majority and the host's Lease. A change restarts the fencing deadline.
   * Undefined if the CRM is not expected to fence the host by timeout.
   */
  #ground(host: SimulatedNode, majority: { ground: string }): string | undefined {
    const lease = this.#lease(host);
    if (!lease || !this.#holdsLease(host) || Object.values(this.#obstacles(host)).includes(true)) return undefined;
    if (this.#renewsByChance(host, lease)) return undefined;
    const waiting = this.#waiting(host.name);
    if (waiting.length > 0 && !waiting.some((name) => this.#isBound(name))) return undefined;
    // Each resumption from a freeze restarts the CRM's deadline for fencing the host, which may briefly report that it
    // is still a corosync member. So does a recreated ClusterNode, which the CRM observes from the beginning.
    const { uid } = this.#world.api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name: host.name })?.metadata ?? {};
    return `${majority.ground} ${uid} ${leaseHolder(lease)}/${leaseEpoch(lease)} ${host.freezes.length} ${this.#speaks(host)}`;
  }

  /**
   * Whether the host may still renew over a lossy or slow link. Each renewal postpones the fence, so no deadline
   * applies. Under Reset, an isolated host stops renewing.
   */
  #renewsByChance({ name, bootId, power, isFrozen, agentRuns, link }: SimulatedNode, lease: Lease): boolean {
    const { isolation } = this.#world.api.all(CLUSTERS)[0]?.spec.ha ?? {};
    const tries =
      power && !isFrozen && agentRuns && isolation !== "Reset" && leaseHolder(lease) === `${name}/${bootId}`;
    return tries && !link.isGood && !link.state.cut && link.state.failing < 1;
  }

  /** Whether the host holds its Lease, from this boot or an earlier one. */
  #holdsLease(host: SimulatedNode): boolean {
    const lease = this.#lease(host);
    return lease !== undefined && leaseHolder(lease).startsWith(`${host.name}/`);
  }

  #obstacles(host: SimulatedNode): Obstacles {
    const { api } = this.#world;
    const cluster = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER });
    const { spec, status } = cluster ?? {};
    const isOverridden =
      spec?.quorumOverride !== undefined ||
      findCondition(cluster, "QuorumOverridden")?.status === "True" ||
      status?.config?.overrideRisk?.nodeNames?.includes(host.name) === true;
    const isDisarmed = spec?.ha.disarm !== undefined || findCondition(cluster, ARMED)?.reason?.startsWith("Disarm");
    const node = api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name: host.name });
    // Such a host cannot disarm its watchdog, so it could stop its guests but never release its Lease.
    const staysArmed = hasFailedReset(api, host);
    const { isolation } = spec?.ha ?? {};
    const keepsRunning = isolation === "RunOn" || (staysArmed && isolation !== "Reset") || this.#hasOnlyData(host.name);
    return {
      isSuspended: isOverridden || isDisarmed || status?.timings?.recoveryBound === undefined,
      needsDevice: node?.spec.fencing.mode === "Hardware",
      keepsGuests: this.#speaks(host) && keepsRunning,
    };
  }

  /** Whether each running guest lacks HA, a copy, or a host that may take it. An isolated node then keeps its guests up. */
  #hasOnlyData(node: string): boolean {
    const { api, disks, guests, nodes } = this.#world;
    const others = [...nodes.values()].filter(
      (host) =>
        host.name !== node &&
        this.#speaks(host) &&
        !host.isInMaintenance(api) &&
        disks.pool(host.name).state === "Available",
    );
    const canFailOver = ({ name, volumes }: Writer) => {
      const eligible = eligibleNodes(name, this.#world, true).filter((host) => others.includes(host));
      const hasHa = api.peek(HA_RESOURCES, { namespace: NAMESPACE, name }) !== undefined;
      return hasHa && eligible.length > 0 && others.some((host) => disks.at(host.name).startable(volumes));
    };
    const running = [...guests.runningOn(node)].map((name) => disks.writers.get(name));
    return running.length > 0 && running.every((guest) => guest && !canFailOver(guest));
  }

  #reportsContact(host: SimulatedNode): boolean {
    const annotation = this.#lease(host)?.metadata.annotations?.[MEMBERSHIP_ANNOTATION];
    return parseNodeMembership(annotation)?.contactMilliseconds !== undefined;
  }

  #lease(host: SimulatedNode): Lease | undefined {
    return this.#world.api.peek(LEASES, { namespace: NAMESPACE, name: nodeLeaseName(host.name) });
  }

  #judge(node: string, wait: Wait): void {
    this.#compare();
    if (this.#waits.get(node) !== wait) return;
    const { nodes, time } = this.#world;
    const [host, lateMs] = [nodes.get(node), time.now - wait.since - wait.bound];
    const isStopping = host !== undefined && this.#renews(host) && this.#limits.allows(host, lateMs);
    if (isStopping) time.after(RESOLUTION, () => this.#judge(node, wait));
    const [since, bound] = [wait.since / 1000, wait.bound / 1000];
    this.#report(node, { gone_since: since, bound_seconds: bound, due: since + bound, isStopping });
  }

  /** Reports a late fence, if a guest waits for it. */
  #report(node: string, details: Details): void {
    const guests = this.#waiting(node).filter((name) => this.#isBound(name));
    if (guests.length > 0) this.#world.judge.check("late-fence", node, { guests, ...details });
  }

  /** The names of the HAResources that should run, and are recorded on the node. */
  #waiting(node: string): string[] {
    return this.#world.api.all(HA_RESOURCES).flatMap(({ metadata, spec, status }) => {
      const waits = status?.nodeName === node && WAITING.has(status.state ?? "");
      return waits && spec.state === "Started" ? metadata.name : [];
    });
  }

  /** False for a deleted Guest, and for a recreated one until it has a node. Neither has anything to fail over. */
  #isBound(name: string): boolean {
    return this.#world.api.peek(GUESTS, { namespace: NAMESPACE, name })?.status?.nodeName !== undefined;
  }
}

/** The states of a lost host's guest until the host's Lease is taken. */
const WAITING: ReadonlySet<string> = new Set(["Started", "Fence"]);
