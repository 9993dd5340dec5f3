/**
 * A cluster of three hosts with their own kernels, and a storage of each kind. With QUORATE_LAB=name, the scenarios use
 * that running lab, and leave it up with their guests. Each scenario can be selected alone, by its name.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach } from "node:test";
import { type ClusterNode, findCondition } from "../../../crds/index.ts";
import { findLab, type Lab, type LabHost, labUp, OWN_KERNEL_TIMINGS, waitFor } from "../../lab/index.ts";
import { Installed, NAMESPACE } from "../../lab/installed/index.ts";
import { Administrator, createCluster, createStore, HOSTS, STORE } from "../all-features.ts";
import { STORAGES } from "../lab-volume.ts";
import { explainFailures } from "../web1.ts";
import { installAgent, installControllers, lastLogs } from "./install.ts";

export const PATIENCE_MS = 480_000;
const KEY_FILE = "/etc/zfs/guests.key";

export const SETTINGS = {
  ...OWN_KERNEL_TIMINGS,
  storages: [
    ...STORAGES,
    { name: "blocks", type: "ZFS", dataset: "tank/blocks", volumeFormat: "Block" },
    { name: "secret", type: "ZFS", dataset: "tank/secret", keyFile: KEY_FILE },
  ],
};

const CREATE_STORAGES = `zfs create -p -o mountpoint=none tank/blocks; zfs create -p -o mountpoint=/srv/secret tank/secret
umask 077; echo "correct horse" >${KEY_FILE}; sync`;

/** Waits for a condition, polling slowly to leave the CPUs to the hosts. */
export function until<T>(what: string, holds: () => Promise<T>): Promise<NonNullable<Exclude<T, false>>> {
  return waitFor(holds, PATIENCE_MS, what, { intervalMs: 3_000 });
}

export function shell(host: LabHost, script: string): Promise<string> {
  return host.output("sh", ["-ec", script], { timeoutMs: PATIENCE_MS });
}

export class OwnCluster extends Administrator {
  readonly installed: Installed = new Installed(this.lab, "");

  override async quorate(line: string): Promise<string> {
    return (await this.installed.startPlugin(line.split(" "), { timeout: PATIENCE_MS })).stdout;
  }

  async has(object: string): Promise<boolean> {
    return (await this.kubectl(`get ${object} --ignore-not-found -o name`)) !== "";
  }

  /** Powers all hosts on, and waits for their agents. */
  async powerOn(): Promise<void> {
    await Promise.all(this.lab.hosts.map((host) => host.powerOn()));
    const isOnline = (node: ClusterNode) =>
      node.status?.state === "Online" && findCondition(node, "AgentReady")?.status === "True";
    await until("all nodes to be online", async () => (await this.list<ClusterNode>("clusternodes")).every(isOnline));
  }
}

async function install(cluster: OwnCluster): Promise<void> {
  const { lab } = cluster;
  // The store is created last.
  if (existsSync(join(lab.shared, STORE))) return;
  await Promise.all(lab.hosts.map((host) => shell(host, CREATE_STORAGES)));
  await installControllers(lab);
  await createCluster(cluster, HOSTS, SETTINGS);
  await Promise.all(HOSTS.map((host) => installAgent(lab, host)));
  await createStore(cluster, STORE);
}

/** Sets the cluster up for the calling suite. Each scenario begins with all hosts online. */
export function ownCluster(): () => OwnCluster {
  const name = process.env.QUORATE_LAB;
  let lab: Lab | undefined;
  const cluster = () => {
    if (lab === undefined) throw new Error(`lab "${name ?? "own-kernel"}" is not up`);
    return new OwnCluster(lab, NAMESPACE);
  };
  before(async () => {
    lab =
      name === undefined
        ? await labUp({ name: "own-kernel", hosts: 3, kernel: "own", agent: "SystemdUnit" })
        : findLab(name);
    await install(cluster());
  });
  beforeEach(() => cluster().powerOn());
  explainFailures(
    () => cluster().installed,
    "clusters,clusternodes,guests,haresources,replicationjobs,migrations",
    lastLogs,
  );
  after(() => (name === undefined ? lab?.down() : undefined));
  return cluster;
}
