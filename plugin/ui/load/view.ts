/** Builds the data of the web UI's usage graphs from the agents' samples and the cluster's objects. Pure. */

import type { PoolSpace, PoolUsage, UsageHistory, UsageRange } from "../../../controllers/relay/index.ts";
import { bytesOf, findCondition, type GuestMirror } from "../../../crds/index.ts";
import type { ClusterView } from "../../shared/cluster-view.ts";
import type { Holder, LoadView, Point, Pool, Run, Share } from "./model.ts";

const SPAN_MS: Readonly<Record<UsageRange, number>> = { Hour: 3_600_000, Day: 86_400_000 };
/** The most nodes to query for one guest's usage history. Each connection needs a ConsoleSession object. */
const MOST_NODES = 4;

export interface Objects extends ClusterView {
  readonly guestMirrors: readonly GuestMirror[];
}

export interface Subject {
  readonly section: "hosts" | "guests";
  readonly name: string;
  readonly range: UsageRange;
}

/** The usage history and pool sizes last received from one agent. They are kept when a later query fails. */
export interface Answers {
  readonly history?: UsageHistory & { readonly atMs: number };
  readonly pools?: readonly PoolUsage[];
  readonly problem?: string | undefined;
}

/** The nodes to query for a host's or guest's usage graphs. For a guest: where it runs, has run or has disks. */
export function nodesOf({ guests, migrations, inventories, nodes }: ClusterView, { section, name }: Subject): string[] {
  if (section === "hosts") return [name];
  const { nodeName, lastNodeName, vmid } = guests.find(({ metadata }) => metadata.name === name)?.status ?? {};
  const sources = migrations.filter(({ spec }) => spec.guestName === name).map(({ status }) => status?.sourceNodeName);
  const holders = inventories.filter(({ status }) => status?.disks?.some((disk) => disk.vmid === vmid));
  const candidates = new Set([nodeName, lastNodeName, ...sources, ...holders.map(({ metadata }) => metadata.name)]);
  return [...candidates]
    .flatMap((node) => nodes.find(({ metadata }) => metadata.name === node)?.metadata.name ?? [])
    .slice(0, MOST_NODES);
}

export function isSilent({ nodes }: ClusterView, name: string): boolean {
  const node = nodes.find(({ metadata }) => metadata.name === name);
  return findCondition(node, "AgentReady")?.status !== "True";
}

export function loadView(cluster: Objects, subject: Subject, answers: ReadonlyMap<string, Answers>): LoadView {
  const { section, name, range } = subject;
  const [startMs, endMs] = [cluster.nowMs - SPAN_MS[range], cluster.nowMs];
  const nodes = nodesOf(cluster, subject);
  const problems = nodes.flatMap((node) => answers.get(node)?.problem ?? []);
  const runs = [...answers].flatMap(([node, { history }]) => (history ? runsOf(node, history, startMs) : []));
  // If the host's agent cannot be queried, hide its storage pools' usage: the old values would look current.
  const pools = section === "hosts" && problems.length === 0 ? answers.get(name)?.pools : undefined;
  return {
    startMs,
    endMs,
    runs: inSequence(runs),
    ...sizeOf(cluster, subject),
    notes: [...new Set(problems)],
    isWaiting: runs.length === 0 && nodes[0] !== undefined && !answers.has(nodes[0]),
    pools: pools?.map((pool) => poolOf(cluster, pool)),
  };
}

function sizeOf({ guests, nodes }: ClusterView, { section, name }: Subject): Pick<LoadView, "cpus" | "memoryBytes"> {
  if (section === "hosts") {
    const capacity = nodes.find(({ metadata }) => metadata.name === name)?.status?.capacity;
    return { cpus: capacity?.cpu, memoryBytes: capacity?.memoryBytes };
  }
  const resources = guests.find(({ metadata }) => metadata.name === name)?.spec.resources;
  return { cpus: resources?.cpu, memoryBytes: resources && bytesOf(resources.memory) };
}

function runsOf(node: string, history: NonNullable<Answers["history"]>, startMs: number): Run[] {
  const runs: Point[][] = [];
  let lastMs = -Infinity;
  for (const [ageSeconds, ...values] of history.points) {
    const atMs = history.atMs - ageSeconds * 1000;
    if (atMs < startMs) continue;
    if (atMs - lastMs > history.stepSeconds * 1500) runs.push([]);
    runs.at(-1)?.push([atMs, ...values]);
    lastMs = atMs;
  }
  return runs.map((points) => ({ node, points }));
}

/** Removes overlapping samples: a live migration's target has samples while the guest still runs on the source. */
function inSequence(runs: readonly Run[]): Run[] {
  let endMs = -Infinity;
  return runs
    .toSorted((a, b) => (a.points[0]?.[0] ?? 0) - (b.points[0]?.[0] ?? 0))
    .flatMap((run) => {
      const points = run.points.filter(([atMs]) => atMs > endMs);
      endMs = points.at(-1)?.[0] ?? endMs;
      return points.length === 0 ? [] : { ...run, points };
    });
}

function poolOf(cluster: Objects, { name, space, problem }: PoolUsage): Pool {
  const { type, dataset, path, shared } = cluster.cluster.spec.storages?.find((each) => each.name === name) ?? {};
  return {
    name,
    place: [type, dataset ?? path, shared && "(shared)"].filter(Boolean).join(" "),
    note: problem === undefined ? (space ? undefined : "Measuring…") : `It cannot be measured: ${problem}`,
    usedBytes: space?.used ?? 0,
    freeBytes: space?.free ?? 0,
    shares: space === undefined ? [] : sharesOf(space),
    holders: space === undefined ? [] : holdersOf(cluster, space),
  };
}

function sharesOf({ used, volumes, snapshots, recoveryPoints }: PoolSpace): Share[] {
  const known: Share[] = [
    { kind: "guests", label: "Guests", bytes: sum(volumes.filter(({ isCopy }) => !isCopy)) },
    { kind: "copies", label: "Copies", bytes: sum(volumes.filter(({ isCopy }) => isCopy)) },
    ...(snapshots === undefined ? [] : [{ kind: "snapshots", label: "Snapshots", bytes: snapshots } as const]),
    { kind: "points", label: "Recovery points", bytes: recoveryPoints },
  ];
  // Used space in none of the categories. Clamp it to 0, because blocks shared by volumes may be counted twice.
  const bytes = Math.max(0, used - sum(known));
  return [...known, { kind: "other", label: snapshots === undefined ? "Snapshots and other" : "Other", bytes }];
}

function holdersOf({ guests, guestMirrors }: Objects, { volumes }: PoolSpace): Holder[] {
  const own = new Map(guests.map(({ metadata, status }) => [status?.vmid, metadata.name]));
  const mirrored = new Map(guestMirrors.map(({ metadata, status }) => [status?.vmid, metadata.name]));
  const groups = Map.groupBy(volumes, ({ vmid, isCopy }) => `${vmid} ${isCopy}`);
  return [...groups.values()]
    .map((group) => {
      const { vmid = 0, isCopy = false } = group[0] ?? {};
      const name = own.get(vmid) ?? mirrored.get(vmid) ?? `vmid ${vmid}, of no guest`;
      return { name, path: own.has(vmid) ? `guests/${name}` : undefined, isCopy, bytes: sum(group) };
    })
    .sort((a, b) => b.bytes - a.bytes);
}

function sum(parts: readonly { readonly bytes: number }[]): number {
  return parts.reduce((all, { bytes }) => all + bytes, 0);
}
