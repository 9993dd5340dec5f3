import { type ConfDescription, describeConf, readConf } from "../../../lib/corosync/conf/index.ts";
import { classifyConf } from "./present-conf.ts";

/**
 * Whether corosync must restart to reach the published configuration. Members get there in reloadable steps, which an
 * offline host misses. A reload cannot change a link's address, and with outdated links, voters or encryption the host
 * may never gain the quorum that a reload requires. The first hosts of a new cluster can be in that state too.
 */
export function needsRestart(present: string | undefined, published: string, quorate: boolean): boolean {
  const judged = classifyConf(present);
  if (present === undefined || judged.kind !== "Own" || judged.summary === undefined) return false;
  const [old, next] = [describeConf(readConf(present)), describeConf(readConf(published))];
  if (old.clusterName !== next.clusterName || judged.summary.configVersion >= (next.configVersion ?? 0)) return false;
  const known = addressesOf(old);
  const common = [...addressesOf(next)].filter(([end]) => known.has(end));
  if (common.some(([end, address]) => known.get(end) !== address)) return true;
  const canCommunicate =
    common.length > 0 && old.crypto.cipher === next.crypto.cipher && old.crypto.hash === next.crypto.hash;
  return !quorate && (!canCommunicate || hasUnknownVoter(old, next) || hasUnknownVoter(next, old));
}

/** Whether `one` has a voter that `other` lacks. Consecutive versions never do: nodes join and leave voteless. */
function hasUnknownVoter(one: ConfDescription, other: ConfDescription): boolean {
  return one.nodes.some(({ nodeId, votes }) => votes > 0 && !other.nodes.some((node) => node.nodeId === nodeId));
}

/** All link addresses, keyed by `<node id>/<link>`. */
function addressesOf({ nodes }: ConfDescription): Map<string, string> {
  return new Map(
    nodes.flatMap(({ nodeId, addresses }) => addresses.map(({ link, address }) => [`${nodeId}/${link}`, address])),
  );
}
