/**
 * What replication every 5 seconds costs: guests on one host of a lab, idle and writing, beside the same guests without
 * jobs.
 */
import { readFileSync } from "node:fs";
import { execa } from "execa";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, labProcesses, labUp, waitFor } from "../lab/index.ts";
import { Installed, NAMESPACE } from "../lab/installed/index.ts";
import { sum } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

const WITHIN_MS = 180_000;
const SETTLE_MS = 10_000;
const STEP_MS = 100;
/** The unit of CPU times in /proc. */
const TICKS_PER_SECOND = 100;

/** Writes the time ten times a second while a file exists. It starts no processes. */
const WRITER = `exec 3<>/srv/btrfs/vm-$1-root/live/disk.raw 4<> <(:)
while :; do [ -e /run/writing ] && echo $EPOCHREALTIME >&3; read -t ${STEP_MS / 1000} -u 4; done
`;

export async function intervals({ guests, seconds }: { guests: number; seconds: number }): Promise<void> {
  const lab = await labUp({ hosts: 3, name: "intervals", onReset: { reboot: false, delaySeconds: 0 } });
  try {
    const vmids = Array.from({ length: guests }, (_, i) => 100 + i);
    const installed = await install(lab, vmids);
    const writing = (does: boolean) => lab.host("n1").run(does ? "touch" : "rm", ["/run/writing"]);
    await writing(true);
    const rows = [await measure(lab, "writing, no jobs", seconds)];
    await installed.apply(
      ...vmids.map((vmid) => ({
        kind: "ReplicationJob",
        metadata: { name: `g${vmid}.n2` },
        spec: { guestName: `g${vmid}`, targetNodeName: "n2", intervalSeconds: 5 },
      })),
    );
    const areCopied = async () => (await installed.jobs()).every(({ status }) => status?.lastSyncTime !== undefined);
    await waitFor(areCopied, WITHIN_MS, "the first copies", { intervalMs: 2_000 });
    rows.push(await measure(lab, "writing", seconds));
    await writing(false);
    await systemClock.sleep(SETTLE_MS);
    rows.push(await measure(lab, "idle", seconds));
    printTable(
      `intervals: ${guests} services on btrfs, intervalSeconds 5, ${seconds} s each; ${machine()}`,
      [
        "guests",
        "agent CPU %",
        "its commands %",
        "longest pause ms",
        "most missing s",
        "snapshotted",
        "API writes/min",
      ],
      rows,
    );
  } finally {
    await lab.down();
  }
}

async function install(lab: Lab, vmids: readonly number[]): Promise<Installed> {
  const installed = await Installed.install(lab);
  const host = lab.host("n1");
  await host.run("tee", ["/etc/writer.sh"], { input: WRITER });
  const unit = "[Service]\nExecStart=bash /etc/writer.sh %i\n";
  await host.run("tee", ["/etc/systemd/system/writer@.service"], { input: unit });
  await installed.applyCluster({ storages: [{ name: "trees", type: "Btrfs", path: "/srv/btrfs" }] });
  const own = { initialNodeName: "n1", volumes: [{ name: "root", storageName: "trees", size: "1Mi" }] };
  await installed.apply(
    ...vmids.flatMap((vmid) => {
      const metadata = { name: `g${vmid}` };
      return [
        { kind: "Guest", metadata, spec: { ...own, vmid, service: { unit: `writer@${vmid}.service` } } },
        { kind: "HAResource", metadata, spec: { state: "Started" } },
      ];
    }),
  );
  for (const vmid of vmids) await installed.untilRunning(`g${vmid}`, WITHIN_MS, "n1");
  return installed;
}

/** @returns a row of the table */
async function measure(lab: Lab, name: string, seconds: number): Promise<string[]> {
  await systemClock.sleep(SETTLE_MS);
  const list = "ls -d /srv/btrfs/*/versions/* 2>/dev/null; :";
  const snapshots = async () => (await lab.host("n1").output("sh", ["-c", list])).split("\n");
  const [before, spent, from] = [await snapshots(), agentTicks(lab), systemClock.wallMs() / 1000];
  const writes = await Promise.all(
    ["replicationjobs", "diskinventories", "events"].map((of) => changes(lab, of, seconds)),
  );
  const passed = systemClock.wallMs() / 1000 - from;
  const cpu = agentTicks(lab).map((ticks, i) => ((ticks - (spent[i] ?? 0)) / TICKS_PER_SECOND / passed) * 100);
  const [disks, copies] = await Promise.all([records(lab, "n1", "live"), records(lab, "n2", "versions/*")]);
  const gaps = [...disks.values()].flatMap((times) =>
    times.flatMap((time, i) => (time > from ? [(time - (times[i - 1] ?? time)) * 1000 - STEP_MS] : [])),
  );
  const missing = [...copies].map(([disk, times]) => (disks.get(disk)?.at(-1) ?? 0) - (times.at(-1) ?? 0));
  const taken = (await snapshots()).filter((path) => !before.includes(path));
  const row = [
    name,
    ...cpu.map((percent) => number(percent)),
    number(Math.max(...gaps), 0),
    number(Math.max(...missing)),
    String(new Set(taken.map((path) => path.split("/")[3])).size),
    number((sum(writes) * 60) / seconds, 0),
  ];
  console.error(`${row.join("  ")}  (${machine()})`);
  return row;
}

/** The times that each guest has written, in the last of these folders of its volume. */
async function records(lab: Lab, node: string, folder: string): Promise<Map<string, number[]>> {
  const script = `cd /srv/btrfs; for v in vm-*; do [ -d $v ] && echo $v $(tr -d '\\0' <$(ls -d $v/${folder} | tail -1)/disk.raw); done; :`;
  const rows = (await lab.host(node).output("sh", ["-c", script])).split("\n").map((line) => line.split(" "));
  return new Map(rows.flatMap(([volume = "", ...times]) => (times.length > 0 ? [[volume, times.map(Number)]] : [])));
}

/** How often objects of a kind change in the next seconds. */
async function changes(lab: Lab, kind: string, seconds: number): Promise<number> {
  const args = [`--kubeconfig=${lab.kubeconfig}`, "-n", NAMESPACE, "get", kind, "--watch-only", "-o", "name"];
  const { stdout } = await execa(lab.record.kubectl ?? "kubectl", args, { timeout: seconds * 1000, reject: false });
  return stdout.split("\n").filter((line) => line !== "").length;
}

/** The CPU ticks of n1's agent and of its children: fields 14 to 17 of proc(5) stat. */
function agentTicks(lab: Lab): number[] {
  const read = (pid: number, file: string) => {
    try {
      return readFileSync(`/proc/${pid}/${file}`, "utf8");
    } catch {
      return "";
    }
  };
  const isAgent = (pid: number) =>
    read(pid, "cmdline").includes("quorate.mjs\0agent") && /\bn1\b/.test(read(pid, "cgroup"));
  const stats = labProcesses(lab.name)
    .filter(isAgent)
    .map((pid) =>
      read(pid, "stat")
        .replace(/^.*\) /, "")
        .split(" ")
        .map(Number),
    );
  if (stats.length === 0) throw new Error("no agent runs on n1");
  return [11, 13].map((at) => sum(stats.map((fields) => sum(fields.slice(at, at + 2)))));
}
