/** What the tests and the benchmark do to a control plane that runs on the hosts. */
import assert from "node:assert/strict";
import { API_PORT, type Lab, type LabHost, waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { hostOf, untilOnline } from "./shared-guest.ts";

export const SLOWLY = { intervalMs: 1_000 };
const PKI = "/etc/kubernetes/pki/etcd";

/** Waits for the API server of each machine, for the agents of `members`, and for both controllers. */
export async function untilHealthy(installed: Installed, members = installed.lab.hosts): Promise<void> {
  const { lab } = installed;
  for (const host of lab.hosts) {
    const readiness = `https://127.0.0.1:${API_PORT}/readyz`;
    const isReady = () => host.run("curl", ["--fail", "--silent", "--insecure", readiness]);
    await waitFor(isReady, 300_000, `the API server of ${host.name}`, SLOWLY);
  }
  for (const host of members) await untilOnline(installed, host, 300_000);
  const rollout = ["rollout", "status", "-n", "quorate-system", "deployment/quorate-controllers"];
  await lab.kubectl(rollout, { timeoutMs: 300_000 });
}

/**
 * The worst host to lose: it has the guest, the etcd leader, the leading controller, and the API server that all of
 * Quorate uses.
 */
export async function concentrate(installed: Installed): Promise<LabHost> {
  const { lab } = installed;
  const host = await leadingController(lab);
  if ((await hostOf(installed)) !== host) await installed.migrate("web1", host.name);
  await installed.untilRunning("web1", 120_000, host.name);
  await useApiServerOf(lab, host);
  await waitFor(() => leadsEtcd(lab, host), 60_000, `${host.name} to lead etcd`, SLOWLY);
  assert.equal(await leadingController(lab), host);
  return host;
}

/** Without the cut, the machine's kernel would close the connections of the killed processes. */
export async function pullPlug(host: LabHost): Promise<void> {
  await host.cut();
  await host.powerOff();
}

/** The host of each reset by a watchdog. */
export function resets({ hosts }: Lab): string[] {
  return hosts.flatMap((host) => host.watchdogEvents().flatMap(({ event }) => (event === "expired" ? host.name : [])));
}

async function leadingController(lab: Lab): Promise<LabHost> {
  const field = (namespace: string, object: string, name: string) =>
    lab.kubectl(["get", "-n", namespace, object, `--output=jsonpath={.spec.${name}}`]);
  const [, pod] = (await field("kube-system", "lease/quorate-controllers", "holderIdentity")).split(/[/_]/);
  return lab.host(await field("quorate-system", `pod/${pod}`, "nodeName"));
}

/** Moves all agents and controllers to this host's API server, by blocking the others until they have switched. */
async function useApiServerOf(lab: Lab, host: LabHost): Promise<void> {
  const refuse = `ip daddr != { ${host.address()}, 127.0.0.1 } tcp dport ${API_PORT} reject with tcp reset`;
  const input = `table ip steer {\n chain out {\n type filter hook output priority 0\n ${refuse}\n }\n}\n`;
  const haveMoved = async () => {
    const servers = (await Promise.all(lab.hosts.map(serversInUse))).flat();
    return servers.every((server) => server === host.address());
  };
  await Promise.all(lab.hosts.map((each) => each.run("nft", ["-f", "-"], { input })));
  try {
    await waitFor(haveMoved, 90_000, `all to use the API server of ${host.name}`, { intervalMs: 300 });
  } finally {
    await Promise.all(lab.hosts.map((each) => each.run("nft", ["delete", "table", "ip", "steer"])));
  }
}

/** The addresses that the host's agent and controller are connected to; `none` for one without a connection. */
async function serversInUse(host: LabHost): Promise<string[]> {
  const pids = (await host.output("pgrep", ["-f", "^/opt/quorate/.* (agent|controllers)( |$)"])).split("\n");
  const sockets = await host.output("ss", ["-Htnp", "state", "established", `dport = :${API_PORT}`]);
  return pids.flatMap((pid) => {
    const found = [...sockets.matchAll(new RegExp(`([\\d.]+):${API_PORT} .*pid=${pid},`, "g"))];
    return found.length === 0 ? "none" : found.map(([, address = ""]) => address);
  });
}

/** Whether the host leads etcd. If not, requests a leadership transfer to it. */
async function leadsEtcd(lab: Lab, host: LabHost): Promise<boolean> {
  const { header, leader } = await askEtcd(host, "status", {});
  if (header.member_id === leader) return true;
  // Only the leader accepts this.
  await Promise.any(lab.hosts.map((each) => askEtcd(each, "transfer-leadership", { targetID: header.member_id })));
  return false;
}

async function askEtcd(host: LabHost, call: string, body: object) {
  const identity = ["--cacert", `${PKI}/ca.crt`, "--cert", `${PKI}/peer.crt`, "--key", `${PKI}/peer.key`];
  const request = ["--data", JSON.stringify(body), `https://127.0.0.1:2379/v3/maintenance/${call}`];
  const answer = await host.output("curl", ["--fail", "--silent", ...identity, ...request]);
  return JSON.parse(answer) as { header: { member_id: string }; leader: string };
}
