import { describeConf, readConf } from "../../../lib/corosync/conf/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";

/** The values of a corosync.conf that are checked before it is written. */
export interface ConfSummary {
  clusterName: string;
  configVersion: number;
  nodeIds: number[];
  named: { nodeId: number; name: string }[];
}

/**
 * Checks that a corosync.conf is complete, and summarizes it. This must precede a reload: loading an empty or truncated
 * file permanently breaks a running corosync's quorum service. @throws QuorateError ConfigInvalid
 */
export function summarizeConf(text: string): ConfSummary {
  if (text.trim() === "") throw invalid("it is empty");
  if (!text.endsWith("\n")) throw invalid("its last line is not complete");
  const { settings } = read(text);
  const { clusterName = "", configVersion, quorum, nodes } = describeConf({ settings });
  if (settings.get("totem.version") !== "2") throw invalid("totem.version is not 2");
  if (quorum.provider !== "corosync_votequorum") throw invalid("quorum.provider is not corosync_votequorum");
  if (clusterName === "") throw invalid("totem.cluster_name is missing");
  const nodeIds = nodes.map(({ nodeId }) => positive(nodeId, "nodelist.node.nodeid"));
  if (nodeIds.length === 0) throw invalid("nodelist holds no node");
  if (new Set(nodeIds).size !== nodeIds.length)
    throw invalid(`a node id occurs twice in nodelist: ${nodeIds.join(", ")}`);
  const silent = nodes.find(({ addresses }) => addresses.length === 0);
  if (silent !== undefined) throw invalid(`node ${silent.nodeId} has no address`);
  const named = nodes.flatMap(({ nodeId, name }) =>
    nodeId === undefined || name === undefined ? [] : [{ nodeId, name }],
  );
  return { clusterName, configVersion: positive(configVersion, "totem.config_version"), nodeIds, named };
}

function read(text: string) {
  try {
    return readConf(text);
  } catch (error) {
    throw invalid(classify(error).message);
  }
}

function positive(value: number | undefined, what: string): number {
  if (value === undefined || value === 0) throw invalid(`${what} is ${value ?? "missing"}, not a positive number`);
  return value;
}

function invalid(what: string): QuorateError {
  return new QuorateError("ConfigInvalid", `corosync.conf is not written: ${what}`);
}
