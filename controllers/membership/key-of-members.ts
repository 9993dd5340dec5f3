/** The key that the members of a cluster have. When the controllers have lost it, they take it from there. Pure. */
import { fingerprintOf, openKey, type Recipient } from "../../corosync/key/index.ts";
import type { ClusterNode } from "../../crds/index.ts";
import { readForeignCluster } from "./import-conf.ts";
import { parseCorosync } from "./parse-conf.ts";
import type { Agreement } from "./reports.ts";
import type { Published } from "./rollout-types.ts";

export interface KeyOfMembers {
  /** SHA-256 in hex. */
  readonly fingerprint: string;
  /** The key as hosts encrypted it. Each text may be forged, so the fingerprint decides. */
  readonly sealed: readonly string[];
}

export interface MembersInput {
  readonly nodes: readonly ClusterNode[];
  /** Names of nodes whose agents renew their Leases. */
  readonly alive: ReadonlySet<string>;
  /** As corosync names the cluster. */
  readonly clusterName: string;
  readonly published: Published | undefined;
  readonly agreement: Agreement | undefined;
}

/**
 * Returns what more than half of the members have. So one host can neither bring in another key, nor hold this one
 * back. Members are those of the quorate ring. If nothing is published, they are all nodes, and only hosts that run the
 * cluster of this name are counted.
 */
export function keyOfMembers(input: MembersInput): KeyOfMembers | undefined {
  const { nodes, alive, published, clusterName } = input;
  const members = published === undefined ? nodes : membersOf(published, input);
  const answers = members.flatMap(({ metadata, status }) => {
    const { running, keyFingerprint: fingerprint, sealedKey } = status?.corosync ?? {};
    const isOurs = published !== undefined || nameIn(status?.found?.corosyncConf) === clusterName;
    return running && isOurs && fingerprint !== undefined && alive.has(metadata.name)
      ? [{ fingerprint, sealedKey }]
      : [];
  });
  for (const fingerprint of new Set(answers.map((answer) => answer.fingerprint))) {
    const same = answers.filter((answer) => answer.fingerprint === fingerprint);
    if (same.length > members.length / 2)
      return { fingerprint, sealed: same.flatMap(({ sealedKey }) => sealedKey ?? []) };
  }
  return undefined;
}

/** The keys in these texts, by text. Undefined for one that was not encrypted to this recipient. */
export type OpenedKeys = ReadonlyMap<string, Buffer | undefined>;

export async function openKeys(
  sealed: readonly string[],
  namespace: string,
  recipient: Recipient,
): Promise<OpenedKeys> {
  return new Map(
    await Promise.all(sealed.map(async (text) => [text, await openKey(text, namespace, recipient)] as const)),
  );
}

/** @returns undefined until a member has encrypted its key to the controllers */
export function openedKey(members: KeyOfMembers, opened: OpenedKeys): Buffer | undefined {
  return members.sealed
    .map((text) => opened.get(text))
    .find((key) => key !== undefined && fingerprintOf(key) === members.fingerprint);
}

/** Without quorum, nobody is a member. */
function membersOf({ config }: Published, { nodes, agreement }: MembersInput): readonly ClusterNode[] {
  if (!agreement?.quorate || !agreement.byMajority) return [];
  const names = new Set(config.nodes.filter(({ nodeId }) => agreement.members.has(nodeId)).map(({ name }) => name));
  return nodes.filter(({ metadata }) => names.has(metadata.name));
}

/** Undefined for a cluster that cannot be adopted: without its key, nothing is begun on its hosts. */
function nameIn(conf: string | undefined): string | undefined {
  if (conf === undefined) return undefined;
  return (parseCorosync(conf) ?? readForeignCluster(conf))?.config?.clusterName;
}
