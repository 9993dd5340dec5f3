/**
 * Checks liveness at two sites: once faults stop, every operation, such as a backup, ends, and every guest that should
 * run does. A failure becomes an event of class `violation`:
 *
 * - progress.unfinished: an operation has not ended minutes after all faults were repaired.
 * - progress.not-running: by then a guest that nobody stopped runs at neither site, or no site is its active primary.
 * - progress.copy-behind: by then a ReplicationJob or a Mirror has not caught up.
 * - progress.timed-out: restoring a snapshot or backup timed out, although nothing had a fault.
 * - progress.host-without-agent: a guest stays down because its host has booted without an agent, although another host
 *   has its data.
 * - progress.promotion-downtime: a planned Promotion keeps a guest down whose data have reached the new primary, while
 *   another guest of that Promotion still runs at the old primary.
 */
import {
  CLUSTERS,
  findCondition,
  GUEST_SNAPSHOTS,
  type GuestSnapshot,
  HA_RESOURCES,
  RESTORES,
  type Restore,
} from "../../crds/index.ts";
import type { StoreWrite } from "../api/memory-api.ts";
import type { Op } from "../scenario.ts";
import type { World } from "../world.ts";
import type { BoundedLoss } from "./bounded-loss.ts";
import {
  boundNode,
  hasControllers,
  isFaultless,
  isHealthy,
  mirroredGuests,
  newestOn,
  openPromotions,
  type Sites,
} from "./sites.ts";

/** The failover deadline if a host reboots without its agent. The CRM waits almost four minutes before fencing it. */
export const WITHOUT_AGENT_MS = 270_000;
/** The longest downtime of a guest that each of these invariants allows. */
const LIMITS_MS = { "progress.host-without-agent": WITHOUT_AGENT_MS, "progress.promotion-downtime": 45_000 };
/** For this long after an injected fault, a timeout in restoring a snapshot or backup is no violation. */
const AFTERMATH_MS = 75_000;

interface Finding {
  readonly kind: string;
  readonly cluster: World;
  readonly guest: string;
  readonly shown?: Readonly<Record<string, unknown>>;
}

interface Stall extends Finding {
  readonly kind: keyof typeof LIMITS_MS;
  /** Whether a part that the guest's recovery needs has a fault. The deadline counts from the end of that fault. */
  readonly hasFault: boolean;
}

export class Progress {
  readonly #sites: Sites;
  readonly #copies: BoundedLoss;
  /** Guests that were stopped on purpose. After a promotion they may be either running or stopped. */
  readonly #stopped = new Set<string>();
  /** The IDs of the host boots during which an agent has run. */
  readonly #bootsWithAgent = new Set<string>();
  /** By `<invariant> <guest>`: when the downtime began, and when its deadline did, in virtual milliseconds. */
  #stalledSince = new Map<string, readonly [number, number]>();
  #faultAt = 0;

  constructor(sites: Sites, copies: BoundedLoss) {
    this.#sites = sites;
    this.#copies = copies;
  }

  get isComplete(): boolean {
    return this.#sites.link.isUp && this.#remaining().length === 0;
  }

  injected({ op, service, state }: Op): void {
    if (op === "guest.shutdown" || op === "service.stop" || (op === "service.want" && state !== "started"))
      this.#stopped.add(String(service));
  }

  /** Reports guests that stay down for too long. Call it every simulated second. */
  check(): void {
    const { clusters, time } = this.#sites;
    if (!isFaultless(this.#sites)) this.#faultAt = time.now;
    const stalls = [...clusters.values()].flatMap((cluster) => [
      ...this.#withoutAgent(cluster),
      ...this.#waiting(cluster),
    ]);
    const stalledSince = new Map<string, readonly [number, number]>();
    for (const { kind, cluster, guest, shown, hasFault } of stalls) {
      const [since, earlier] = this.#stalledSince.get(`${kind} ${guest}`) ?? [time.now, time.now];
      const dueSince = hasFault ? time.now : earlier;
      stalledSince.set(`${kind} ${guest}`, [since, dueSince]);
      const hadFault = time.now - dueSince <= LIMITS_MS[kind];
      const details = { ...shown, since: since / 1000, hadFault };
      cluster.judge.check(kind, guest, time.now - since > LIMITS_MS[kind] && details);
    }
    this.#stalledSince = stalledSince;
  }

  written(cluster: World, { type, before, after }: StoreWrite): void {
    const failureOf = FAILURES[type.plural];
    const message = after && failureOf?.(after as never);
    if (message === undefined || (before && failureOf?.(before as never)) === message) return;
    const hadFault = this.#sites.time.now - this.#faultAt <= AFTERMATH_MS;
    if (/time(d )?out/i.test(message))
      cluster.judge.check("progress.timed-out", after?.metadata.name ?? "", { message, hadFault });
  }

  /** Reports what is still unfinished after all faults are repaired and the recovery time has passed. */
  settled(): void {
    for (const { kind, cluster, guest, shown } of this.#remaining())
      if (kind !== "progress.not-running" || cluster.invariants.mustRun) cluster.judge.check(kind, guest, { ...shown });
  }

  /** The mirrored guests that should run at this site and do not, or have no active primary. */
  downAt(cluster: World): string[] {
    return this.#down().filter((guest) => this.#sites.primaryOf(guest) === cluster);
  }

  #down(): string[] {
    return mirroredGuests(this.#sites).filter((guest) => {
      const cluster = this.#sites.primaryOf(guest);
      return !this.#awaitsFirstDisk(guest) && (!cluster.isPrimary(guest) || this.#isDown(cluster, guest));
    });
  }

  #remaining(): Finding[] {
    const sites = this.#sites;
    const unfinished = [...sites.clusters.values()].flatMap((cluster) =>
      [
        ...cluster.activity.unfinished(),
        ...openPromotions(cluster).map(({ metadata, spec }) => ({ name: metadata.name, guest: spec.guestNames?.[0] })),
      ].map(({ guest = "", name }) => ({ kind: "progress.unfinished", cluster, guest, shown: { name } })),
    );
    const down = this.#down().map((guest) => ({
      kind: "progress.not-running",
      cluster: sites.primaryOf(guest),
      guest,
    }));
    const behind = this.#copies.behind().map(({ guest, ...shown }) => ({
      kind: "progress.copy-behind",
      cluster: sites.primaryOf(guest),
      guest,
      shown,
    }));
    return [...unfinished, ...down, ...behind];
  }

  /** Whether the guest had lost its disks before its mirror began. The mirror begins once a user has recovered it. */
  #awaitsFirstDisk(guest: string): boolean {
    const { recorder } = this.#sites;
    const hasBegun = recorder.events.some(
      ({ kind, subject, phase }) => kind === "mirror.phase" && subject === guest && phase,
    );
    return !hasBegun && this.#sites.primaryOf(guest).dataRules.lacksData(guest);
  }

  #isDown({ guests, scenario, invariants, dataRules }: World, guest: string): boolean {
    const isWanted = scenario.services[guest]?.want === "started" && !this.#stopped.has(guest);
    const needsPerson = invariants.stateOf(guest) === "Error" || dataRules.lacksData(guest);
    return isWanted && guests.nodesOf(guest).length === 0 && !needsPerson;
  }

  #withoutAgent(cluster: World): Stall[] {
    const { api, guests, nodes, names } = cluster;
    for (const { agentRuns, bootId } of nodes.values()) if (agentRuns) this.#bootsWithAgent.add(bootId);
    const [host] = [...nodes.values()].filter(({ power, bootId }) => power && !this.#bootsWithAgent.has(bootId));
    if (host === undefined || api.all(CLUSTERS)[0]?.spec.ha.disarm !== undefined) return [];
    const others = names.filter((node) => node !== host.name);
    const isReady = (node: string) => isHealthy(cluster, node) && !cluster.host(node).isInMaintenance(api);
    const hasFault = !hasControllers(cluster) || others.length < 2 || !others.every(isReady);
    return api.all(HA_RESOURCES).flatMap(({ metadata: { name: guest }, spec }): Stall[] => {
      const here = newestOn(cluster, guest, others);
      const hasData = here >= 0 && !cluster.dataRules.lacksData(guest);
      const isDown = spec.state === "Started" && cluster.isPrimary(guest) && guests.nodesOf(guest).length === 0;
      const waits = isDown && hasData && boundNode(cluster, guest) === host.name;
      const shown = { node: host.name };
      return waits ? [{ kind: "progress.host-without-agent", cluster, guest, shown, hasFault }] : [];
    });
  }

  #waiting(cluster: World): Stall[] {
    const sites = this.#sites;
    const { guests, time } = sites;
    const hasFault = this.#faultAt === time.now;
    // A hung guest may delay a promotion, because the old primary needs the whole stop timeout to stop it.
    const isTimingOut = (guest: string, node: string) =>
      guests.hangs(guest, node) && sites.record(sites.peerOf(cluster), guest)?.status?.phase === "Stopping";
    const runsAtPeer = (guest: string) =>
      guests.nodesOf(guest).some((node) => !cluster.nodes.has(node) && !isTimingOut(guest, node));
    const hasArrived = (guest: string) => sites.record(cluster, guest)?.status?.phase === "Promoting";
    return openPromotions(cluster).flatMap(({ spec, status }) => {
      const open = (status?.guests ?? []).filter(({ phase }) => phase !== "Failed").map(({ name }) => name);
      const running = spec.type === "Planned" ? open.filter(runsAtPeer) : [];
      return open
        .filter((guest) => running.length > 0 && !running.includes(guest))
        .filter((guest) => hasArrived(guest) && !this.#stopped.has(guest))
        .map((guest) => ({
          kind: "progress.promotion-downtime" as const,
          cluster,
          guest,
          shown: { running },
          hasFault,
        }));
    });
  }
}

/** Functions that return the error of a failed snapshot or backup restore, keyed by the plural of the object's kind. */
const FAILURES: Readonly<Record<string, (object: never) => string | undefined>> = {
  [GUEST_SNAPSHOTS.plural]: ({ status }: GuestSnapshot) =>
    status?.restore?.state === "Failed" ? status.restore.message : undefined,
  [RESTORES.plural]: (restore: Restore) =>
    restore.status?.phase === "Failed" ? findCondition(restore, "Ready")?.message : undefined,
};
