/**
 * Records what a release stores, as fixtures/COMMIT.json. It runs the release's examples on a lab, through replication and a failover. Run it
 * once for each release, and never edit the result:
 *
 *     node e2e/compatibility/record.ts COMMIT
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { type Lab, type LabHost, labUp, waitFor } from "../../lab/index.ts";
import type { Installed } from "../../lab/installed/index.ts";
import { type Fixture, fixturePath, type StoredOnHost } from "./fixtures.ts";
import { checkOut, FIRST, installRelease } from "./release.ts";

/** State, but no keys and no images. */
const FILES = [
  "/etc/quorate/keeper.json",
  "/etc/corosync/corosync.conf",
  "/var/lib/quorate/*.json",
  "/var/lib/quorate/guests/*",
  "/var/lib/quorate/takeover/*",
  "/run/quorate/*.json",
  "/run/quorate/keeper.sock.*",
];
/** Those that do not change while the cluster runs on. */
const REPORTS = [
  ["prove", "n1"],
  ["timeline", "web1"],
];

async function record(lab: Lab, commit: string): Promise<Fixture> {
  const installed = await installRelease(lab, commit);
  await installed.applyExamples();
  await installed.untilQuorate(240_000);
  await installed.untilRunning("web1", 240_000, "n1");
  const jobs = await installed.kubectl(["get", "replicationjobs", "-o", "jsonpath={.items[*].metadata.name}"]);
  for (const job of jobs.trim().split(" ").reverse()) await installed.replicate(job, 120_000);
  const source = await storedOn(lab.host("n1"));
  const running = await objectsOf(installed);

  // The mark of a take-over exists only until the guest has started.
  const copyMarks = "until cp /var/lib/quorate/takeover/lab.web1 /run/mark 2>/dev/null; do sleep 0.05; done";
  await lab.host("n2").run("systemd-run", ["sh", "-c", copyMarks]);
  await lab.host("n1").cut();
  await installed.untilRunning("web1", 240_000, "n2");
  const isStarted = async () => (await installed.resource()).status?.state === "Started";
  await waitFor(isStarted, 60_000, "the HAResource to be started", { intervalMs: 500 });
  const hosts = { n1: source, n2: await storedOn(lab.host("n2")), n3: await storedOn(lab.host("n3")) };
  const mark = await lab.host("n2").output("sh", ["-c", "cat /run/mark || true"]);
  if (mark !== "") hosts.n2.files["/var/lib/quorate/takeover/lab.web1"] = mark;
  const recovered = await objectsOf(installed);
  const reports = commit === FIRST ? {} : await reportsOf(lab, commit);
  return { running, recovered, hosts, reports };
}

async function objectsOf(installed: Installed): Promise<Fixture["running"]> {
  const list = await installed.kubectl(["get", "quorate,leases,configmaps", "-o", "json", "--show-managed-fields"]);
  const { items } = JSON.parse(list) as { items: Fixture["running"] };
  return items.filter(({ metadata }) => metadata.name !== "kube-root-ca.crt");
}

async function storedOn(host: LabHost): Promise<StoredOnHost> {
  const paths = await host.output("sh", ["-c", `ls -d ${FILES.join(" ")} 2>/dev/null || true`]);
  const files: Record<string, string> = {};
  for (const path of lines(paths)) files[path] = (await host.run("cat", [path])).stdout;
  const names = lines(await host.output("zfs", ["list", "-H", "-r", "-t", "all", "-o", "name", "tank/guests"]));
  const datasets: StoredOnHost["datasets"] = {};
  for (const name of names) {
    const set = await host.output("zfs", ["get", "-H", "-s", "local,received", "-o", "property,value", "all", name]);
    datasets[name] = Object.fromEntries(lines(set).map((line) => line.split("\t")));
  }
  return { files, datasets };
}

/** What the release's plugin prints for programs, by its arguments. */
async function reportsOf(lab: Lab, commit: string): Promise<Fixture["reports"]> {
  const plugin = join(await checkOut(commit), "bin/kubectl-quorate");
  const reports: Fixture["reports"] = {};
  for (const args of REPORTS) {
    const options = { env: { KUBECONFIG: lab.kubeconfig }, reject: false };
    const { stdout, stderr } = await execa(plugin, [...args, "-n", "lab", "-o", "json"], options);
    if (stdout === "") process.stderr.write(`${args.join(" ")} is not recorded: ${stderr}\n`);
    else reports[args.join(" ")] = JSON.parse(stdout);
  }
  return reports;
}

function lines(text: string): string[] {
  return text.split("\n").filter((line) => line !== "");
}

const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error("usage: node e2e/compatibility/record.ts COMMIT");
const lab = await labUp({ hosts: 3, name: "record", onReset: { reboot: false, delaySeconds: 0 } });
try {
  writeFileSync(fixturePath(commit), `${JSON.stringify(await record(lab, commit), undefined, 1)}\n`);
} finally {
  await lab.down();
}
