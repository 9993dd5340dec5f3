/** Builds the input of the membership plan from a namespace's objects and the controller's memory. Pure. */

import { type ClusterNode, decidedOf, findCondition, theCluster } from "../../crds/index.ts";
import type { Recipient } from "../../lib/corosync/key/index.ts";
import { classify, type QuorateError } from "../../lib/errors.ts";
import type { Qnetd } from "../qdevice/index.ts";
import {
  type AgentReport,
  type CacheSnapshot,
  inOrder,
  type Moment,
  recordEvent,
  type Work,
} from "../runtime/index.ts";
import { decideKey, type KeyFacts, type KeyInput } from "./corosync-key.ts";
import { type DisconnectedPairMemory, disconnectedPairs, lastingPairs } from "./disconnected-pairs.ts";
import { hostNamesOf } from "./host-names.ts";
import { keyOfMembers } from "./key-of-members.ts";
import { agreementOf } from "./observations.ts";
import { awaitsHosts, type View } from "./plan.ts";
import type { CachedPlan } from "./plan-cache.ts";
import { readPublished } from "./publication.ts";
import type { LastQuorumEvent } from "./quorum-events.ts";
import type { Renewals } from "./renewals.ts";
import type { Published } from "./rollout-types.ts";

const KEY_TTL_MS = 30_000;

/** The membership controller's state between reconciles, mostly timers. They restart when the leader changes. */
export interface MembershipMemory {
  readonly published: string;
  readonly publishedSinceMs: number;
  /** A live member that has not loaded the latest corosync.conf, and since when. Time spent offline does not count. */
  readonly behind?: { readonly node: string; readonly sinceMs: number };
  /** The Leases when the plan first took the QDevice out. Kept only while it waits for their renewal. */
  readonly renewals?: Renewals;
  readonly agentsSinceMs: number | undefined;
  /** Names of the ClusterNodes. */
  readonly declared: string;
  readonly declaredSinceMs: number;
  /** When the cached fingerprint of the corosync key expires; 0 if the key's Secret has not been read yet. */
  readonly keyGoodUntilMs: number;
  readonly keyFingerprint: string | undefined;
  /** During a rotation of the corosync key, the fingerprint of the new key. */
  readonly nextKey?: string | undefined;
  /** The key pair for recovering the corosync key from the members. Set only while that key is lost. */
  readonly keyRecipient?: Recipient | undefined;
  /**
   * The uids of the namespace's Clusters, as one string. If it changes, a Cluster was recreated, and the controller
   * waits again for the agents to report.
   */
  readonly clusters: string;
  readonly quorum?: LastQuorumEvent;
  readonly deaf?: DisconnectedPairMemory;
  readonly rest?: CachedPlan;
}

export interface ViewFacts extends KeyFacts {
  /** Whether the namespace is being deleted or its Cluster is gone, according to an uncached read. */
  readonly ends: boolean;
  /** The IP address of each host name in `ClusterNode.spec.links`. */
  readonly addresses: ReadonlyMap<string, string>;
  /** The corosync-qnetd in Kubernetes. */
  readonly qnetd: Qnetd;
}

export type ViewResult =
  | { readonly needs: readonly (keyof ViewFacts)[] }
  /** Writes to the corosync key's Secrets, which must be executed before `planMembership` can run. */
  | { readonly first: Work; readonly memory: MembershipMemory }
  | { readonly view: View; readonly memory: MembershipMemory };

export function buildView(
  snapshot: CacheSnapshot,
  before: MembershipMemory | undefined,
  now: Moment,
  facts: Partial<ViewFacts>,
  releaseNamespace: string,
): ViewResult {
  const { nodes, clusters, guests, resources, jobs, config } = snapshot;
  const agents = snapshot.agents();
  let memory = remember(snapshot, agents, before, now.elapsedMs);
  const agentsForMs = memory.agentsSinceMs === undefined ? 0 : now.elapsedMs - memory.agentsSinceMs;
  const read = tryRead(() => readPublished(config));
  let { obstacle } = read;
  const { published } = read;
  // Before `observeKey` generates a corosync key for a new cluster, wait for the hosts to report any existing key.
  const mayRead = !isNew(published, nodes) || (anyHostReported(nodes) && !awaitsHosts({ nodes, agents, agentsForMs }));
  if (obstacle === undefined && clusters.length > 0 && mayRead) {
    const key = observeKey(snapshot, published, memory, now.elapsedMs, facts, releaseNamespace);
    if ("needs" in key || "first" in key) return key;
    ({ memory, obstacle } = key);
  }
  memory = since(memory, published, nodes, now.elapsedMs);
  const isLeaving = nodes.some(({ metadata }) => metadata.deletionTimestamp !== undefined);
  const isNamed = hostNamesOf(nodes).size > 0;
  const usesQnetd = clusters.some(({ spec }) => spec.qdevice?.managed === true);
  const needs = [
    ...(isLeaving ? (["ends"] as const) : []),
    ...(isNamed ? (["addresses"] as const) : []),
    ...(usesQnetd ? (["qnetd"] as const) : []),
  ];
  if (needs.some((name) => facts[name] === undefined)) return { needs };
  const alive = new Set([...agents].flatMap(([name, { liveness }]) => (liveness.state === "Alive" ? [name] : [])));
  const deaf = lastingPairs(
    disconnectedPairs(published?.config.nodes ?? [], nodes, alive),
    before?.deaf,
    clusters.map((cluster) => findCondition(cluster, "TopologySound")?.message).join(),
    now.elapsedMs,
  );
  const view: View = {
    clusters,
    nodes,
    disconnectedPairs: deaf.lasting,
    ...(isLeaving && facts.ends ? { ends: true } : {}),
    ...(memory.keyFingerprint === undefined ? {} : { keyFingerprint: memory.keyFingerprint }),
    ...(memory.nextKey === undefined ? {} : { nextKey: memory.nextKey }),
    ...(memory.keyRecipient === undefined ? {} : { keyRecipient: memory.keyRecipient.publicKey }),
    guests,
    resources,
    jobs,
    inventories: snapshot.inventories,
    published,
    ...(obstacle === undefined ? {} : { obstacle: { reason: obstacle.reason, message: obstacle.message } }),
    agents,
    resolved: facts.addresses ?? new Map(),
    ...(facts.qnetd === undefined ? {} : { qnetd: facts.qnetd }),
    publishedForMs: now.elapsedMs - memory.publishedSinceMs,
    behindForMs: now.elapsedMs - (memory.behind?.sinceMs ?? now.elapsedMs),
    agentsForMs,
    declaredForMs: now.elapsedMs - memory.declaredSinceMs,
    wallMs: now.wallMs,
  };
  return { view, memory: { ...memory, deaf: deaf.memory } };
}

/** Keeps the corosync key's fingerprint in `memory` current. Requests reads and writes of its Secret as needed. */
function observeKey(
  snapshot: CacheSnapshot,
  published: Published | undefined,
  memory: MembershipMemory,
  nowMs: number,
  facts: Partial<KeyFacts>,
  releaseNamespace: string,
):
  | Exclude<ViewResult, { view: View }>
  | { readonly memory: MembershipMemory; readonly obstacle: QuorateError | undefined } {
  const { clusters, nodes, namespace } = snapshot;
  const cluster = theCluster(clusters, published?.cluster) ?? theCluster(clusters, undefined);
  const wanted = published?.key;
  const isRotated = wanted !== undefined && cluster?.spec.crypto.keyGeneration !== wanted.generation;
  const isAsWanted =
    wanted?.replaces !== undefined ||
    ((wanted === undefined || wanted.fingerprint === memory.keyFingerprint) &&
      isRotated === (memory.nextKey !== undefined));
  if (memory.keyGoodUntilMs > nowMs && isAsWanted) return { memory, obstacle: undefined };
  const input: KeyInput = {
    namespace,
    releaseNamespace,
    mayCreate: isNew(published, nodes),
    isFirst: memory.keyGoodUntilMs === 0,
    published: wanted,
    isLoaded: isLoaded(published, snapshot),
    isRotated,
    keyInUse: membersKey(snapshot, published, cluster?.spec.clusterName ?? cluster?.metadata.name ?? ""),
    recipient: memory.keyRecipient,
  };
  const key = decideKey(input, facts);
  if ("needs" in key) return key;
  if ("work" in key) {
    const note = "the lost corosync key was taken from the members";
    const event = cluster && ({ regarding: cluster, type: "Normal", reason: "KeyTaken", action: "TakeKey" } as const);
    return { first: key.isTaken ? inOrder(key.work, recordEvent(note, event, { namespace })) : key.work, memory };
  }
  const { keyRecipient: _, nextKey: __, ...rest } = memory;
  if ("problem" in key)
    return { memory: { ...rest, keyFingerprint: undefined, keyRecipient: key.recipient }, obstacle: key.problem };
  const { fingerprint: keyFingerprint, next: nextKey } = key;
  return { memory: { ...rest, keyFingerprint, nextKey, keyGoodUntilMs: nowMs + KEY_TTL_MS }, obstacle: undefined };
}

function membersKey(snapshot: CacheSnapshot, published: Published | undefined, clusterName: string) {
  const { nodes } = snapshot;
  const agents = snapshot.agents();
  const alive = new Set([...agents].flatMap(([name, { liveness }]) => (liveness.state === "Alive" ? [name] : [])));
  const agreement = agreementOf({ nodes, agents, published });
  return keyOfMembers({ nodes, alive, clusterName, published, agreement });
}

/** Whether every node with a live agent and a running corosync has loaded the published configuration. */
function isLoaded(published: Published | undefined, snapshot: CacheSnapshot): boolean {
  const agents = snapshot.agents();
  return snapshot.nodes.every(({ metadata: { name }, status }) => {
    const isReporting = agents.get(name)?.liveness.state === "Alive" && status?.corosync?.running === true;
    return !isReporting || status.corosync?.configVersion === published?.version;
  });
}

function remember(
  { clusters }: CacheSnapshot,
  agents: ReadonlyMap<string, AgentReport>,
  before: MembershipMemory | undefined,
  nowMs: number,
): MembershipMemory {
  const uids = clusters.map(({ metadata }) => metadata.uid).join();
  const known = before ?? {
    published: "",
    publishedSinceMs: nowMs,
    declaredSinceMs: nowMs,
    keyFingerprint: undefined,
  };
  const isSame = before?.clusters === uids;
  const agentsSinceMs = isSame ? before.agentsSinceMs : undefined;
  const isAnyAgentAlive = [...agents.values()].some(({ liveness }) => liveness.state === "Alive");
  return {
    ...known,
    clusters: uids,
    declared: isSame ? before.declared : "",
    keyGoodUntilMs: isSame ? before.keyGoodUntilMs : 0,
    agentsSinceMs: agentsSinceMs ?? (isAnyAgentAlive ? nowMs : undefined),
  };
}

/** Records when the published configuration and the set of ClusterNodes last changed. */
function since(
  memory: MembershipMemory,
  published: Published | undefined,
  nodes: readonly ClusterNode[],
  nowMs: number,
): MembershipMemory {
  const identity =
    published === undefined ? "" : `${published.version} ${published.admitted.join()} ${published.key?.fingerprint}`;
  const declared = nodes
    .map(({ metadata }) => metadata.name)
    .sort()
    .join();
  return {
    ...memory,
    ...(memory.published === identity ? {} : { published: identity, publishedSinceMs: nowMs }),
    ...(memory.declared === declared ? {} : { declared, declaredSinceMs: nowMs }),
  };
}

/** Calls `read`. An error that the user must repair is returned as `obstacle`, for the status; others are thrown. */
function tryRead(read: () => Published | undefined): {
  readonly published: Published | undefined;
  readonly obstacle: QuorateError | undefined;
} {
  try {
    return { published: read(), obstacle: undefined };
  } catch (error) {
    const obstacle = classify(error);
    if (obstacle.class !== "user") throw error;
    return { published: undefined, obstacle };
  }
}

/** Whether the cluster is new: no corosync.conf is published, and no host runs corosync or has a corosync key. */
function isNew(published: Published | undefined, nodes: readonly ClusterNode[]): boolean {
  const isOfAnother = ({ status }: ClusterNode) =>
    status?.corosync?.running === true || status?.found?.keyFingerprint !== undefined;
  // Ignore a host whose previous corosync cluster the user has chosen to discard (`StartAsNew`).
  return published === undefined && !nodes.some((node) => isOfAnother(node) && decidedOf(node) !== "StartAsNew");
}

function anyHostReported(nodes: readonly ClusterNode[]): boolean {
  return nodes.some(({ status }) => status?.corosync !== undefined);
}
