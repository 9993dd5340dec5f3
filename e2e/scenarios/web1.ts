/** What the scenarios of snapshots and backups share: the guest of the examples, on ZFS and btrfs. */
import { afterEach } from "node:test";
import { type Lab, waitFor } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";
import type { Scene } from "./scene.ts";

/** The guest's replication job. Its schedule is weekly, so tests trigger the runs. */
export const JOB = "web1.n2";

const CHANGES: Record<string, object> = {
  Cluster: { storages: STORAGES },
  Guest: {
    vmid: 100,
    volumes: [
      { name: "root", storageName: "tank", size: "64Mi" },
      { name: "witness", storageName: "trees", size: "4Mi" },
    ],
  },
  HAResource: { failback: "Never" },
  ReplicationJob: { schedule: "sun 03:00" },
};

export async function installWeb1(lab: Lab): Promise<Installed> {
  const installed = await Installed.install(lab);
  await installed.applyExamples((object) => {
    if (object.kind === "ReplicationJob" && object.metadata.name !== JOB) return undefined;
    return object.kind in CHANGES ? { ...object, spec: { ...object.spec, ...CHANGES[object.kind] } } : object;
  });
  await installed.untilRunning("web1", 180_000, "n1");
  return installed;
}

export function until(what: string, holds: () => Promise<boolean>, ms = 90_000): Promise<unknown> {
  return waitFor(holds, ms, what, { intervalMs: 1_000 });
}

/** Types a line into a guest's console, once it runs. */
export async function typeInto({ lab, installed }: Scene, guest: string, line: string): Promise<string> {
  return installed.inGuest(lab.host(await installed.untilRunning(guest, 90_000)), guest, line, 90_000);
}

export async function stop(installed: Installed, guest: string): Promise<void> {
  await installed.plugin("stop", guest);
  await until(`${guest} to stop`, async () => (await installed.guest(guest)).status?.state === "Stopped");
}

/** The metrics of all controller replicas, which use the hosts' network. */
export async function controllerMetrics({ lab }: Scene): Promise<string> {
  const script = "exec 3<>/dev/tcp/127.0.0.1/8080; printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3";
  return (await Promise.all(lab.hosts.map((host) => host.output("bash", ["-c", script]).catch(() => "")))).join("\n");
}

/** After a step that failed, prints the objects of these kinds and the end of the logs. */
export function explainFailures(installed: () => Installed, kinds: string, readLogs = podLogs): void {
  afterEach(async (t) => {
    if (!("passed" in t) || t.passed) return;
    if ("error" in t) console.log(`FAILED: ${t.error}`);
    const { lab } = installed();
    console.log(`${t.name}:\n${await lab.kubectl(["get", kinds, "-A", "-o", "yaml"]).catch(String)}`);
    console.log(await readLogs(lab).catch(String));
  });
}

function podLogs(lab: Lab): Promise<string> {
  return lab.kubectl(["logs", "-n", "quorate-system", "-l", "app.kubernetes.io/name=quorate", "--tail=25", "--prefix"]);
}
