/**
 * Test harness: runs one cluster's CRM in virtual time against a real or in-memory API server. Fake agents write Leases
 * and command results.
 */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { controllersClient } from "../../../charts/quorate/testing.ts";
import {
  ADOPTED,
  CLUSTER_NODES,
  CLUSTERS,
  type Condition,
  DISK_INVENTORIES,
  GUESTS,
  HA_GROUPS,
  HA_RESOURCES,
  HA_RULES,
  MEMBERSHIP_ANNOTATION,
  MIGRATIONS,
  MODE_ANNOTATION,
  nodeLeaseName,
  REPLICATION_JOBS,
} from "../../../crds/index.ts";
import { withDefaults } from "../../../crds/testing/validate.ts";
import { systemClock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import {
  createLease,
  EVENTS,
  EventRecorder,
  type KubeApi,
  KubeClient,
  type KubeObject,
  LEASES,
  leaseHolder,
  type ResourceType,
  renewLease,
  rfc3339,
  takeLease,
} from "../../../lib/kube/index.ts";
import type { ControlPlane } from "../../../lib/kube/testing/control-plane/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { processLog } from "../../../lib/log.ts";
import { MemoryApi } from "../../../simulator/api/memory-api.ts";
import { startApi } from "../../membership/testing/index.ts";
import type { ClusterObjects } from "../index.ts";
import { ClusterCrm } from "../index.ts";

/** The API server that a `CrmWorld` uses. */
export interface WorldServer {
  /** A client with administrator permissions. */
  readonly client: KubeApi;
  /** A client with the controllers' permissions. */
  readonly controllers: KubeApi;
  makeNamespace(name: string): Promise<void>;
  /** Applies objects like `kubectl apply`. */
  apply(objects: readonly KubeObject[]): Promise<void>;
}

export interface WorldOptions {
  readonly server: WorldServer;
  /** A namespace of its own, made by `start`. */
  readonly namespace: string;
  /** The node names, in the order of their IDs, which start at 1. */
  readonly nodes: readonly string[];
  readonly cluster?: object;
  /** Wraps the CRM's client to inject failures or hangs. */
  readonly wrap?: (client: KubeApi) => KubeApi;
}

interface Report {
  readonly members: readonly string[];
  readonly quorate: boolean;
  readonly qdeviceVotes?: number;
}

const BEHIND: ReadonlySet<string> = new Set(["Conflict", "ProofOutdated"]);

/** The real API server, with the leader's rights as the chart gives them. */
async function realServer(controlPlane: ControlPlane): Promise<WorldServer> {
  return {
    client: KubeClient.fromKubeconfig(controlPlane.kubeconfig),
    controllers: await controllersClient(controlPlane),
    makeNamespace: async (name) => void (await controlPlane.kubectl(["create", "namespace", name])),
    apply: async (items) => {
      const input = JSON.stringify({ apiVersion: "v1", kind: "List", items });
      await controlPlane.kubectl(["apply", "-f", "-"], { input });
    },
  };
}

export function memoryServer(clock = new ManualClock()): WorldServer {
  const client = new MemoryApi(clock).client();
  return {
    client,
    controllers: client,
    makeNamespace: async () => undefined,
    apply: async (objects) => {
      for (const object of objects) {
        const type = TYPES.find(({ kind }) => kind === object.kind);
        if (type === undefined) throw new Error(`no kind ${object.kind}`);
        const applied = withDefaults(object.kind, object) as KubeObject;
        await client.apply(type, applied, { fieldManager: "user", force: true });
      }
    },
  };
}

const TYPES: readonly ResourceType[] = [
  DISK_INVENTORIES,
  CLUSTERS,
  CLUSTER_NODES,
  GUESTS,
  HA_RESOURCES,
  HA_GROUPS,
  HA_RULES,
  MIGRATIONS,
  REPLICATION_JOBS,
];

/** Runs test clusters in separate namespaces of a real API server. `stop` asserts that no round failed. */
export class CrmWorlds {
  readonly controlPlane: ControlPlane;
  readonly #server: WorldServer;
  readonly #worlds: CrmWorld[] = [];

  private constructor(controlPlane: ControlPlane, server: WorldServer) {
    this.controlPlane = controlPlane;
    this.#server = server;
  }

  static async start(): Promise<CrmWorlds> {
    const controlPlane = await startApi();
    return new CrmWorlds(controlPlane, await realServer(controlPlane));
  }

  /** Starts a test cluster with all nodes as members, and no guests. */
  async world(options: Omit<WorldOptions, "server">): Promise<CrmWorld> {
    const made = new CrmWorld({ ...options, server: this.#server });
    this.#worlds.push(made);
    await made.start();
    return made;
  }

  async stop(): Promise<void> {
    for (const each of this.#worlds) await each.stop();
    await this.controlPlane.stop();
    assert.deepEqual(
      this.#worlds.flatMap(({ failures }) => failures),
      [],
      "no round failed",
    );
  }
}

export class CrmWorld {
  readonly clock = new ManualClock();
  /** A client with administrator permissions. */
  readonly client: KubeApi;
  readonly namespace: string;
  readonly options: WorldOptions;
  /** Node -> its membership report. A node without an entry does not renew its Lease. */
  readonly reports = new Map<string, Report>();
  /** Node -> extra annotations for its Lease. */
  readonly annotations = new Map<string, Readonly<Record<string, string>>>();
  /** Set to false to simulate a loss of leadership. */
  mayAct = true;
  /** Whether live agents answer each command with Ok immediately. */
  obeys = true;
  /** Simulates a stale Guest cache, until the CRM relists. */
  staleGuests: ClusterObjects["guests"] | undefined;
  /** Simulates a stale cache entry for this Lease. */
  staleLease: ClusterObjects["leases"][number] | undefined;
  /** The errors of failed rounds, except those caused by stale caches. */
  readonly failures: string[] = [];
  crm: ClusterCrm;
  incarnation = 1;
  readonly #events: EventRecorder;
  #objects: ClusterObjects | undefined;
  #ring = 0;

  constructor(options: WorldOptions) {
    this.options = options;
    this.namespace = options.namespace;
    this.client = options.server.client;
    this.#events = new EventRecorder({
      client: options.server.controllers,
      controller: "quorate.dev/ha",
      instance: "test",
      log: processLog("test"),
      // A world that nobody stops must not keep its process alive.
      clock: { ...systemClock, sleep: (ms, signal) => delay(ms, undefined, { ref: false, ...(signal && { signal }) }) },
    });
    this.crm = this.newLeader();
  }

  async start(): Promise<void> {
    const { server, namespace, nodes, cluster } = this.options;
    await server.makeNamespace(namespace);
    await this.apply([
      {
        kind: "Cluster",
        metadata: { name: "lab" },
        spec: {
          links: [{ network: "10.6.0.0/24" }],
          storages: [{ name: "tank", type: "ZFS", dataset: "tank/g" }],
          ...cluster,
        },
      },
      ...nodes.map((name) => ({ kind: "ClusterNode", metadata: { name }, spec: {} })),
    ]);
    await this.publish();
    for (const [index, name] of nodes.entries()) {
      const change = { status: { nodeId: index + 1, watchdog: { identity: "IPMI" } } };
      await this.client.mergePatch(CLUSTER_NODES, { namespace, name }, change, {
        fieldManager: "test",
        subresource: "status",
      });
    }
    this.membership(nodes);
  }

  /** Marks the Cluster as adopted and sets its watchdog timeouts, as the membership controller would. */
  async publish(): Promise<void> {
    const adopted = { type: ADOPTED, status: "True", reason: "InForce", message: "" };
    const conditions = [{ ...adopted, lastTransitionTime: "2026-01-01T00:00:00Z" }];
    await this.client.mergePatch(
      CLUSTERS,
      { namespace: this.namespace, name: "lab" },
      { status: { config: { watchdogTimeoutSeconds: 10, longestWatchdogTimeoutSeconds: 10 }, conditions } },
      { fieldManager: "test", subresource: "status" },
    );
  }

  /** Replaces the CRM with a new leader that has no observations. */
  newLeader(): ClusterCrm {
    const { server, wrap = (client: KubeApi) => client } = this.options;
    this.incarnation += 1;
    this.crm = new ClusterCrm({
      namespace: this.namespace,
      client: wrap(server.controllers),
      clock: this.clock,
      log: processLog("test"),
      events: this.#events,
      objects: () => this.#objects,
      relist: async () => {
        this.staleGuests = undefined;
        await this.refresh();
      },
    });
    return this.crm;
  }

  /** Applies objects as a user does. */
  async apply(objects: readonly object[]): Promise<void> {
    const items = objects.map((object) => {
      const { metadata, ...rest } = object as Omit<KubeObject, "apiVersion">;
      return { apiVersion: "quorate.dev/v1alpha1", ...rest, metadata: { ...metadata, namespace: this.namespace } };
    });
    await this.options.server.apply(items);
  }

  /** A guest under HA on this node. */
  async guest(name: string, node: string, spec: object = {}): Promise<void> {
    await this.apply([
      {
        kind: "Guest",
        metadata: { name },
        spec: { resources: { cpu: 1, memory: "1Gi" }, service: { unit: `${name}.service` } },
      },
      { kind: "HAResource", metadata: { name }, spec },
    ]);
    await this.bind(name, node);
  }

  /** Gives the guest a local volume, and a copy of the given age on the node. */
  async copy(name: string, nodeName: string, ageMs: number): Promise<void> {
    const { client, namespace } = this;
    const job = `${name}.${nodeName}`;
    const volumes = [{ name: "root", storageName: "tank", size: "1Gi" }];
    await this.apply([
      { kind: "Guest", metadata: { name }, spec: { ...(await this.get(GUESTS, name)).spec, volumes } },
      { kind: "ReplicationJob", metadata: { name: job }, spec: { guestName: name, targetNodeName: nodeName } },
      { kind: "DiskInventory", metadata: { name: nodeName }, spec: {} },
    ]);
    const how = { fieldManager: "test", subresource: "status" } as const;
    const { vmid = 100 } = (await this.get(GUESTS, name)).status ?? {};
    const patch = { status: { vmid, volumes: [{ name: "root" }] } };
    const { metadata } = await client.mergePatch(GUESTS, { namespace, name }, patch, how);
    const dataTime = rfc3339(this.clock.wallMs() - ageMs);
    const copy = { vmid, uid: metadata.uid, volume: "root", storageName: "tank", role: "Copy" };
    const disks = [{ ...copy, snapshotName: "s", dataTime }];
    await client.mergePatch(DISK_INVENTORIES, { namespace, name: nodeName }, { status: { disks } }, how);
  }

  /** Binds the guest to the node by patching its status. */
  async bind(name: string, node: string, vmid?: number): Promise<void> {
    const status = { nodeName: node, ...(vmid === undefined ? {} : { vmid }) };
    const how = { fieldManager: "test", subresource: "status" } as const;
    await this.client.mergePatch(GUESTS, { namespace: this.namespace, name }, { status }, how);
  }

  /** Sets the membership. All other nodes stop renewing their Leases. */
  membership(members: readonly string[], more: { quorate?: boolean; qdeviceVotes?: number } = {}): void {
    this.#ring += 4;
    this.reports.clear();
    for (const node of members) this.reports.set(node, { members, quorate: true, ...more });
  }

  /** Advances virtual time. Each second, agents renew their Leases and the CRM runs a round. */
  async pass(seconds: number, signal: AbortSignal = new AbortController().signal): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      await this.clock.advance(1000);
      for (const [node, report] of this.reports) await this.#beat(node, report);
      await this.refresh();
      this.crm.observe();
      try {
        await this.crm.round({
          identity: "test",
          incarnation: `${this.incarnation}`,
          mayAct: () => this.mayAct,
          signal,
        });
      } catch (error) {
        // Errors from a stale cache are expected: as in production, the next round rebuilds the state.
        if (!BEHIND.has(classify(error).reason)) this.failures.push(classify(error).message);
      }
      if (this.obeys) await this.#obey();
    }
  }

  /** Advances virtual time until the condition holds. @throws after `limit` virtual seconds */
  async until(what: string, isSo: () => Promise<boolean>, limit = 90): Promise<void> {
    for (let second = 0; second < limit; second += 1) {
      if (await isSo()) return;
      await this.pass(1);
    }
    throw new Error(`${what}: not within ${limit} s`);
  }

  async refresh(): Promise<void> {
    const list = async <T extends KubeObject>(type: ResourceType<T>) =>
      (await this.client.list(type, { namespace: this.namespace })).items;
    const [clusters, nodes, guests, resources, groups, rules, jobs, migrations, stored, inventories] =
      await Promise.all([
        list(CLUSTERS),
        list(CLUSTER_NODES),
        list(GUESTS),
        list(HA_RESOURCES),
        list(HA_GROUPS),
        list(HA_RULES),
        list(REPLICATION_JOBS),
        list(MIGRATIONS),
        list(LEASES),
        list(DISK_INVENTORIES),
      ]);
    const { staleLease } = this;
    const leases = stored.map((each) => (each.metadata.name === staleLease?.metadata.name ? staleLease : each));
    const cluster = clusters[0];
    this.#objects =
      cluster === undefined
        ? undefined
        : {
            cluster,
            nodes,
            guests: this.staleGuests ?? guests,
            resources,
            groups,
            rules,
            jobs,
            inventories,
            migrations,
            leases,
          };
  }

  /** Events of an object as a person reads them, in the order in which they were recorded: `reason: note`. */
  async story(kind: string, name: string): Promise<string[]> {
    const { items } = await this.client.list(EVENTS, { namespace: this.namespace });
    return items
      .filter(({ regarding }) => regarding?.kind === kind && regarding.name === name)
      .sort((a, b) => ((a.eventTime ?? "") < (b.eventTime ?? "") ? -1 : 1))
      .map(({ reason, note }) => `${reason}: ${note}`);
  }

  async stop(): Promise<void> {
    await this.#events.stop();
  }

  async get<T extends KubeObject>(type: ResourceType<T>, name: string): Promise<T> {
    const object = await this.client.get(type, { namespace: this.namespace, name });
    if (object === undefined) throw new Error(`no ${type.kind} "${name}"`);
    return object;
  }

  async #beat(node: string, report: Report): Promise<void> {
    const key = { namespace: this.namespace, name: nodeLeaseName(node) };
    const ids = (names: readonly string[]) => names.map((name) => this.options.nodes.indexOf(name) + 1);
    const annotations = {
      [MEMBERSHIP_ANNOTATION]: JSON.stringify({
        ringId: `1.${this.#ring.toString(16)}`,
        quorate: report.quorate,
        members: ids(report.members),
        names: report.members,
        ageMilliseconds: 0,
        nodeId: ids([node])[0],
        ...(report.qdeviceVotes === undefined ? {} : { qdeviceVotes: report.qdeviceVotes }),
      }),
      [MODE_ANNOTATION]: "Active",
      ...this.annotations.get(node),
    };
    const holder = `${node}/boot`;
    const claim = { holder, durationSeconds: 10, annotations };
    const lease = await this.client.get(LEASES, key);
    const options = { clock: this.clock };
    if (lease === undefined) await createLease(this.client, key, claim, options);
    else if (leaseHolder(lease) === "") await takeLease(this.client, lease, claim, options);
    else await renewLease(this.client, lease, { annotations }, options);
  }

  /** Answers each command for a live agent with Ok under an armed watchdog, and reports the resulting guest state. */
  async #obey(): Promise<void> {
    await this.refresh();
    for (const resource of this.#objects?.resources ?? []) {
      const { command, result, nodeName: node } = resource.status ?? {};
      if (command === undefined || node === undefined || !this.reports.has(node) || result?.uid === command.uid)
        continue;
      await this.answer(resource.metadata.name, node, command.uid, "Ok");
      await this.sees(resource.metadata.name, node, resource.status?.state === "Started" ? "Running" : "Stopped");
    }
  }

  /** Reports the guest's state as the node's agent would. */
  async sees(name: string, node: string, state: "Running" | "Stopped", conditions: Condition[] = []): Promise<void> {
    const metadata = { name, namespace: this.namespace };
    await this.client.applyStatus(
      GUESTS,
      { metadata, status: { state, lastNodeName: node, conditions } },
      { fieldManager: `quorate-agent-${node}`, force: true },
    );
  }

  async answer(name: string, node: string, uid: string, outcome: "Ok" | "Failed", message?: string): Promise<void> {
    await this.client.applyStatus(
      HA_RESOURCES,
      {
        metadata: { name, namespace: this.namespace },
        status: {
          result: { uid, outcome, nodeName: node, armed: true, ...(message === undefined ? {} : { message }) },
        },
      },
      { fieldManager: `quorate-agent-${node}`, force: true },
    );
  }
}
