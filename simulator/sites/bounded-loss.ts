/**
 * Checks that no operation, such as a backup, makes a running guest's copy lag by more than the period of
 * its ReplicationJob or Mirror, plus `GRACE_MS`. The lag is read from the simulated disks.
 *
 * A fault or slow link between guest and copy excuses a lag until the copy advances, because retries back off.
 */
import { CLUSTERS, HA_RESOURCES, MIGRATIONS, MIRRORS, REPLICATION_JOBS } from "../../crds/index.ts";
import { isAdopted, NAMESPACE } from "../cluster-objects.ts";
import type { Writer } from "../disks/disks.ts";
import { missingSpan } from "../disks/records.ts";
import type { World } from "../world.ts";
import { homeOf } from "./objects.ts";
import { boundNode, hasControllers, isHealthy, type Sites } from "./sites.ts";

/** The replication lag allowed beyond a job's interval. It covers one transfer, and the pause for a guest's move. */
const GRACE_MS = 30_000;

/** A guest's replication by one ReplicationJob or Mirror, whose lag is checked. */
interface Path {
  readonly name: string;
  readonly kind: "job" | "mirror" | "promoted";
  readonly intervalSeconds: number;
  /** The nodes that may hold the guest's copy. The lag is that of the newest copy among them. */
  readonly nodes: readonly string[];
  /** The nodes to which the guest's host sends snapshots directly. A slow link to one suspends the lag check. */
  readonly receivers: readonly string[];
}

interface PathState {
  /** When a fault last affected replication to this copy, in virtual milliseconds. */
  faultAt: number;
  idleAt: number;
  /** When other transfers over a slow link last blocked replication, in virtual milliseconds. */
  blockedAt?: number;
  copyAt: number;
  /** Whether the copy has advanced since the last fault. */
  hasAdvanced: boolean;
}

/** The seconds between runs. Undefined for a schedule that is not due within a scenario. */
function periodOf(spec: { readonly intervalSeconds?: number; readonly schedule?: string }): number | undefined {
  return spec.intervalSeconds ?? (spec.schedule === "*/1" ? 60 : undefined);
}

export class BoundedLoss {
  readonly #sites: Sites;
  #states = new Map<string, PathState>();

  constructor(sites: Sites) {
    this.#sites = sites;
  }

  /** Checks the lag of every copy. Call it after each scenario operation, and every simulated second. */
  check(): void {
    const { disks, guests, time } = this.#sites;
    const states = new Map<string, PathState>();
    for (const guest of disks.writers.values()) {
      const cluster = this.#sites.primaryOf(guest.name);
      const source = boundNode(cluster, guest.name);
      for (const path of source === undefined ? [] : this.#paths(cluster, guest.name, source)) {
        const state = this.#states.get(path.name) ?? { faultAt: 0, idleAt: time.now, copyAt: 0, hasAdvanced: false };
        states.set(path.name, state);
        const copyAt = Math.max(...this.#copies(guest, path).map((content) => content?.at ?? 0));
        if (!this.#works(cluster, source ?? "", path)) Object.assign(state, { faultAt: time.now, hasAdvanced: false });
        else state.hasAdvanced ||= copyAt > state.faultAt;
        // A copy can get older: after a live migration, the old node's disks revert to their last snapshot.
        const isRolledBack = copyAt < state.copyAt;
        state.copyAt = copyAt;
        if (isRolledBack || !guests.runsOn(guest.name, source ?? "") || guests.hangs(guest.name, source ?? ""))
          state.idleAt = time.now;
        if (this.#hasSlowFinalSync(cluster, guest) || this.#hasNoSlot(cluster, source ?? ""))
          state.blockedAt = time.now;
        const hadFault =
          !state.hasAdvanced || time.now - Math.max(state.faultAt, state.blockedAt ?? 0) <= limitMs(path);
        const delayMs = Math.min(this.#lagMs(guest, path), time.now - state.idleAt);
        const late = delayMs > limitMs(path) && { nodes: path.nodes, delayMs };
        cluster.judge.check(`loss.${path.kind}-delayed`, guest.name, late && { ...late, hadFault });
      }
    }
    this.#states = states;
  }

  /** The copies of running guests that currently exceed their lag limit, regardless of faults. */
  behind(): { guest: string; copy: string }[] {
    const { disks, guests } = this.#sites;
    return [...disks.writers.values()].flatMap((guest) => {
      const [source] = guests.nodesOf(guest.name);
      const paths = source === undefined ? [] : this.#paths(this.#sites.clusterOf(source), guest.name, source);
      return paths
        .filter((path) => this.#lagMs(guest, path) > limitMs(path))
        .map(({ name }) => ({ guest: guest.name, copy: name }));
    });
  }

  #paths(cluster: World, guest: string, source: string): Path[] {
    const sites = this.#sites;
    const paths = cluster.api.all(REPLICATION_JOBS).flatMap(({ metadata, spec, status }): Path[] => {
      const [{ guestName, suspend }, intervalSeconds] = [spec, periodOf(spec)];
      const nodes = [status?.targetNodeName ?? spec.targetNodeName];
      const isActive = guestName === guest && !suspend && metadata.deletionTimestamp === undefined;
      if (!isActive || intervalSeconds === undefined) return [];
      return [{ name: `job ${metadata.name} ${metadata.uid}`, kind: "job", intervalSeconds, nodes, receivers: nodes }];
    });
    const { mirror, jobs = {} } = sites.scenario.services[guest] ?? {};
    if (mirror === undefined) return paths;
    const [home, peer] = [homeOf(sites, guest), sites.peerOf(cluster)];
    const { metadata, spec } = home.api.peek(MIRRORS, { namespace: NAMESPACE, name: guest }) ?? {};
    const { phase, epoch } = sites.record(cluster, guest)?.status ?? {};
    const receivers = sites.record(peer, guest)?.status?.nodeNames?.slice(0, 1) ?? [];
    if (phase !== "Active") return paths;
    const period = spec && periodOf(spec);
    if (period !== undefined) {
      const name = `mirror ${metadata?.uid} ${epoch}`;
      paths.push({ name, kind: "mirror", intervalSeconds: period, nodes: peer.names, receivers });
    }
    // A promoted site with several copies must replicate between its own hosts too. Expect it to do so at least as
    // often as the guest's least frequent ReplicationJob at the original site.
    const intervalSeconds = Math.max(...Object.values(jobs).map(({ interval = Infinity }) => interval));
    if (cluster !== home && Number.isFinite(intervalSeconds) && sites.scenario.cluster.standbyCopies > 1) {
      const nodes = cluster.names.filter((node) => node !== source);
      paths.push({ name: `promoted ${guest} ${epoch}`, kind: "promoted", intervalSeconds, nodes, receivers: nodes });
    }
    return paths;
  }

  #copies({ volumes }: Writer, { nodes }: Path) {
    return nodes.map((node) => this.#sites.disks.at(node).startable(volumes)?.content);
  }

  #lagMs(guest: Writer, path: Path): number {
    return Math.min(...this.#copies(guest, path).map((content) => missingSpan(content, guest.newest)));
  }

  #works(cluster: World, source: string, { kind, nodes, receivers }: Path): boolean {
    const sites = this.#sites;
    const isReady = (node: string) => {
      const site = sites.clusterOf(node);
      return hasControllers(site) && isAdopted(site.api) && isHealthy(site, node);
    };
    const isFast = receivers.every((node) => !sites.disks.transfers.slow.has(node));
    return (
      isFast && (kind !== "mirror" || sites.link.isUp) && cluster.nodes.has(source) && [source, ...nodes].every(isReady)
    );
  }

  /** Whether slow streams and moves occupy all of `maxParallelRuns`, including the slot for incremental runs. */
  #hasNoSlot({ api }: World, source: string): boolean {
    const { disks, time } = this.#sites;
    const slow = disks.transfers.heldUp(source, time.now - 2_000);
    if (slow.length === 0) return false;
    const moves = api
      .all(MIGRATIONS)
      .filter(({ status }) => status?.sourceNodeName === source && status.state === "Running");
    // A move that waits for a job's run has a slot, but no stream of its own.
    const sending = moves.filter(({ status }) => status?.progress !== undefined);
    const streams = slow.filter(
      ({ vmid, target }) =>
        !sending.some(
          ({ spec }) => spec.targetNodeName === target && spec.guestName === disks.writerOf(vmid, source)?.name,
        ),
    );
    if (!streams.some(({ isIncremental }) => isIncremental)) return false;
    return streams.length + moves.length >= (api.all(CLUSTERS)[0]?.spec.replication.maxParallelRuns ?? Infinity);
  }

  /** Whether the guest is moving over a slow link. Sending its last writes then blocks replication indefinitely. */
  #hasSlowFinalSync({ api }: World, { name }: Writer): boolean {
    const { slow, slowWhenFull } = this.#sites.disks.transfers;
    const isSlow = (node = "") => slow.has(node) && !slowWhenFull.has(node);
    const resource = api.peek(HA_RESOURCES, { namespace: NAMESPACE, name });
    const moves = api.all(MIGRATIONS).filter(({ spec, status }) => spec.guestName === name && !status?.completionTime);
    return isSlow(resource?.status?.targetNodeName) || moves.some(({ spec }) => isSlow(spec.targetNodeName));
  }
}

function limitMs({ intervalSeconds }: Path): number {
  return intervalSeconds * 1000 + GRACE_MS;
}
