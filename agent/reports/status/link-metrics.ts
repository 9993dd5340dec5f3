import type { ClusterNodeStatus } from "../../../crds/index.ts";
import { gauge } from "../../../lib/kube/index.ts";

const peers = gauge(
  "quorate_link_peers",
  "Other hosts that this one reaches on each link of corosync, and those that it does not.",
  ["namespace", "link", "state"],
);

export function setLinkMetrics(namespace: string, links: ClusterNodeStatus["linkStatus"] = []): void {
  peers.reset();
  for (const { number: link, peersUp = 0, peersTotal = 0 } of links) {
    peers.set({ namespace, link, state: "Up" }, peersUp);
    peers.set({ namespace, link, state: "Down" }, peersTotal - peersUp);
  }
}
