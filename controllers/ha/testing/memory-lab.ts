import { pino } from "pino";
import {
  CLUSTER_NODES,
  CLUSTERS,
  GUESTS,
  GUESTS_ANNOTATION,
  HA_RESOURCES,
  MEMBERSHIP_ANNOTATION,
  MODE_ANNOTATION,
  nodeLeaseName,
} from "../../../crds/index.ts";
import { withDefaults } from "../../../crds/testing/validate.ts";
import {
  createLease,
  type EventRecorder,
  type KubeApi,
  type KubeClient,
  type KubeObject,
  LEASES,
  type ResourceType,
  renewLease,
} from "../../../lib/kube/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { MemoryApi } from "../../../simulator/api/memory-api.ts";
import { ClusterCrm } from "../cluster-crm.ts";
import type { ClusterObjects } from "../objects.ts";
import { nodesThatRun } from "../running.ts";

export const namespace = "lab";
const NODES = ["n1", "n2", "n3"];

/** Three nodes and the CRM on an in-memory API server. The guest `web` runs unguarded on n1, whose Lease lists it. */
export class MemoryLab {
  readonly clock = new ManualClock();
  readonly api: KubeApi = new MemoryApi(this.clock).client();
  members = NODES;
  /** Nodes that have lost the cluster's network, and still renew their Leases. */
  isolated: readonly string[] = [];
  /** Members without an agent. */
  silent: readonly string[] = [];
  /** Extra annotations for all Leases. */
  says: Readonly<Record<string, string>> = {};
  /** A hook that runs between the cache refresh and the round, to simulate a concurrent write. */
  meanwhile: () => Promise<void> = async () => {};
  /** `<reason> <name>` of each event. */
  readonly events: string[] = [];
  #objects: ClusterObjects | undefined;
  #crm = this.#newCrm();

  async start(): Promise<this> {
    await this.make(CLUSTERS, "lab", { links: [{ network: "10.6.0.0/24" }] });
    const config = { watchdogTimeoutSeconds: 10, longestWatchdogTimeoutSeconds: 10 };
    await this.patch(CLUSTERS, "lab", { status: { config } }, "status");
    for (const [index, name] of NODES.entries()) await this.make(CLUSTER_NODES, name, { nodeId: index + 1 });
    for (const name of NODES)
      await this.patch(CLUSTER_NODES, name, { status: { watchdog: { identity: "IPMI" } } }, "status");
    await this.make(GUESTS, "web", { resources: { memory: "1Gi" }, service: { unit: "web.service" } });
    await this.patch(GUESTS, "web", { status: { nodeName: "n1" } }, "status");
    await this.make(HA_RESOURCES, "web", { state: "Started" });
    await this.pass(5);
    return this;
  }

  /** Replaces the CRM with a new leader that has no observations. */
  newLeader(): void {
    this.#crm = this.#newCrm();
  }

  #newCrm(): ClusterCrm {
    return new ClusterCrm({
      namespace,
      client: this.api as KubeClient,
      clock: this.clock,
      log: pino({ level: "silent" }),
      events: {
        event: ({ reason, regarding }) => void this.events.push(`${reason} ${(regarding as KubeObject).metadata.name}`),
      } as EventRecorder,
      objects: () => this.#objects,
      relist: async () => this.#refresh(),
    });
  }

  async make<T extends KubeObject>(type: ResourceType<T>, name: string, spec: object): Promise<void> {
    const object = { apiVersion: type.apiVersion, kind: type.kind, metadata: { name, namespace }, spec };
    await this.api.create(type, withDefaults(type.kind as "Guest", object as never) as unknown as T);
  }

  async patch(type: ResourceType, name: string, patch: object, subresource?: "status"): Promise<void> {
    const how = { fieldManager: "quorate-by-hand", ...(subresource === undefined ? {} : { subresource }) };
    await this.api.mergePatch(type, { namespace, name }, patch, how);
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      await this.clock.advance(1000);
      for (const node of [...this.members, ...this.isolated]) if (!this.silent.includes(node)) await this.renew(node);
      await this.#refresh();
      this.#crm.observe();
      await this.meanwhile();
      const { signal } = new AbortController();
      await this.#crm.round({ identity: "test", incarnation: "1", mayAct: () => true, signal }).catch(() => undefined);
    }
  }

  /** Answers the guest's current command with Ok under an armed watchdog. */
  async answer(guest: string, node: string): Promise<void> {
    const { status } = (await this.api.get(HA_RESOURCES, { namespace, name: guest })) ?? {};
    const result = { uid: status?.command?.uid, outcome: "Ok", nodeName: node, armed: true };
    await this.patch(HA_RESOURCES, guest, { status: { result } }, "status");
  }

  async lease(node: string) {
    return this.api.get(LEASES, { namespace, name: nodeLeaseName(node) });
  }

  /** Where the guest is ordered to run, and whose Leases forbid its start there. */
  async web(): Promise<{ startedOn: string | undefined; forbiddenBy: string[] }> {
    const { status } = (await this.api.get(HA_RESOURCES, { namespace, name: "web" })) ?? {};
    const { items } = await this.api.list(LEASES, { namespace });
    return {
      startedOn: status?.state === "Started" ? status.nodeName : undefined,
      forbiddenBy: nodesThatRun("web", items).filter((node) => node !== status?.nodeName),
    };
  }

  async renew(node: string): Promise<void> {
    const nodeId = NODES.indexOf(node) + 1;
    const quorate = this.members.includes(node);
    const names = quorate ? this.members : [node];
    const members = names.map((name) => NODES.indexOf(name) + 1);
    const report = { ringId: `${members[0]}.${members.length}`, quorate, members, names, nodeId };
    const annotations = {
      [MEMBERSHIP_ANNOTATION]: JSON.stringify({ ...report, ageMilliseconds: 0 }),
      [MODE_ANNOTATION]: "Active",
      [GUESTS_ANNOTATION]: node === "n1" ? '{"web":""}' : "{}",
      ...this.says,
    };
    const lease = await this.lease(node);
    const claim = { holder: `${node}/boot`, durationSeconds: 15, annotations };
    const key = { namespace, name: nodeLeaseName(node) };
    if (lease === undefined) await createLease(this.api, key, claim, { clock: this.clock });
    else await renewLease(this.api, lease, { annotations }, { clock: this.clock });
  }

  async #refresh(): Promise<void> {
    const list = async <T extends KubeObject>(type: ResourceType<T>) =>
      (await this.api.list(type, { namespace })).items;
    const [cluster] = await list(CLUSTERS);
    const none = { groups: [], rules: [], jobs: [], inventories: [], migrations: [] };
    if (cluster === undefined) return;
    this.#objects = {
      ...none,
      cluster,
      nodes: await list(CLUSTER_NODES),
      guests: await list(GUESTS),
      resources: await list(HA_RESOURCES),
      leases: await list(LEASES),
    };
  }
}
