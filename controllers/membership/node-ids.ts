/** The id that each node has in corosync. Pure. */
import { byAge, type ClusterNode } from "../../crds/index.ts";
import type { FormerNode } from "./corosync-config.ts";
import type { Problem } from "./problem.ts";

export interface NodeIdsInput {
  readonly nodes: readonly ClusterNode[];
  /** Node name -> the corosync node id in use, from the published corosync.conf or the agents' membership reports. */
  readonly running: ReadonlyMap<string, number>;
  readonly former: readonly FormerNode[];
  /** If set, no new corosync node ids are assigned, because a host that has not reported yet may already have one. */
  readonly awaitsHosts: boolean;
}

export interface NodeIds {
  /** Node name -> its corosync node id. */
  readonly ids: ReadonlyMap<string, number>;
  readonly problems: readonly Problem[];
}

/**
 * Assigns corosync node ids. In order of precedence: the id that the node runs with, `status.nodeId`, `spec.nodeId`,
 * the smallest id never used. A removed node's id is not given to another, because that host may come back with its old
 * configuration.
 */
export function nodeIdsOf({ nodes, running, former, awaitsHosts }: NodeIdsInput): NodeIds {
  const owners = new Map([
    ...former.map(({ name, nodeId }) => [nodeId, name] as const),
    ...[...running].map(([name, nodeId]) => [nodeId, name] as const),
  ]);
  const ids = new Map<string, number>();
  const problems: Problem[] = [];
  const isFree = (id: number, name: string) => [undefined, name].includes(owners.get(id));
  const give = (name: string, id: number) => {
    ids.set(name, id);
    owners.set(id, name);
  };
  const sorted = [...nodes].sort(byAge);
  for (const { metadata, status } of sorted) {
    const { name } = metadata;
    const id = running.get(name) ?? status?.nodeId;
    if (id !== undefined && (running.has(name) || isFree(id, name))) give(name, id);
  }
  const fresh = sorted.filter(({ metadata }) => !ids.has(metadata.name) && metadata.deletionTimestamp === undefined);
  if (awaitsHosts) return { ids, problems };
  for (const { metadata, spec } of fresh) {
    const { name } = metadata;
    if (spec.nodeId === undefined) continue;
    if (isFree(spec.nodeId, name)) give(name, spec.nodeId);
    else problems.push(duplicate(name, spec.nodeId, owners.get(spec.nodeId) ?? ""));
  }
  let next = 1;
  for (const { metadata, spec } of fresh) {
    if (spec.nodeId !== undefined) continue;
    while (owners.has(next)) next += 1;
    give(metadata.name, next);
  }
  return { ids, problems };
}

function duplicate(name: string, nodeId: number, owner: string): Problem {
  const message = `ClusterNode "${name}" asks for node id ${nodeId}, which is or was that of "${owner}"; take spec.nodeId out, or choose another one`;
  return { reason: "DuplicateNodeId", node: name, message };
}
