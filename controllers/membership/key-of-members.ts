/** Recovers the corosync key from the cluster's members when it is missing from the Secret. Pure. */

import type { ClusterNode } from "../../crds/index.ts";
import { fingerprintOf, openKey, type Recipient } from "../../lib/corosync/key/index.ts";
import { readForeignCluster } from "./import-conf.ts";
import { parseCorosync } from "./parse-conf.ts";
import type { Agreement } from "./reports.ts";
import type { Published } from "./rollout-types.ts";

export interface MembersInput {
  readonly nodes: readonly ClusterNode[];
  /** Names of nodes whose agents renew their Leases. */
  readonly alive: ReadonlySet<string>;
  /** The `cluster_name` in corosync.conf. */
  readonly clusterName: string;
  readonly published: Published | undefined;
  readonly agreement: Agreement | undefined;
}

/**
 * Identifies a lost corosync key by a majority vote of the corosync members, so that one host can neither inject nor
 * withhold a key. If the ConfigMap with corosync.conf is lost too, the members are unknown. The vote then needs a
 * majority of all ClusterNodes, and counts only hosts with the right `cluster_name`.
 * @returns the key's fingerprint
 */
export function keyOfMembers(input: MembersInput): string | undefined {
  const { nodes, alive, published, clusterName } = input;
  const members = published === undefined ? nodes : membersOf(published, input);
  const answers = members.flatMap(({ metadata, status }) => {
    const { running, keyFingerprint: fingerprint } = status?.corosync ?? {};
    const isOurs = published !== undefined || nameIn(status?.found?.corosyncConf) === clusterName;
    return running && isOurs && fingerprint !== undefined && alive.has(metadata.name) ? fingerprint : [];
  });
  return answers.find((one) => answers.filter((other) => other === one).length > members.length / 2);
}

/** Maps each encrypted corosync key that a host sent to its plaintext, or to undefined if decryption failed. */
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

/** The decrypted corosync key with this fingerprint; undefined until a host has sent it. Others may be forged. */
export function openedKey(fingerprint: string, opened: OpenedKeys): Buffer | undefined {
  return opened.values().find((key) => key !== undefined && fingerprintOf(key) === fingerprint);
}

/** The nodes of the quorate membership; empty unless a majority reports quorum. */
function membersOf({ config }: Published, { nodes, agreement }: MembersInput): readonly ClusterNode[] {
  if (!agreement?.quorate || !agreement.byMajority) return [];
  const names = new Set(config.nodes.filter(({ nodeId }) => agreement.members.has(nodeId)).map(({ name }) => name));
  return nodes.filter(({ metadata }) => names.has(metadata.name));
}

/** The `cluster_name` in a host's corosync.conf. Undefined if the file is missing, or Quorate cannot import it. */
function nameIn(conf: string | undefined): string | undefined {
  if (conf === undefined) return undefined;
  return (parseCorosync(conf) ?? readForeignCluster(conf))?.config?.clusterName;
}
