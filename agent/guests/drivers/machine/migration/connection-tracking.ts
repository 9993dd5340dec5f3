/**
 * With br_netfilter, a host tracks its guests' TCP connections, and keeps the entries when a guest leaves. When the guest
 * returns, its packets are outside the recorded window. They count as INVALID, which kube-proxy and most firewalls drop.
 */
import type { Host } from "../../../../host/index.ts";

const FILTERS = ["iptables", "ip6tables"].map((family) => `/proc/sys/net/bridge/bridge-nf-call-${family}`);
const LIBERAL = "nf_conntrack_tcp_be_liberal";
/** If this sysctl is off, conntrack rejects the TCP connections that a guest opened before it migrated here. */
const LOOSE = "nf_conntrack_tcp_loose";
const FOLDER = "/proc/sys/net/netfilter";
const BRIEFLY = { timeoutMs: 15_000, exitCodes: [0, 1] };

/**
 * Turns off conntrack's TCP window check, which would break the connections of a guest that migrates back to this host.
 * A failure does not stop the migration; `trackingObstacles` reports it.
 */
export async function acceptReturningConnections(host: Host): Promise<void> {
  if (await lacks(host, LIBERAL)) await host.run("tee", [`${FOLDER}/${LIBERAL}`], { ...BRIEFLY, input: "1" });
}

/** The sysctls that an administrator must set, so that connections survive live migrations to this host. */
export async function trackingObstacles(host: Host): Promise<string[]> {
  const isReadOnly = async () => (await host.run("test", ["-w", `${FOLDER}/${LIBERAL}`], BRIEFLY)).exitCode !== 0;
  return [
    ...((await lacks(host, LIBERAL)) && (await isReadOnly()) ? [LIBERAL] : []),
    ...((await lacks(host, LOOSE)) ? [LOOSE] : []),
  ].map((name) => `net.netfilter.${name}=1`);
}

async function lacks(host: Host, setting: string): Promise<boolean> {
  const read = async (path: string) => String(await host.readFile(path)).trim();
  return (await read(`${FOLDER}/${setting}`)) === "0" && (await Promise.all(FILTERS.map(read))).includes("1");
}
