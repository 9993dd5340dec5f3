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
  GUESTS,
  type GuestSnapshot,
  HA_RESOURCES,
  isErased,
  RESTORES,
  type Restore,
} from "../../crds/index.ts";
import type { StoreWrite } from "../api/memory-api.ts";
import { CLUSTER, isAdopted, NAMESPACE } from "../cluster-objects.ts";
import type { Op } from "../scenario.ts";
import type { World } from "../world.ts";
import type { BoundedLoss } from "./bounded-loss.ts";
import {
  boundNode,
  hasControllers,
  hasOwnDisks,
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
  /** Whether progress depends on an answer from the other site. */
  readonly needsPeer?: boolean;
}

interface Stall extends Finding {
  readonly kind: keyof typeof LIMITS_MS;
  /** Whether a part that the guest's recovery needs has a fault. The deadline counts from the end of that fault. */
  readonly hasFault: boolean;
  readonly isSuspended?: boolean;
}

export class Progress {
  readonly #sites: Sites;
  readonly #copies: BoundedLoss;
  /** Guests that were stopped on purpose. After a promotion they may be either running or stopped. */
  readonly #stopped = new Set<string>();
  /** The IDs of the host boots during which an agent has run. */
  readonly #bootsWithAgent = new Set<string>();
  /**
   * The UIDs of HAResources whose node has run an agent, and so could arm its watchdog, since their site became the
   * primary.
   */
  readonly #guardable = new Set<string | undefined>();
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
    for (const { kind, cluster, guest, shown, hasFault, isSuspended } of stalls) {
      const [since, earlier] = this.#stalledSince.get(`${kind} ${guest}`) ?? [time.now, time.now];
      const dueSince = hasFault || isSuspended ? time.now : earlier;
      stalledSince.set(`${kind} ${guest}`, [since, dueSince]);
      const hadFault = !isSuspended && time.now - dueSince <= LIMITS_MS[kind];
      const details = { ...shown, since: since / 1000, hadFault, isSuspended };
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
    for (const { kind, cluster, guest, shown, needsPeer } of this.#remaining()) {
      const lacksPeer = needsPeer && !isAdopted(this.#sites.peerOf(cluster).api);
      const awaitsChoice = needsPeer && this.#awaitsChoice(cluster, guest);
      cluster.judge.check(kind, guest, {
        ...shown,
        ...(lacksPeer && { lacksPeer }),
        ...(awaitsChoice && { awaitsChoice }),
        ...(!needsPeer && kind === "progress.not-running" && { state: cluster.invariants.stateOf(guest) }),
        ...(!needsPeer && hasFailedManualStart(cluster, guest) && { hasFailedStart: true }),
      });
    }
  }

  /** Whether the GuestMirror asks for a confirmation, because the peer has lost both a promotion and its disks. */
  #awaitsChoice(cluster: World, guest: string): boolean {
    const [record, peer] = [this.#sites.record(cluster, guest), this.#sites.peerOf(cluster)];
    const wasEmptied = peer.judge.ops.some(({ op, empty }) => op === "pool.mend" && empty === true);
    const areLost = wasEmptied && !hasOwnDisks(peer, guest);
    const isAsked = findCondition(record, "Ready")?.reason === "WaitsForPeer";
    return isAsked && isErased(record?.status?.peer) && areLost;
  }

  #remaining(): Finding[] {
    const sites = this.#sites;
    const unfinished = [...sites.clusters.values()].flatMap((cluster) =>
      [
        ...cluster.activity.unfinished().map((each) => ({ ...each, needsPeer: false })),
        ...openPromotions(cluster).map(({ metadata, spec }) => ({
          name: metadata.name,
          guest: spec.guestNames?.[0],
          needsPeer: spec.type === "Planned",
        })),
      ].map(({ guest = "", name, needsPeer }) => ({
        kind: "progress.unfinished",
        cluster,
        guest,
        needsPeer,
        shown: { name },
      })),
    );
    const down = mirroredGuests(sites)
      .filter((guest) => !this.#awaitsFirstDisk(guest))
      .map((guest) => ({ kind: "progress.not-running", cluster: sites.primaryOf(guest), guest }))
      .map((finding) => ({ ...finding, needsPeer: !finding.cluster.isPrimary(finding.guest) }))
      .filter(({ cluster, guest, needsPeer }) => needsPeer || this.#isDown(cluster, guest))
      // After a restore of etcd from before the mirror, only the guest's home site has its definition.
      .map((finding) =>
        this.#isUnknownAt(finding.cluster, finding.guest) ? { ...finding, needsPeer: true } : finding,
      );
    const behind = this.#copies.behind().map(({ guest, needsPeer, ...shown }) => ({
      needsPeer,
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

  #isUnknownAt(cluster: World, guest: string): boolean {
    const isHome = cluster.nodes.has(cluster.scenario.services[guest]?.node ?? "");
    return (
      !isHome &&
      this.#sites.record(cluster, guest) === undefined &&
      !cluster.api.peek(GUESTS, { namespace: NAMESPACE, name: guest })
    );
  }

  #isDown({ guests, scenario, invariants, dataRules }: World, guest: string): boolean {
    const isWanted = scenario.services[guest]?.want === "started" && !this.#stopped.has(guest);
    const needsPerson = invariants.stateOf(guest) === "Error" || dataRules.lacksData(guest);
    return isWanted && guests.nodesOf(guest).length === 0 && !needsPerson;
  }

  #withoutAgent(cluster: World): Stall[] {
    const { api, guests, nodes, names } = cluster;
    for (const { agentRuns, bootId } of nodes.values()) if (agentRuns) this.#bootsWithAgent.add(bootId);
    const resources = api.all(HA_RESOURCES);
    for (const { metadata, status } of resources)
      if (!cluster.isPrimary(metadata.name)) this.#guardable.delete(metadata.uid);
      else if (nodes.get(status?.nodeName ?? "")?.agentRuns) this.#guardable.add(metadata.uid);
    const [host] = [...nodes.values()].filter(({ power, bootId }) => power && !this.#bootsWithAgent.has(bootId));
    if (host === undefined) return [];
    const others = names.filter((node) => node !== host.name);
    const isArmed = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER })?.spec.ha.disarm === undefined;
    const isReady = (node: string) => isHealthy(cluster, node) && !cluster.host(node).isInMaintenance(api);
    const hasFault = !hasControllers(cluster) || others.length < 2 || !others.every(isReady);
    return resources.flatMap(({ metadata: { name: guest, uid }, spec }): Stall[] => {
      const here = newestOn(cluster, guest, others);
      const hasData = spec.maxDataAgeSeconds === undefined && here >= 0 && !cluster.isFarBehindPeer(guest, here);
      const isDown = spec.state === "Started" && cluster.isPrimary(guest) && guests.nodesOf(guest).length === 0;
      const waits = isDown && hasData && boundNode(cluster, guest) === host.name;
      const shown = { node: host.name, hadAgent: this.#guardable.has(uid) };
      return waits
        ? [{ kind: "progress.host-without-agent", cluster, guest, shown, hasFault, isSuspended: !isArmed }]
        : [];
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

/** Whether the scenario made the last requested start of a `Manual` guest fail. That run strategy has no retries. */
function hasFailedManualStart({ scenario, guests, recorder }: World, guest: string): boolean {
  const { run_strategy: strategy, failure_model: model } = scenario.services[guest] ?? {};
  if (strategy !== "Manual" || !model?.start_failures || !guests.failing.has(guest)) return false;
  const isRequest = (op?: Op) => op?.op === "service.want" && op.service === guest;
  const last = recorder.events.findLast(
    ({ kind, subject, cmd }) => (kind === "start.fail" && subject === guest) || isRequest(cmd as Op | undefined),
  );
  return last?.kind === "start.fail";
}

/** Functions that return the error of a failed snapshot or backup restore, keyed by the plural of the object's kind. */
const FAILURES: Readonly<Record<string, (object: never) => string | undefined>> = {
  [GUEST_SNAPSHOTS.plural]: ({ status }: GuestSnapshot) =>
    status?.restore?.state === "Failed" ? status.restore.message : undefined,
  [RESTORES.plural]: (restore: Restore) =>
    restore.status?.phase === "Failed" ? findCondition(restore, "Ready")?.message : undefined,
};
