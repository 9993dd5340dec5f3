import { readFileSync, writeFileSync } from "node:fs";
import { dump, load } from "js-yaml";
import { type LocalControlPlane, startLocalControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import type { Progress } from "../tools/index.ts";
import type { LabHost } from "./host.ts";
import { CONTROL_PLANE_HOSTS } from "./kubeadm.ts";
import type { Lab } from "./lab.ts";
import { CONTROL_PLANE_ADDRESS, hostAddress, SERVICE_CIDR } from "./network.ts";
import type { CommandPrefix } from "./run.ts";
import { controlPlaneName, type LabLayout, type LabRecord } from "./state.ts";
import { waitFor } from "./wait.ts";

const NODES_READY_MS = 180_000;

/** A control plane inside the lab's namespaces; the hosts reach it over link 0. */
export function startControlPlane(lab: string, inside: CommandPrefix, progress: Progress): Promise<LocalControlPlane> {
  return startLocalControlPlane({
    name: controlPlaneName(lab),
    cluster: true,
    persistent: true,
    progress,
    network: {
      commandPrefix: inside,
      bindAddress: "0.0.0.0",
      advertiseAddress: CONTROL_PLANE_ADDRESS,
      serviceCidr: SERVICE_CIDR,
    },
  });
}

/** The addresses of the lab's API servers. */
export function apiAddresses({ controlPlane, hosts }: LabRecord): string[] {
  if (controlPlane !== "hosts") return [CONTROL_PLANE_ADDRESS];
  return Array.from({ length: Math.min(hosts, CONTROL_PLANE_HOSTS) }, (_, index) => hostAddress(index + 1, 0));
}

/**
 * Writes the administrator's kubeconfig for programs on this machine, which reach the API server over a loopback port.
 */
export function writeMachineKubeconfig(inLab: string, files: LabLayout, port: number): void {
  const kubeconfig = load(inLab) as {
    clusters: { cluster: { server: string } }[];
  };
  for (const { cluster } of kubeconfig.clusters) cluster.server = `https://127.0.0.1:${port}`;
  writeFileSync(files.kubeconfig, dump(kubeconfig), { mode: 0o600 });
}

/**
 * Gives a host's kubelet, and its kube-proxy, their identities and starts them. From then on they start with the host.
 */
export async function joinNode(controlPlane: LocalControlPlane, host: LabHost, withProxy: boolean): Promise<void> {
  const users = [
    { program: "kubelet", name: `system:node:${host.name}`, groups: ["system:nodes"] },
    ...(withProxy ? [{ program: "kube-proxy", name: "system:kube-proxy", groups: [] }] : []),
  ];
  await host.waitUntilBooted();
  for (const { program, ...user } of users) {
    const kubeconfig = readFileSync(await controlPlane.kubeconfigFor(user), "utf8");
    await host.writeFile("/etc/kubernetes/ca.crt", controlPlane.authority);
    await host.writeFile(`/etc/kubernetes/${program}.kubeconfig`, kubeconfig);
    await host.run("systemctl", ["start", `${program}.service`]);
  }
}

/** Waits until all hosts are Ready in the eyes of the API server. */
export async function nodesReady(lab: Lab): Promise<void> {
  const condition = '{range .items[*]}{.metadata.name}={.status.conditions[?(@.type=="Ready")].status} {end}';
  const ready = async () => {
    const nodes = (await lab.kubectl(["get", "nodes", `--output=jsonpath=${condition}`])).split(" ");
    return lab.hosts.every((host) => nodes.includes(`${host.name}=True`));
  };
  await waitFor(ready, NODES_READY_MS, `${lab.hosts.length} nodes to be Ready`, { intervalMs: 300 });
}
