/**
 * Simulates two linked clusters, each of which checks its own invariants. This class routes a scenario's operations to
 * them, and checks the invariants that span both sites.
 */
import { GUEST_MIRRORS, GUESTS, type GuestMirror } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { StoreWrite } from "../api/memory-api.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import { Disks } from "../disks/disks.ts";
import { Guests } from "../guests.ts";
import { Random } from "../random.ts";
import { Recorder, type SimEvent } from "../recorder.ts";
import { Roles } from "../roles.ts";
import type { Op, Scenario } from "../scenario.ts";
import { Script } from "../script.ts";
import { VirtualTime } from "../virtual-time.ts";
import { World } from "../world.ts";
import { BoundedLoss } from "./bounded-loss.ts";
import { SiteLink } from "./link.ts";
import { MirrorRules } from "./mirror-rules.ts";
import { createMirrors, pair, presetVmid } from "./objects.ts";
import { castAtSites, operate } from "./operations.ts";
import { Overlaps } from "./overlaps.ts";
import { Progress } from "./progress.ts";
import { BEHIND_PEER_MS, newestOn, type Sites } from "./sites.ts";

const CHECK_MS = 1_000;

export function hasSites({ nodes }: Scenario): boolean {
  return Object.values(nodes).some(({ site }) => site !== undefined);
}

export class SiteWorld implements Sites {
  readonly scenario: Scenario;
  readonly time = new VirtualTime();
  readonly recorder = new Recorder();
  readonly guests: Guests;
  readonly disks: Disks;
  readonly link: SiteLink;
  readonly clusters = new Map<string, World>();
  readonly overlaps = new Overlaps(this);
  readonly script: Script = new Script(this);
  readonly #roles = new Roles((guest) => castAtSites(this, guest));
  readonly withoutBase = new Set<string>();
  readonly #mirrorRules = new MirrorRules(this);
  readonly #boundedLoss = new BoundedLoss(this);
  readonly #progress = new Progress(this, this.#boundedLoss);

  private constructor(scenario: Scenario) {
    this.scenario = scenario;
    const { time } = this;
    this.guests = new Guests(scenario, () => time.now);
    const isFrozen = (node: string) => this.clusterOf(node).host(node).isFrozen;
    const linked = (one: string, other: string) =>
      this.clusterOf(one) === this.clusterOf(other)
        ? this.clusterOf(one).isLinked(one, other)
        : this.link.isUp && !this.#isCut(one) && !this.#isCut(other);
    this.disks = new Disks({ scenario, time, guests: this.guests, isFrozen, linked });
    this.link = new SiteLink(this.disks.transfers, (node) => this.#isCut(node));
  }

  /** Creates both sites with all hosts powered off. */
  static async make(scenario: Scenario): Promise<SiteWorld> {
    const world = new SiteWorld(scenario);
    const names = [...new Set(Object.values(scenario.nodes).map(({ site = "" }) => site))];
    for (const name of names) await world.#addCluster(name);
    await pair(world);
    const { disks } = world;
    const rules = (node: string) => world.clusterOf(node).dataRules;
    const isReleased = (guest: string, node: string) => world.#mirrorRules.isReleased(world.clusterOf(node), guest);
    // A demotion that begins after a guest's launch comes too late to prevent the start.
    const wasReleased = new Map<string, boolean>();
    disks.observer = {
      storageOf: (id, node) => rules(node).storageOf(id, node),
      isSuperseded: ({ name }, node) => world.clusterOf(node).isAtPeer(name),
      launches: (guest, node) => {
        wasReleased.set(`${guest}@${node}`, isReleased(guest, node));
        rules(node).launches(guest, node);
      },
      starts: (guest, node) => {
        if (wasReleased.get(`${guest.name}@${node}`) || isReleased(guest.name, node)) disks.diverged(guest.name);
        rules(node).starts(guest, node);
      },
      resumes: (guest, node) => rules(node).resumes(guest, node),
      plugged: (guest, node, id) => rules(node).plugged(guest, node, id),
      wrote: (guest, node) => rules(node).wrote(guest, node),
      stopped: (guest, node) => rules(node).stopped(guest, node),
      lacksDisks: (guest, node) => rules(node).lacksDisks(guest, node),
      removed: (node, ...removal) => rules(node).removed(node, ...removal),
      loses: (pool) => {
        for (const cluster of world.clusters.values()) cluster.dataRules.loses(pool);
      },
    };
    disks.migrations.inject = (op, afterMs, isOff) =>
      afterMs === undefined ? world.inject(op) : world.time.after(afterMs, () => isOff?.() || world.inject(op));
    return world;
  }

  clusterOf(node: string): World {
    const cluster = this.clusters.get(this.scenario.nodes[node]?.site ?? "");
    if (cluster !== undefined) return cluster;
    throw new QuorateError("UnknownNode", `an operation names node "${node}", which is at no site of the scenario`);
  }

  peerOf(cluster: World): World {
    return [...this.clusters.values()].find((other) => other !== cluster) as World;
  }

  record(cluster: World, guest: string): GuestMirror | undefined {
    return cluster.api.peek(GUEST_MIRRORS, { namespace: NAMESPACE, name: guest });
  }

  primaryOf(guest: string): World {
    const [first, second] = [...this.clusters.values()] as [World, World];
    const rank = (cluster: World) => {
      const { role, epoch = 0 } = this.record(cluster, guest)?.status ?? {};
      const hasGuest = cluster.api.peek(GUESTS, { namespace: NAMESPACE, name: guest }) !== undefined;
      return 4 * epoch + (role === "Primary" ? 2 : 0) + Number(hasGuest);
    };
    return rank(second) > rank(first) ? second : first;
  }

  get isWell(): boolean {
    return [...this.clusters.values()].every(({ isWell }) => isWell) && this.#progress.isComplete;
  }

  hasRecovered(op: Op): boolean {
    return [...this.clusters.values()].every((cluster) => cluster.hasRecovered(this.#roles.resolve(op)));
  }

  attend(isRepaired: boolean): () => boolean {
    // The repair itself promotes a guest that has no active primary.
    const mirrored = (cluster: World) => (isRepaired ? this.#progress.downAt(cluster) : []);
    const sites = [...this.clusters.values()].map((cluster) => cluster.attend(isRepaired, () => mirrored(cluster)));
    return () => sites.map((isDone) => isDone()).every(Boolean);
  }

  settling(): void {
    for (const cluster of this.clusters.values()) cluster.settling();
  }

  settled(): void {
    for (const cluster of this.clusters.values()) cluster.settled();
    this.#progress.settled();
  }

  inject(given: Op): void {
    const op = this.#roles.resolve(given);
    operate(op, this);
    this.#progress.injected(op);
    this.#mirrorRules.check();
    this.#boundedLoss.check();
  }

  async run({ untilViolation = false } = {}): Promise<SimEvent[]> {
    const { time, clusters } = this;
    this.script.begin();
    for (const cluster of clusters.values()) cluster.begin();
    createMirrors(this);
    this.#check();
    await time.runUntil(this.script.limitMs, () => {
      for (const cluster of clusters.values()) cluster.afterEvent();
      this.#mirrorRules.afterEvent();
      this.overlaps.afterEvent();
      if (untilViolation && this.recorder.violation !== undefined) time.stop();
    });
    for (const cluster of clusters.values()) cluster.finish();
    return this.recorder.events;
  }

  async #addCluster(name: string): Promise<void> {
    const { scenario, time, guests, disks, link, clusters } = this;
    const nodes = Object.fromEntries(Object.entries(scenario.nodes).filter(([, { site }]) => site === name));
    const cluster: World = await World.make(
      { ...scenario, nodes },
      {
        name,
        time,
        guests,
        disks,
        random: new Random(scenario.seed, clusters.size),
        recorder: new SiteRecorder(name, this.recorder),
        peers: (access) => link.of(name, access),
        isPrimary: (guest) => clusters.size === 2 && this.#isActive(cluster, guest),
        isAtPeer: (guest) => clusters.size === 2 && this.primaryOf(guest) !== cluster,
        isFarBehindPeer: (guest, dataAt) =>
          clusters.size === 2 && dataAt < newestOn(cluster, guest, this.peerOf(cluster).names) - BEHIND_PEER_MS,
        written: (write) => clusters.size === 2 && this.#written(cluster, write),
      },
    );
    clusters.set(name, cluster);
  }

  #isActive(cluster: World, guest: string): boolean {
    const record = this.record(cluster, guest);
    if (this.primaryOf(guest) !== cluster) return false;
    return record === undefined || (record.status?.phase === "Active" && !this.#mirrorRules.awaitsPeer(cluster, guest));
  }

  #isCut(node: string): boolean {
    const { cut, isServerAlone } = this.clusterOf(node).host(node).link.state;
    return cut && !isServerAlone;
  }

  #written(cluster: World, write: StoreWrite): void {
    this.#mirrorRules.written(cluster, write);
    this.#progress.written(cluster, write);
    this.overlaps.written(write);
    presetVmid(this, cluster, write);
  }

  #check(): void {
    this.#mirrorRules.check();
    this.#boundedLoss.check();
    this.#progress.check();
    this.time.after(CHECK_MS, () => this.#check());
  }
}

/** Records one site's events, and copies them to the combined log of both sites. */
class SiteRecorder extends Recorder {
  readonly #site: string;
  readonly #both: Recorder;

  constructor(site: string, both: Recorder) {
    super();
    this.#site = site;
    this.#both = both;
  }

  override add(...[t, event]: Parameters<Recorder["add"]>): void {
    this.#both.add(t, { site: this.#site, ...event });
    super.add(t, event);
  }
}
