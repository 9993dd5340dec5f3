import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "../host/index.ts";

export interface NamedNode {
  readonly nodeId: number;
  readonly name: string;
}

/**
 * Corosync finds its own node first by the name of the host, and only then by its addresses. A host that is called like
 * another node would run as that one, with its id and its votes.
 * @throws QuorateError HostNameTaken
 */
export async function checkHostName(
  host: Host,
  nodes: readonly NamedNode[],
  nodeId: number,
  timeoutMs: number,
): Promise<void> {
  const hostName = (await host.run("uname", ["-n"], { timeoutMs })).stdout.trim();
  const taken = nodeCalled(hostName, nodes);
  const own = nodes.find((node) => node.nodeId === nodeId);
  if (taken === undefined || own === undefined || taken.nodeId === nodeId) return;
  throw new QuorateError(
    "HostNameTaken",
    `this host calls itself "${hostName}", so corosync would take it for node ${taken.name} instead of ${own.name}; nothing is written. ` +
      `If it is ${own.name}, rename it: hostnamectl set-hostname ${own.name}. If it is ${taken.name}, give its agent that --node-name`,
  );
}

/** The node for which corosync takes a host of this name. Undefined: its addresses decide. Capitals count. */
export function nodeCalled(hostName: string, nodes: readonly NamedNode[]): NamedNode | undefined {
  const words = hostName.split(".");
  // The whole name first, then without its last word, and so on.
  for (let length = words.length; length > 0; length -= 1) {
    const found = nodes.find(({ name }) => name === words.slice(0, length).join("."));
    if (found !== undefined) return found;
  }
  return nodes.find(({ name }) => name.split(".", 1)[0] === words[0]);
}
