/** The documented time limits within which a host without quorum may keep renewing its Lease, and so delay its fence. */
import { CLUSTERS, COROSYNC_CONFIG } from "../crds/index.ts";
import { describeConf, readConf } from "../lib/corosync/conf/index.ts";
import { CONFIG_MAPS } from "../lib/kube/index.ts";
import type { MemoryApi } from "./api/memory-api.ts";
import { CLUSTER, NAMESPACE } from "./cluster-objects.ts";
import type { Corosync } from "./corosync.ts";
import type { Disks } from "./disks/disks.ts";
import type { Guests } from "./guests.ts";
import type { SimulatedNode } from "./host/node.ts";
import type { Recorder } from "./recorder.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** The time allowed from the new membership until an isolated host that reaches no target has released its Lease. */
export const GIVE_UP_MS = 8_000;
/** The longest time for which an isolated host keeps its Lease to replicate its stopped guests' last writes. */
const LAST_DIFFERENCE_MS = 60_000;
/** The time allowed from an isolated host's last replication run until the CRM has taken its Lease. */
const RELEASE_MS = 5_000;
/** How long a host without quorum tries to stop its guests before it lets its watchdog expire. */
const UNSTOPPABLE_MS = 120_000;
/** How much longer an isolated host keeps its guests while a temporary link may reconnect it. */
const RECONNECT_MS = 20_000;
/** How long a shutdown waits for quorum, so that its guests can still be moved or frozen, before it stops them. */
const SHUTDOWN_WAIT_MS = 20_000;

interface Parts {
  readonly time: VirtualTime;
  readonly api: MemoryApi;
  readonly disks: Disks;
  readonly guests: Guests;
  readonly corosync: Corosync;
  readonly recorder: Recorder;
  readonly nodes: ReadonlyMap<string, SimulatedNode>;
}

export class IsolationLimits {
  readonly #world: Parts;
  /** By host: the last sample at which it had quorum. */
  readonly #quorateAt = new Map<string, number>();
  #temporaryLinkAt = Number.NEGATIVE_INFINITY;

  constructor(world: Parts) {
    this.#world = world;
  }

  /** Call it at each sample while a fence is due. */
  sample(): void {
    const { api, corosync, nodes, time } = this.#world;
    for (const name of nodes.keys()) if (corosync.membership(name).quorate) this.#quorateAt.set(name, time.now);
    const { spec } = api.all(CLUSTERS)[0] ?? {};
    const conf = api.peek(CONFIG_MAPS, { namespace: NAMESPACE, name: COROSYNC_CONFIG })?.data?.["corosync.conf"];
    if (spec?.ha.isolation !== "GiveUp" || conf === undefined) return;
    const declared = spec.links.map(({ number }, index) => number ?? index);
    const { links } = describeConf(readConf(conf));
    if (links.some(({ number }) => !declared.includes(number))) this.#temporaryLinkAt = time.now;
  }

  /** Whether a host that renews its Lease may still do so, although its fence is `lateMs` overdue. */
  allows({ name, goesDown }: SimulatedNode, lateMs: number): boolean {
    if (goesDown) return this.#awaitsQuorum(name);
    return this.#sendsLast(name, lateMs) || this.#awaitsReset(name, lateMs) || this.#mayReconnect(lateMs);
  }

  /** Whether the host's shutdown would move or freeze its guests, and is within the time allowed to wait for that. */
  #awaitsQuorum(node: string): boolean {
    const { recorder, time } = this.#world;
    const begun = recorder.events.findLast(({ kind, at }) => kind === "shutdown.plan" && at === node);
    if (begun === undefined || begun.plan === "stop") return false;
    return time.now < Math.max(begun.t * 1000, this.#quorateAt.get(node) ?? 0) + SHUTDOWN_WAIT_MS + RELEASE_MS;
  }

  #sendsLast(node: string, lateMs: number): boolean {
    const { disks, time } = this.#world;
    return disks.transfers.heldUp(node, time.now - RELEASE_MS).length > 0 && lateMs < LAST_DIFFERENCE_MS;
  }

  /** Whether the host cannot stop a guest, and is within the time allowed for its watchdog to reset it. */
  #awaitsReset(node: string, lateMs: number): boolean {
    const { api, disks, guests } = this.#world;
    const { config } = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER })?.status ?? {};
    const isStuck = [...guests.runningOn(node)].some(
      (guest) => guests.hasFailedToStop(guest, node) || disks.isStuck(guest, node),
    );
    return isStuck && lateMs < UNSTOPPABLE_MS + (config?.watchdogTimeoutSeconds ?? 0) * 1000;
  }

  /** Whether a temporary link is published, and the host is within the time allowed to rejoin over it. */
  #mayReconnect(lateMs: number): boolean {
    return lateMs < RECONNECT_MS && this.#world.time.now < this.#temporaryLinkAt + GIVE_UP_MS;
  }
}
