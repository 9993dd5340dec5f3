/**
 * Test equipment for controllers: a real API server with the CRDs, and fake agents that write statuses and Leases.
 * Their corosync is simulated by counting votes. Only tests import this folder.
 */
import assert from "node:assert/strict";
import { pino } from "pino";
import {
  CLUSTER_NODES,
  CLUSTER_UID,
  CLUSTERS,
  type ClusterNode,
  COROSYNC_CONFIG,
  type FoundOnHost,
  GUESTS,
  type KubeObject,
  MEMBERSHIP_ANNOTATION,
  MODE_ANNOTATION,
  type NodeMembership,
  nodeLeaseName,
  type ResourceType,
  type SoughtOnHost,
} from "../../../crds/index.ts";
import { type Clock, systemClock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import { CONFIG_MAPS, createLease, type KubeApi, LEASES, renewLease } from "../../../lib/kube/index.ts";
import type { ControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";
import { type ControllerParts, type RunningController, runController } from "../../runtime/index.ts";
import { type MembershipOptions, membershipController } from "../controller.ts";
import type { Published } from "../index.ts";
import { readPublished } from "../publication.ts";
import { renderCorosync } from "../render.ts";
import { FakeKey } from "./fake-key.ts";

/** Starts only the membership controller, with logging turned off. */
export function startMembership(
  options: Omit<MembershipOptions, "clock"> & Partial<ControllerParts> & { readonly client: KubeApi },
): Promise<RunningController> {
  const parts = { clock: systemClock, log: pino({ level: "silent" }), ...options };
  return runController(membershipController(parts), parts);
}

export { startApi } from "../../../crds/testing/index.ts";

/** Applies objects as a user does. */
export async function applyAll(controlPlane: ControlPlane, namespace: string, objects: object[]): Promise<void> {
  const items = objects.map((object) => {
    const { metadata, ...rest } = object as { metadata: object };
    return { apiVersion: "quorate.dev/v1alpha1", ...rest, metadata: { ...metadata, namespace } };
  });
  await controlPlane.kubectl(["apply", "-f", "-"], {
    input: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  });
}

/** Polls `ask` until `check` passes. @throws the last failure of `check` after `limitMs` */
export async function eventually<T>(
  what: string,
  ask: () => Promise<T>,
  check: (answer: T) => void,
  limitMs = 60_000,
): Promise<T> {
  const endMs = systemClock.elapsedMs() + limitMs;
  for (;;) {
    const answer = await ask();
    try {
      check(answer);
      return answer;
    } catch (error) {
      if (systemClock.elapsedMs() > endMs)
        throw new Error(`${what}: not within ${limitMs} ms: ${error instanceof Error ? error.message : error}`, {
          cause: error,
        });
    }
    await systemClock.sleep(50);
  }
}

/** `status reason` of a condition, or undefined. */
export function condition(
  object: { status?: { conditions?: { type: string; status: string; reason: string }[] } } | undefined,
  type: string,
): string | undefined {
  const found = object?.status?.conditions?.find((one) => one.type === type);
  return found && `${found.status} ${found.reason}`;
}

export async function must<T extends KubeObject>(
  client: KubeApi,
  type: ResourceType<T>,
  namespace: string,
  name: string,
): Promise<T> {
  const object = await client.get(type, { namespace, name });
  assert.ok(object, `${type.kind} ${namespace}/${name} does not exist`);
  return object;
}

/** The simulated corosync membership, shared by the fake agents of one cluster. */
export class FakeRing {
  readonly running = new Map<string, Published>();
  #members = "";
  #sequence = 0;

  /** Every change of the membership makes a new ring. */
  get ringId(): string {
    const members = JSON.stringify([...this.running.keys()].sort());
    if (members !== this.#members) {
      this.#members = members;
      this.#sequence += 4;
    }
    return `1.${this.#sequence.toString(16)}`;
  }

  report(node: string): NodeMembership | undefined {
    const own = this.running.get(node);
    const self = own?.config.nodes.find(({ name }) => name === node);
    if (own === undefined || self === undefined) return undefined;
    const members = own.config.nodes.filter(({ name }) =>
      this.running.get(name)?.config.nodes.some((one) => one.name === node),
    );
    const votes = members.reduce((sum, one) => sum + one.votes, 0);
    const expected = own.config.expectedVotes ?? own.config.nodes.reduce((sum, one) => sum + one.votes, 0);
    return {
      ringId: this.ringId,
      quorate: votes > expected / 2,
      members: members.map(({ nodeId }) => nodeId).sort((a, b) => a - b),
      nodeId: self.nodeId,
    };
  }
}

export interface FakeAgentOptions {
  readonly client: KubeApi;
  readonly ring: FakeRing;
  readonly namespace: string;
  readonly node: string;
  /** The host's IP addresses, with prefix length. */
  readonly addresses: string[];
  readonly clock?: Clock;
}

const BEAT_MS = 250;

/** Loads what is published, reports, and renews its Lease, as an agent does. */
export class FakeAgent {
  readonly #options: FakeAgentOptions;
  readonly #clock: Clock;
  #stop = new AbortController();
  #done: Promise<void> = Promise.resolve();
  /** The configuration versions that this agent has loaded, in order. */
  readonly loaded: number[] = [];
  /** Links whose traffic does not get through. */
  readonly brokenLinks = new Set<number>();
  /** Ids of the nodes that this host cannot reach on any link. */
  readonly deafTo = new Set<number>();
  /** Simulates an agent that keeps reporting, but loads no configuration. */
  stubborn = false;
  readonly key: FakeKey;
  /** The value to report as `status.found`. Its corosyncConf defaults to the running configuration. */
  onHost: FoundOnHost = {};

  constructor(options: FakeAgentOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.key = new FakeKey(options.client, options.namespace);
    this.start();
  }

  start(): void {
    this.#stop = new AbortController();
    this.#done = this.#run(this.#stop.signal);
  }

  /** Stops the agent, and leaves its corosync running. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#done;
  }

  /** The host loses power. */
  async die(): Promise<void> {
    await this.stop();
    // Remove the node only after the stop: a heartbeat in progress may have started its corosync.
    this.#options.ring.running.delete(this.#options.node);
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // The ClusterNode may be deleted, and Lease writes may conflict. The next heartbeat retries.
      await this.#beat().catch((error) => {
        // A terminating namespace rejects new objects.
        const { class: kind, message } = classify(error);
        if (kind !== "transient" && !message.includes("being terminated")) throw error;
      });
      await this.#clock.sleep(BEAT_MS, signal).catch(() => {});
    }
  }

  async #beat(): Promise<void> {
    const { client, ring, namespace, node } = this.#options;
    const object = await client.get(CLUSTER_NODES, { namespace, name: node });
    // A ClusterNode that was deleted with its cluster leaves the host unchanged.
    if (object === undefined) return;
    const config = await client.get(CONFIG_MAPS, { namespace, name: COROSYNC_CONFIG });
    const published = readPublished(config);
    const isAdmitted = published?.admitted.includes(node) ?? false;
    if (published !== undefined && isAdmitted) await this.key.follow(config);
    if (published !== undefined && !isAdmitted) ring.running.delete(node);
    else if (published && isAdmitted && ring.running.get(node)?.version !== published.version && !this.stubborn) {
      ring.running.set(node, published);
      this.loaded.push(published.version);
    }
    await this.#writeStatus(object);
    await this.#renew();
  }

  async #writeStatus(object: ClusterNode): Promise<void> {
    const { client, ring, namespace, node, addresses } = this.#options;
    const own = ring.running.get(node);
    const report = ring.report(node);
    const [found, sought, key] = await Promise.all([this.#scanHost(own), this.#findGuests(), this.key.report()]);
    const peers = (report?.members.length ?? 1) - 1;
    const links = own?.config.nodes.find(({ name }) => name === node)?.addresses ?? [];
    await client.applyStatus(
      CLUSTER_NODES,
      {
        metadata: { name: node, namespace, uid: object.metadata.uid ?? "" },
        status: {
          ...(found === undefined ? {} : { found }),
          ...(sought === undefined ? {} : { sought }),
          addresses: addresses.map((address, n) => ({ interface: `eth${n}`, address })),
          corosync: {
            running: own !== undefined,
            ...key,
            ...(own === undefined ? {} : { configVersion: own.version }),
            ...(report === undefined
              ? {}
              : { quorate: report.quorate, ringId: report.ringId, members: [...report.members] }),
          },
          linkStatus: links.map(({ link, address }) => ({
            number: link,
            address,
            peersUp: this.brokenLinks.has(link) ? 0 : peers,
            peersTotal: peers,
            unreachedNodeIds: [...this.deafTo],
          })),
          linksUp: `${links.length - this.brokenLinks.size}/${links.length}`,
          lrm: { mode: "Idle" },
          watchdog: { armed: false, summary: "not armed" },
        },
      },
      { fieldManager: `quorate-agent-${node}`, force: true },
    );
  }

  /** Builds `status.found`, which is reported only while the current Cluster has no published configuration. */
  async #scanHost(own: Published | undefined): Promise<FoundOnHost | undefined> {
    const { client, namespace } = this.#options;
    const [cluster] = (await client.list(CLUSTERS, { namespace })).items;
    const config = await client.get(CONFIG_MAPS, { namespace, name: COROSYNC_CONFIG });
    const uid = config?.data?.[CLUSTER_UID];
    if (config !== undefined && (uid === undefined || uid === cluster?.metadata.uid)) return undefined;
    return {
      ...(own === undefined ? {} : { corosyncConf: renderCorosync(own.config, own.version) }),
      ...this.onHost,
    };
  }

  /** Builds `status.sought`: the guests and disks on this host, reported only while some Guest is unbound. */
  async #findGuests(): Promise<SoughtOnHost | undefined> {
    const { client, namespace } = this.#options;
    const { items } = await client.list(GUESTS, { namespace });
    const guestUids = items.flatMap(({ metadata, status }) => (status?.nodeName ? [] : [metadata.uid ?? ""]));
    const { guests = [], disks = [] } = this.onHost;
    return guestUids.length === 0 ? undefined : { guestUids, guests, disks };
  }

  async #renew(): Promise<void> {
    const { client, ring, namespace, node } = this.#options;
    const report = ring.report(node);
    const annotations = { [MEMBERSHIP_ANNOTATION]: JSON.stringify(report ?? null), [MODE_ANNOTATION]: "Idle" };
    const key = { namespace, name: nodeLeaseName(node) };
    const lease = await client.get(LEASES, key);
    if (lease === undefined)
      await createLease(client, key, { holder: `${node}/boot-1`, durationSeconds: 10, annotations });
    else await renewLease(client, lease, { annotations });
  }
}
