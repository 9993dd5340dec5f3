import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type Lab, type LabHost, waitFor } from "../lab/index.ts";
import { Installed, type Manifest } from "../lab/installed/index.ts";
import { processOf, SHARED } from "./shared-guest.ts";
import { TICK, tickRanTwice, writeTickService } from "./tick-service.ts";
import { type ProcessWatch, witnessOf } from "./twice.ts";

/**
 * Three guests: one with disks on shared storage (with the witness), one with disks on the host's own ZFS, and one
 * without a disk.
 */
export const THREE_GUESTS = ["web1", "db1", "tick"] as const;
export type ThreeGuests = (typeof THREE_GUESTS)[number];

/**
 * Installs the chart and applies the examples with three guests under HA, `db1` with a copy on each other node. All
 * run.
 */
export async function installThreeGuests(lab: Lab): Promise<Installed> {
  mkdirSync(join(lab.shared, SHARED), { recursive: true });
  await writeTickService(lab);
  const installed = await Installed.install(lab);
  await applyThreeGuests(installed);
  await installed.untilQuorate(120_000);
  for (const guest of THREE_GUESTS) await installed.untilRunning(guest, 180_000);
  return installed;
}

/** The same manifests as at first, as an administrator has them in a file. */
export async function applyThreeGuests(installed: Installed): Promise<void> {
  await installed.applyExamples(threeGuests);
  await installed.lab.kubectl(["apply", "-f", "-"], {
    input: JSON.stringify({ apiVersion: "v1", kind: "List", items: MORE }),
  });
}

/** The host on which the guest has a process now; undefined: none, or more than one. */
export async function whereItRuns(lab: Lab, guest: ThreeGuests): Promise<LabHost | undefined> {
  const on = lab.hosts.filter((host) => host.isOn());
  const found = await Promise.all(on.map(async (host) => ((await processIn(host, guest)) === "" ? [] : [host])));
  const running = found.flat();
  return running.length === 1 ? running[0] : undefined;
}

/** Where each guest runs, and as which process. Waits until each runs on one host. */
export async function processesOf(lab: Lab): Promise<Record<ThreeGuests, { node: string; pid: string }>> {
  const entries = await Promise.all(
    THREE_GUESTS.map(async (guest) => {
      const host = await waitFor(() => whereItRuns(lab, guest), 60_000, `${guest} to run on one host`);
      return [guest, { node: host.name, pid: await processIn(host, guest) }] as const;
    }),
  );
  return Object.fromEntries(entries) as Record<ThreeGuests, { node: string; pid: string }>;
}

/** The process of a guest on a host; empty when there is none. */
async function processIn(host: LabHost, guest: ThreeGuests): Promise<string> {
  if (guest !== "tick") return processOf(host, guest);
  const pid = await host.output("systemctl", ["show", TICK, "-p", "MainPID", "--value"], { exitCodes: [0, 1] });
  return pid.trim() === "0" ? "" : pid.trim();
}

/** @returns what shows that a guest ran twice, or undefined. */
export function ranTwice(lab: Lab, watch: ProcessWatch): string | undefined {
  if (watch.most > 1) return `${watch.most} processes of one machine at once`;
  if (witnessOf(lab, SHARED).twice !== undefined) return "web1 met itself on its witness disk";
  return tickRanTwice(lab) ? "tick found its lock held" : undefined;
}

/** Waits until the guest is Started and runs on the node, by the objects and by the host. */
export async function untilStartedOn(installed: Installed, guest: ThreeGuests, node: string, deadlineMs = 120_000) {
  await waitFor(
    async () => {
      const { status } = await installed.resource(guest);
      const runs = (await whereItRuns(installed.lab, guest))?.name === node;
      return runs && status?.state === "Started" && status.nodeName === node;
    },
    deadlineMs,
    `${guest} to be Started on ${node}`,
    { intervalMs: 500 },
  );
}

const NAMESPACED = { namespace: "lab" };
const API = "quorate.dev/v1alpha1";

/** Adapts an example manifest: the machine uses shared storage, and so needs no replication jobs. */
function threeGuests(object: Manifest): Manifest | undefined {
  const { spec = {} } = object;
  if (object.kind === "ReplicationJob" || object.kind === "HAGroup") return undefined;
  if (object.kind === "Cluster") {
    const shared = { name: SHARED, type: "Directory", path: `/srv/shared/${SHARED}`, shared: true };
    const storages = (spec.storages as object[] | undefined) ?? [];
    return { ...object, spec: { ...spec, storages: [...storages, shared] } };
  }
  if (object.kind === "Guest") {
    const volumes = [
      { name: "root", storageName: SHARED, size: "64Mi" },
      { name: "witness", storageName: SHARED, size: "1Mi" },
    ];
    return { ...object, spec: { ...spec, volumes } };
  }
  return object.kind === "HAResource" ? { ...object, spec: { state: "Started" } } : object;
}

const job = (target: string) => ({
  apiVersion: API,
  kind: "ReplicationJob",
  metadata: { name: `db1.${target}`, ...NAMESPACED },
  spec: { guestName: "db1", targetNodeName: target, schedule: "*/1" },
});

const underHA = (name: string) => ({
  apiVersion: API,
  kind: "HAResource",
  metadata: { name, ...NAMESPACED },
  spec: { state: "Started" },
});

const MORE = [
  {
    apiVersion: API,
    kind: "Guest",
    metadata: { name: "db1", ...NAMESPACED },
    spec: {
      initialNodeName: "n2",
      resources: { cpu: 1, memory: "96Mi" },
      machine: { driver: "QEMU", image: "tiny", kernel: "tiny-vmlinux", initrd: "tiny-initrd" },
      volumes: [{ name: "root", storageName: "tank", size: "64Mi" }],
    },
  },
  {
    apiVersion: API,
    kind: "Guest",
    metadata: { name: "tick", ...NAMESPACED },
    spec: { initialNodeName: "n3", service: { unit: TICK } },
  },
  underHA("db1"),
  underHA("tick"),
  job("n1"),
  job("n3"),
];
