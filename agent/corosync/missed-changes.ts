import { type ConfDescription, describeConf, readConf } from "../../corosync/conf/index.ts";
import { judgePresentConf } from "./present-conf.ts";

/**
 * Whether corosync has to restart to get from its present configuration to the published one. Members go there in
 * steps that each can be loaded. A host that was away has missed those steps. Corosync cannot load another address for
 * a link. And with other links, other voters or another encryption, the host may never get the quorum that a load
 * needs. That also happens to the first hosts of a cluster that is being formed.
 */
export function needsRestart(present: string | undefined, published: string, quorate: boolean): boolean {
  const judged = judgePresentConf(present);
  if (present === undefined || judged.kind !== "Own" || judged.summary === undefined) return false;
  const [old, next] = [describeConf(readConf(present)), describeConf(readConf(published))];
  if (old.clusterName !== next.clusterName || judged.summary.configVersion >= (next.configVersion ?? 0)) return false;
  const known = addressesOf(old);
  const common = [...addressesOf(next)].filter(([end]) => known.has(end));
  if (common.some(([end, address]) => known.get(end) !== address)) return true;
  const isHeard = common.length > 0 && old.crypto.cipher === next.crypto.cipher && old.crypto.hash === next.crypto.hash;
  return !quorate && (!isHeard || hasUnknownVoter(old, next) || hasUnknownVoter(next, old));
}

/** Never so for two versions of a running cluster that follow each other: nodes come and go without a vote. */
function hasUnknownVoter(one: ConfDescription, other: ConfDescription): boolean {
  return one.nodes.some(({ nodeId, votes }) => votes > 0 && !other.nodes.some((node) => node.nodeId === nodeId));
}

/** By node and link. */
function addressesOf({ nodes }: ConfDescription): Map<string, string> {
  return new Map(
    nodes.flatMap(({ nodeId, addresses }) => addresses.map(({ link, address }) => [`${nodeId}/${link}`, address])),
  );
}
