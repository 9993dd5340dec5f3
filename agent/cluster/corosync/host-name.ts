import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";

export interface NamedNode {
  readonly nodeId: number;
  readonly name: string;
}

/**
 * Throws if the host name matches another node's name in corosync.conf. Corosync finds its own nodelist entry by host
 * name first, so this host would run with the other node's id and votes.
 * @throws QuorateError HostNameTaken
 */
export async function checkHostName(
  host: Host,
  nodes: readonly NamedNode[],
  nodeId: number,
  timeoutMs: number,
): Promise<void> {
  const hostName = (await host.run("uname", ["-n"], { timeoutMs })).stdout.trim();
  const taken = nodeForHostName(hostName, nodes);
  const own = nodes.find((node) => node.nodeId === nodeId);
  if (taken === undefined || own === undefined || taken.nodeId === nodeId) return;
  throw new QuorateError(
    "HostNameTaken",
    `this host calls itself "${hostName}", so corosync would take it for node ${taken.name} instead of ${own.name}; nothing is written. ` +
      `If it is ${own.name}, rename it: hostnamectl set-hostname ${own.name}. If it is ${taken.name}, give its agent that --node-name`,
  );
}

/** The node that corosync matches to this host name (case-sensitive). If undefined, it matches by address. */
export function nodeForHostName(hostName: string, nodes: readonly NamedNode[]): NamedNode | undefined {
  const labels = hostName.split(".");
  // Try ever shorter host names, as corosync does: `n1.example.com`, `n1.example`, `n1`.
  for (let length = labels.length; length > 0; length -= 1) {
    const found = nodes.find(({ name }) => name === labels.slice(0, length).join("."));
    if (found !== undefined) return found;
  }
  return nodes.find(({ name }) => name.split(".", 1)[0] === labels[0]);
}
