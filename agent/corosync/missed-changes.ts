import { type ConfDescription, describeConf, readConf } from "../../corosync-conf/index.ts";
import { requireAllowedConf } from "./conf-allowed.ts";
import { judgePresentConf } from "./present-conf.ts";

/**
 * Whether corosync has to start anew to get from its present configuration to the published one. Members go there in steps that each can be loaded.
 * A host that was away has missed those steps. Corosync cannot load another address for a link. And with other links or another encryption, nobody
 * hears the host, so it never gets the quorum that a load needs.
 * @throws QuorateError ConfigInvalid
 */
export function needsRestart(present: string | undefined, published: string, quorate: boolean): boolean {
  const judged = judgePresentConf(present);
  if (present === undefined || judged.kind !== "Own" || judged.summary === undefined) return false;
  requireAllowedConf(published);
  const [old, next] = [describeConf(readConf(present)), describeConf(readConf(published))];
  if (old.clusterName !== next.clusterName || judged.summary.configVersion >= (next.configVersion ?? 0)) return false;
  const known = addressesOf(old);
  const common = [...addressesOf(next)].filter(([end]) => known.has(end));
  if (common.some(([end, address]) => known.get(end) !== address)) return true;
  const isHeard = common.length > 0 && old.crypto.cipher === next.crypto.cipher && old.crypto.hash === next.crypto.hash;
  return !quorate && !isHeard;
}

/** By node and link. */
function addressesOf({ nodes }: ConfDescription): Map<string, string> {
  return new Map(
    nodes.flatMap(({ nodeId, addresses }) => addresses.map(({ link, address }) => [`${nodeId}/${link}`, address])),
  );
}
