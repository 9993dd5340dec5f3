/**
 * A cluster with all features in use, for the soak test and the compatibility tests. The hosts n1 to n3 run a machine
 * and a container under HA, with replication and a backup store. Both are mirrored to a second cluster on n4.
 */
import assert from "node:assert/strict";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { quickRepository } from "../../agent/protection/backups/testing/index.ts";
import { API_VERSION, findCondition, type GuestMirror, type ReplicationJob } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, type LabOptions, waitFor } from "../lab/index.ts";
import { type Installed, NAMESPACE } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";

export const LAB_OPTIONS = { hosts: 4, onReset: { reboot: false, delaySeconds: 0 } } satisfies LabOptions;
export const HOSTS = ["n1", "n2", "n3"];
export const MACHINE = "web1";
export const CONTAINER = "ct1";
export const CONTAINER_ADDRESS = "10.6.2.210";
export const STORE = "vault";
/** Six copies at a shorter interval leave two cores no time for anything else. */
export const INTERVAL_SECONDS = 50;
export const PATIENCE_MS = 240_000;

export const TINY = {
  image: "tiny",
  kernel: "tiny-vmlinux",
  initrd: "tiny-initrd",
  // On a slow host, the check of the timer fails with a panic.
  commandLine: "console=ttyS0 quiet no_timer_check",
};

const CHECKOUT = join(import.meta.dirname, "../..");
/** Four hosts keep this machine busy. */
const TIMINGS = { ha: { watchdogTimeoutSeconds: 20 } };

/** The container answers like e2e/lab/witness/records.go. */
const SCRIPTS = {
  init: "trap exit PWR\ntouch /records\nnc -ll -p 7000 -e /sbin/records &\necho READY\nwhile :; do sleep 60 & wait $!; done",
  records: `while read -r verb n; do
  last=$(awk '$1 != NR { exit } { n = NR } END { print n + 0 }' /records)
  if [ "$verb" != write ]; then echo "container $last"
  elif [ "$n" = $((last + 1)) ] && echo "$n" >>/records && sync /records; then echo "$n"
  else echo FAILED; fi
done`,
};

/** The administrator of one cluster. */
export class Administrator {
  readonly lab: Lab;
  readonly namespace: string;
  readonly #checkout: string;

  /** @param checkout has the plugin */
  constructor(lab: Lab, namespace: string, checkout = CHECKOUT) {
    this.lab = lab;
    this.namespace = namespace;
    this.#checkout = checkout;
  }

  kubectl(line: string, input = ""): Promise<string> {
    return this.lab.kubectl(["-n", this.namespace, ...line.split(" ")], { input, timeoutMs: PATIENCE_MS });
  }

  async quorate(line: string): Promise<string> {
    const options = { env: { KUBECONFIG: this.lab.kubeconfig }, timeout: PATIENCE_MS };
    const plugin = join(this.#checkout, "bin/kubectl-quorate");
    return (await execa(plugin, [...line.split(" "), "-n", this.namespace], options)).stdout;
  }

  async list<T>(kinds: string): Promise<T[]> {
    return (JSON.parse(await this.kubectl(`get ${kinds} -o json`)) as { items: T[] }).items;
  }

  async get<T>(kind: string, name: string): Promise<T> {
    return JSON.parse(await this.kubectl(`get ${kind} ${name} -o json`)) as T;
  }

  async apply(kind: string, name: string, spec: object, labels: Record<string, string> = {}): Promise<void> {
    await this.kubectl(
      "apply -f -",
      JSON.stringify({ apiVersion: API_VERSION, kind, metadata: { name, labels }, spec }),
    );
  }
}

export interface Clusters {
  readonly east: Administrator;
  readonly west: Administrator;
}

export function clustersOf(lab: Lab, checkout?: string): Clusters {
  return { east: new Administrator(lab, NAMESPACE, checkout), west: new Administrator(lab, "west", checkout) };
}

/** Returns when both guests run, and each has two copies and a mirror. The machine runs on n1, the container on n2. */
export async function useAllFeatures(installed: Installed, clusters: Clusters, timings = TIMINGS): Promise<void> {
  const { east, west } = clusters;
  await offerContainerImage(installed);
  await createCluster(east, HOSTS, timings);
  await createCluster(west, ["n4"], timings);
  await createStore(east, STORE);
  await createGuests(east);
  const accepted = `--guests ${MACHINE},${CONTAINER} --storage tank,trees --bridge br0 --room 2Gi --allow HostFiles`;
  const addresses = "--address 10.6.0.1,10.6.0.2,10.6.0.3 --peer-address 10.6.0.4";
  for (const guest of [MACHINE, CONTAINER]) await installed.untilRunning(guest, PATIENCE_MS);
  await east.quorate(`peer pair west --peer-namespace west --as east ${addresses} ${accepted}`);
  await east.quorate(`mirror create all ${MACHINE} ${CONTAINER} --interval ${INTERVAL_SECONDS}s --no-wait`);
  await untilCopied(east);
}

/** Waits until each job and mirror has copied what was written from this moment on. */
export async function untilCopied(east: Administrator): Promise<void> {
  const since = systemClock.wallMs();
  const areCurrent = async () => {
    const copies = await east.list<ReplicationJob | GuestMirror>("replicationjobs,guestmirrors");
    assert.equal(copies.length, 2 * HOSTS.length);
    for (const each of copies) {
      const time = Date.parse(
        (each.kind === "GuestMirror" ? each.status?.dataTime : (each as ReplicationJob).status?.lastSyncTime) ?? "",
      );
      assert.ok(time > since, `${each.kind} ${each.metadata.name}: ${findCondition(each, "Ready")?.message}`);
    }
    return true;
  };
  await waitFor(areCurrent, PATIENCE_MS, "current copies", { intervalMs: 2000 });
}

export async function createCluster(site: Administrator, hosts: readonly string[], settings: object): Promise<void> {
  const { namespace } = site;
  await site.kubectl(
    "apply -f -",
    JSON.stringify({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } }),
  );
  if (site.lab.record.agent === "DaemonSet")
    await site.kubectl(`label node ${hosts.join(" ")} --overwrite quorate.dev/cluster-namespace=${namespace}`);
  await site.apply("Cluster", namespace, {
    storages: STORAGES,
    ...settings,
    links: [{ network: "10.6.0.0/24" }, { network: "10.6.1.0/24" }],
  });
  for (const host of hosts) await site.apply("ClusterNode", host, {});
}

/** @returns the repository's folder on this machine */
export async function createStore(site: Administrator, name: string): Promise<string> {
  const folder = join(site.lab.shared, name);
  mkdirSync(folder);
  quickRepository(folder);
  const stringData = { RESTIC_PASSWORD: "correct horse" };
  await site.kubectl(
    "apply -f -",
    JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name }, stringData }),
  );
  await site.apply("BackupStore", name, { secretName: name, folder: { path: `/srv/shared/${name}` } });
  return folder;
}

async function createGuests(east: Administrator): Promise<void> {
  const labels = { tier: "gold" };
  const guestSelector = { matchLabels: labels };
  const machine = {
    initialNodeName: "n1",
    resources: { memory: "96Mi" },
    machine: { ...TINY, networks: [{ name: "lan", bridge: "br0" }] },
    volumes: [
      { name: "root", storageName: "tank", size: "64Mi" },
      { name: "records", storageName: "trees", size: "16Mi" },
    ],
  };
  const networks = [{ name: "eth0", bridge: "br0", address: `${CONTAINER_ADDRESS}/24` }];
  const container = {
    initialNodeName: "n2",
    resources: { memory: "64Mi" },
    container: { image: "busybox", networks },
    volumes: [{ name: "root", storageName: "trees", size: "64Mi" }],
  };
  await east.apply("Guest", MACHINE, machine, labels);
  await east.apply("Guest", CONTAINER, container, labels);
  for (const guest of [MACHINE, CONTAINER]) await east.apply("HAResource", guest, {});
  const replication = { guestSelector, intervalSeconds: INTERVAL_SECONDS, targets: { count: 2 } };
  await east.apply("ReplicationPolicy", "gold", replication);
}

async function offerContainerImage(installed: Installed): Promise<void> {
  const work = mkdtempSync(join(tmpdir(), "quorate-busybox-"));
  const root = join(work, "root");
  for (const folder of ["bin", "sbin", "dev", "proc", "sys", "etc", "root"])
    mkdirSync(join(root, folder), { recursive: true });
  cpSync("/bin/busybox", join(root, "bin/busybox"), { dereference: true });
  for (const applet of ["sh", "sleep", "nc", "awk", "sync", "touch"]) symlinkSync("busybox", join(root, "bin", applet));
  writeFileSync(join(root, "etc/passwd"), "root:x:0:0::/root:/bin/sh\n");
  for (const [name, script] of Object.entries(SCRIPTS)) {
    writeFileSync(join(root, "sbin", name), `#!/bin/sh\nPATH=/bin\n${script}\n`);
    chmodSync(join(root, "sbin", name), 0o755);
  }
  const archive = join(installed.lab.shared, "busybox.tar");
  await execa("tar", ["-cf", archive, "-C", root, "."]);
  rmSync(work, { recursive: true });
  await installed.offerImage("busybox", archive);
}
