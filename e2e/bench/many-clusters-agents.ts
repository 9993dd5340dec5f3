/**
 * All agents of the bench many-clusters, in one process: they renew Leases, answer commands with Ok, report guests as
 * running, and load what membership publishes. They do not measure load or keep their own watches, as real agents do.
 */

import {
  CLUSTER_NODES,
  CLUSTERS,
  CRM_HOLDER,
  GUESTS,
  HA_RESOURCES,
  type HAResource,
  MANAGERS,
  MEMBERSHIP_ANNOTATION,
  MODE_ANNOTATION,
  type NodeMembership,
  nodeLeaseName,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { classify } from "../../lib/errors.ts";
import {
  CONFIG_MAPS,
  createLease,
  KubeClient,
  LEASES,
  type Lease,
  NAMESPACES,
  parseKey,
  renewLease,
  WatchCache,
  WorkQueue,
} from "../../lib/kube/index.ts";
import { answerParent } from "./child.ts";
import {
  answerFrom,
  type BenchJob,
  clusterOf,
  jobsOf,
  namespaces,
  nodeNames,
  nodeSpec,
  nodeStatus,
  RESOURCE,
  serviceOf,
  startedOn,
  type WorldSize,
} from "./many-clusters-objects.ts";
import { quantile } from "./statistics.ts";

export interface AgentsProgress {
  readonly services: number;
  /** The services that have a vmid, are running, and have acknowledged their command. */
  readonly settled: number;
  readonly renewalsPerSecond: number;
  /** The p99 of the milliseconds between a Lease's renewals, since the previous report. */
  readonly renewalGapP99: number;
  readonly failures: number;
}

export interface Losses {
  /** Per cluster, the milliseconds from the end of the fence delay to the first recovery write. */
  readonly firstRecovery: number[];
  readonly lastRecovery: number[];
  /** From the first end of a fence delay in all clusters to the last recovery of all. */
  readonly all: number;
  /** The longest time in any cluster from the fence to its last start command. */
  readonly afterFence: number;
  readonly services: number;
}

interface Agent {
  readonly namespace: string;
  readonly index: number;
  readonly name: string;
  lease: Lease | undefined;
  renewedAt: number;
  busy: boolean;
}

interface Ring {
  version: number;
  sequence: number;
  members: number[];
  lostAt?: number;
  provenFrom?: number;
  fencedAt?: number;
  recoveries: number[];
  expected: number;
}

const WRITES = 48;
const PACE_MS = 50;
const [sizeText = "{}", kubeconfig] = process.argv.slice(2);
const size = JSON.parse(sizeText) as WorldSize;
const client = KubeClient.fromKubeconfig(kubeconfig, { timeoutMs: 60_000, userAgent: "quorate-bench-agents" });
const names = nodeNames(size);
const rings = new Map<string, Ring>();
const agents: Agent[] = [];
let renewals = 0;
let failures = 0;
let gaps: number[] = [];
let since = performance.now();

/** Runs the work for all items, with a limited number at a time. */
async function each<T>(all: readonly T[], work: (one: T) => Promise<unknown>): Promise<void> {
  const queue = all.values();
  await Promise.all(
    Array.from({ length: WRITES }, async () => {
      for (const one of queue) await work(one);
    }),
  );
}

function reportOf(namespace: string, index: number): NodeMembership | undefined {
  const ring = rings.get(namespace);
  const nodeId = index + 1;
  if (ring === undefined || !ring.members.includes(nodeId)) return undefined;
  return {
    ringId: `1.${ring.sequence.toString(16)}`,
    quorate: ring.members.length > size.nodes / 2,
    members: ring.members,
    ageMilliseconds: 0,
    nodeId,
  };
}

function annotationsOf({ namespace, index }: Agent): Record<string, string> {
  return { [MEMBERSHIP_ANNOTATION]: JSON.stringify(reportOf(namespace, index) ?? null), [MODE_ANNOTATION]: "Active" };
}

/** Clusters come last: by then their agents are there, so that all nodes form them at once. */
async function populate(): Promise<number> {
  const from = performance.now();
  const all = namespaces(size);
  await each(all, (name) => client.create(NAMESPACES, { metadata: { name } }));
  for (const namespace of all) {
    rings.set(namespace, { version: 0, sequence: 4, members: [], recoveries: [], expected: 0 });
    for (const [index, name] of names.entries())
      agents.push({ namespace, index, name, lease: undefined, renewedAt: 0, busy: false });
  }
  await each(agents, async (agent) => {
    const { namespace, name, index } = agent;
    const metadata = { name, namespace };
    await client.create(CLUSTER_NODES, { metadata, spec: nodeSpec(index) } as never);
    await writeNode(agent);
    const claim = {
      holder: `${name}/boot-1`,
      durationSeconds: 5 * size.renewalSeconds,
      annotations: annotationsOf(agent),
    };
    agent.lease = await createLease(client, { namespace, name: nodeLeaseName(name) }, claim);
    agent.renewedAt = performance.now();
  });
  const services = all.flatMap((namespace) =>
    Array.from({ length: size.services }, (_, i) => ({
      namespace,
      ...serviceOf(i, size),
      jobs: jobsOf(i, size, Date.now()),
    })),
  );
  await each(services, async ({ namespace, name, node, spec, given, jobs }) => {
    const metadata = { name, namespace };
    await client.create(GUESTS, { metadata, spec } as never);
    await client.applyStatus(GUESTS, { metadata, status: given }, { fieldManager: MANAGERS.guests, force: true });
    await client.create(HA_RESOURCES, { metadata, spec: RESOURCE } as never);
    for (const job of jobs) await createJob(namespace, node, job);
    if (!size.running) return;
    const options = { fieldManager: `quorate-agent-${node}`, force: true };
    await client.applyStatus(
      GUESTS,
      { metadata, status: { kind: "Service", state: "Running", lastNodeName: node } },
      options,
    );
    await client.applyStatus(HA_RESOURCES, { metadata, status: startedOn(node) }, options);
  });
  const { name, spec } = clusterOf(size);
  await each(all, (namespace) => client.create(CLUSTERS, { metadata: { name, namespace }, spec } as never));
  return performance.now() - from;
}

async function createJob(namespace: string, node: string, { name, spec, planned, ran }: BenchJob): Promise<void> {
  const metadata = { name, namespace };
  const finalizers = ["quorate.dev/replication"];
  await client.create(REPLICATION_JOBS, { metadata: { ...metadata, finalizers }, spec } as never);
  const controllers = { fieldManager: MANAGERS.replication, force: true };
  await client.applyStatus(REPLICATION_JOBS, { metadata, status: planned }, controllers);
  const agent = { fieldManager: `quorate-agent-${node}`, force: true };
  await client.applyStatus(REPLICATION_JOBS, { metadata, status: ran }, agent);
}

async function writeNode({ namespace, name, index }: Agent): Promise<void> {
  const report = reportOf(namespace, index);
  const version = rings.get(namespace)?.version ?? 0;
  const status = nodeStatus(index, report === undefined ? undefined : { version, report });
  const options = { fieldManager: `quorate-agent-${name}`, force: true };
  await client.applyStatus(CLUSTER_NODES, { metadata: { name, namespace }, status }, options);
}

async function renew(agent: Agent): Promise<void> {
  if (agent.lease === undefined || agent.busy) return;
  agent.busy = true;
  try {
    agent.lease = await renewLease(client, agent.lease, { annotations: annotationsOf(agent) });
    const now = performance.now();
    gaps.push(now - agent.renewedAt);
    agent.renewedAt = now;
    renewals += 1;
  } catch (error) {
    failures += 1;
    if (classify(error).reason === "Conflict")
      agent.lease = await client.get(LEASES, { namespace: agent.namespace, name: nodeLeaseName(agent.name) });
  } finally {
    agent.busy = false;
  }
}

/** Renews all agents in turn, evenly over the interval. A delay makes renewals late, but skips none. */
function renewAll(): void {
  let next = 0;
  const began = performance.now();
  setInterval(() => {
    const due = ((performance.now() - began) / (size.renewalSeconds * 1000)) * agents.length;
    for (; next < due; next += 1) {
      const agent = agents[next % agents.length];
      if (agent !== undefined && !isLost(agent)) void renew(agent).catch(() => undefined);
    }
  }, PACE_MS);
}

function isLost({ namespace, index }: Agent): boolean {
  const ring = rings.get(namespace);
  return ring?.lostAt !== undefined && !ring.members.includes(index + 1);
}

function loadPublished(key: string): void {
  const { namespace = "", name } = parseKey(key);
  const ring = rings.get(namespace);
  if (name !== "quorate-corosync" || ring === undefined || ring.lostAt !== undefined) return;
  const data = configMaps.get(key)?.data;
  const admitted = JSON.parse(data?.admitted ?? "[]") as string[];
  const version = Number(data?.version ?? 0);
  const members = admitted.map((node) => names.indexOf(node) + 1).sort((a, b) => a - b);
  if (ring.version === version && members.join() === ring.members.join()) return;
  Object.assign(ring, { version, members, sequence: ring.sequence + 4 });
  const own = agents.filter((agent) => agent.namespace === namespace);
  void Promise.all(own.map((agent) => writeNode(agent).then(() => renew(agent)))).catch(() => {
    failures += 1;
  });
}

function seen(key: string): void {
  const resource = resources.get(key);
  if (resource === undefined) return;
  const { command, result, nodeName: node } = resource.status ?? {};
  if (command !== undefined && node !== undefined && result?.uid !== command.uid) queue.add(key);
  const ring = rings.get(resource.metadata.namespace ?? "");
  if (ring?.lostAt === undefined || resource.status?.lastFailover === undefined || recovered.has(key)) return;
  recovered.add(key);
  ring.recoveries.push(performance.now());
}

async function answer(key: string): Promise<void> {
  const resource = resources.get(key);
  const { command, result, nodeName: node = "" } = resource?.status ?? {};
  if (resource === undefined || command === undefined || result?.uid === command.uid) return;
  const { name, namespace = "" } = resource.metadata;
  if (isLost({ namespace, index: names.indexOf(node) } as Agent)) return;
  const options = { fieldManager: `quorate-agent-${node}`, force: true };
  const metadata = { name, namespace };
  if (size.hosts !== true && guests.get(key)?.status?.lastNodeName !== node)
    await client.applyStatus(
      GUESTS,
      { metadata, status: { kind: "Service", state: "Running", lastNodeName: node } },
      options,
    );
  await client.applyStatus(HA_RESOURCES, { metadata, status: { result: answerFrom(node, command.uid) } }, options);
}

const queue = new WorkQueue({ name: "agents", reconcile: answer, concurrency: WRITES });
const configMaps = new WatchCache({
  client,
  type: CONFIG_MAPS,
  fieldSelector: "metadata.name=quorate-corosync",
  onChange: loadPublished,
});
const resources = new WatchCache({ client, type: HA_RESOURCES, onChange: seen });
const guests = new WatchCache({ client, type: GUESTS });
const recovered = new Set<string>();

function isSettled({ metadata, spec, status }: HAResource): boolean {
  const guest = guests.get(`${metadata.namespace}/${metadata.name}`);
  return (
    spec.state === "Started" &&
    status?.state === "Started" &&
    status.result?.uid === status.command?.uid &&
    guest?.status?.vmid !== undefined &&
    guest.status.lastNodeName === status.nodeName
  );
}

function progress(): AgentsProgress {
  const seconds = (performance.now() - since) / 1000;
  const all = resources.list();
  const told: AgentsProgress = {
    services: all.length,
    settled: all.filter(isSettled).length,
    renewalsPerSecond: renewals / seconds,
    renewalGapP99: quantile(gaps, 0.99),
    failures,
  };
  since = performance.now();
  renewals = 0;
  gaps = [];
  return told;
}

/** The last node of each chosen cluster falls silent, and the others report it at once. */
async function lose({ clusters, proofMs }: { clusters: number; proofMs: number }): Promise<Losses> {
  const lost = namespaces(size).slice(0, clusters);
  const majority = Math.floor(size.nodes / 2) + 1;
  const node = names.at(-1) ?? "";
  const leases = new WatchCache({ client, type: LEASES, fieldSelector: `metadata.name=${nodeLeaseName(node)}` });
  leases.subscribe((key) => {
    const ring = rings.get(parseKey(key).namespace ?? "");
    if (ring && leases.get(key)?.spec?.holderIdentity === CRM_HOLDER) ring.fencedAt ??= performance.now();
  });
  await leases.start();
  for (const namespace of lost) {
    const ring = rings.get(namespace);
    if (ring === undefined) continue;
    ring.expected = resources.list(namespace).filter(({ status }) => status?.nodeName === node).length;
    Object.assign(ring, { lostAt: performance.now(), members: ring.members.slice(0, -1), sequence: ring.sequence + 4 });
  }
  await each(lost, async (namespace) => {
    const ring = rings.get(namespace);
    if (ring === undefined) return;
    let told = 0;
    for (const agent of agents.filter((one) => one.namespace === namespace && !isLost(one))) {
      while (agent.busy) await systemClock.sleep(5);
      await renew(agent);
      told += 1;
      if (told === majority) ring.provenFrom = performance.now() + proofMs;
    }
  });
  const own = lost.flatMap((namespace) => rings.get(namespace) ?? []);
  const limit = performance.now() + proofMs + 600_000;
  while (own.some((ring) => ring.recoveries.length < ring.expected) && performance.now() < limit)
    await systemClock.sleep(100);
  const last = own.map((ring) => Math.max(...ring.recoveries));
  const proven = own.map((ring) => ring.provenFrom ?? Number.NaN);
  return {
    firstRecovery: own.map((ring) => Math.min(...ring.recoveries) - (ring.provenFrom ?? Number.NaN)),
    lastRecovery: own.map((ring) => Math.max(...ring.recoveries) - (ring.provenFrom ?? Number.NaN)),
    all: Math.max(...last) - Math.min(...proven),
    afterFence: Math.max(...own.map((ring) => Math.max(...ring.recoveries) - (ring.fencedAt ?? Number.NaN))),
    services: own.reduce((total, ring) => total + ring.recoveries.length, 0),
  };
}

answerParent({
  populate: async () => {
    const took = await populate();
    renewAll();
    await Promise.all([configMaps.start(), resources.start(), guests.start()]);
    return took;
  },
  progress: async () => progress(),
  lose,
});
