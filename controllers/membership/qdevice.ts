import type { ConfigNode, ConfigQDevice } from "./corosync-config.ts";

/** The user's settings of the QDevice. */
export interface DesiredQDevice {
  /** The QDevice server; absent while the address of the managed corosync-qnetd is unknown. */
  readonly host?: string;
  readonly port: number;
  /** Undefined selects `lms` for an odd number of nodes, and `ffsplit` for an even number. */
  readonly algorithm: "ffsplit" | "lms" | undefined;
  readonly tieBreaker: string;
  readonly allowOddNodes: boolean;
  /** Why the QDevice cannot be added yet. This does not remove one that is already configured. */
  readonly held?: string;
}

export interface QDeviceProblem {
  readonly problem: "OddNodes" | "UnequalVotes" | "NoSuchTieBreaker" | "TooFewNodes" | "NoHost";
  readonly message: string;
}

/** The QDevice for these nodes. Its votes depend on the number of nodes. */
export function deviceFor(desired: DesiredQDevice, nodes: readonly ConfigNode[]): ConfigQDevice | QDeviceProblem {
  const { host, port, tieBreaker } = desired;
  const odd = nodes.length % 2 === 1;
  const algorithm = desired.algorithm ?? (odd ? "lms" : "ffsplit");
  const other = nodes.find(({ votes }) => votes !== 1);
  if (nodes.length < 2) {
    return {
      problem: "TooFewNodes",
      message: "a QDevice needs at least two nodes; it is added when a second node is a member",
    };
  }
  if (other) {
    return {
      problem: "UnequalVotes",
      message: `a QDevice needs every node to have one vote, and ${other.name} has ${other.votes}; set its spec.votes to 1, or remove spec.qdevice`,
    };
  }
  if (odd && !desired.allowOddNodes) {
    return {
      problem: "OddNodes",
      message:
        `a QDevice on an odd number of nodes (${nodes.length}) makes things worse: it gets ${nodes.length - 1} votes, so losing it and one node ` +
        "stops the cluster; add or remove a node, remove spec.qdevice, or set spec.qdevice.allowOddNodes",
    };
  }
  if (/^\d+$/.test(tieBreaker) && !nodes.some(({ nodeId }) => String(nodeId) === tieBreaker)) {
    const ids = nodes.map(({ name, nodeId }) => `${nodeId} (${name})`).join(", ");
    return {
      problem: "NoSuchTieBreaker",
      message: `spec.qdevice.tieBreaker: no node has the id ${tieBreaker}; the ids are ${ids}`,
    };
  }
  if (host === undefined)
    return { problem: "NoHost", message: desired.held ?? "it is not known where corosync-qnetd is" };
  return { host, port, algorithm, tieBreaker, votes: algorithm === "ffsplit" ? 1 : nodes.length - 1 };
}
