/**
 * Records what a release stores, as fixtures/COMMIT.json and a backup repository. It uses every feature of the release
 * on a lab, and then fails a host. Run it once for each release, and never edit the result:
 *
 *     node e2e/compatibility/record.ts COMMIT
 *
 * After a failure the lab "record" stays up, and the same command resumes with the step that failed.
 */
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { API_VERSION } from "../../crds/index.ts";
import { findLab, type Lab, type LabHost, labUp, waitFor } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import {
  type Administrator,
  type Clusters,
  CONTAINER,
  clustersOf,
  createStore,
  HOSTS,
  LAB_OPTIONS,
  MACHINE,
  PATIENCE_MS,
  STORE,
  useAllFeatures,
} from "../scenarios/all-features.ts";
import { type Fixture, fixturePath, repositoryPath, type StoredObject, type StoredOnHost } from "./fixtures.ts";
import { beginStorageMove, startSynchronousGuest, untilInProgress } from "./in-progress.ts";
import { checkOut, installRelease } from "./release.ts";

const STATE = "/var/lib/quorate";
/** These exist only during an operation, so each host keeps copying them to SEEN. */
const TRANSIENT = ["takeover", "moves", "arriving", "handovers", "restores", "sources", "volume-sources"].map(
  (folder) => `${STATE}/${folder}/*`,
);
const SEEN = "/run/seen";
/** Small files, but no keys and no images. */
const FIND_FILES = `find /etc/quorate/keeper.json /etc/corosync/corosync.conf ${STATE} /run/quorate ${SEEN} /srv/btrfs \\
  \\( -name identity -o -name images -o -name live -o -name last -path '/srv/*' -o -name base -o -name versions -o -name '.*' -o -path /run/quorate/backups \\) -prune \\
  -o -type f -size -64k ! -name '*.log' ! -name '*.lock' ! -name '*.psk' -exec grep -Il . {} + 2>/dev/null || true`;
/** Plugin reports whose output stays constant while the cluster runs. */
const REPORTS = ["prove n1", `timeline ${MACHINE}`];
/** Long timeouts, so that load on this machine resets no host. */
const TIMINGS = { tokenMilliseconds: 15_000, ha: { watchdogTimeoutSeconds: 60 } };

async function record(lab: Lab, commit: string): Promise<Fixture> {
  const step = <T>(name: string, action: () => Promise<T>) => once(lab, `${commit}-${name}`, action);
  const installed = new Installed(lab, await step("install", async () => (await installRelease(lab, commit)).image));
  const clusters = clustersOf(lab, await checkOut(commit));
  const { east } = clusters;
  await step("features", () => useAllFeatures(installed, clusters, TIMINGS));
  // Frequent copies would take the processors from the operations.
  await installed.patch("replicationpolicy", "gold", { intervalSeconds: 3600 });
  await installed.patch("mirror", "all", { intervalSeconds: 3600 });
  await step("transient", () => copyTransientFiles(lab));
  await step("kinds", () => applyRemainingKinds(east));
  for (const [index, operation] of operations(clusters).entries()) await step(`operation-${index}`, operation);
  await step("repository", () => recordRepository(east, commit));
  await step("synchronous", () => startSynchronousGuest(installed, east));
  await step("move", () => beginStorageMove(installed, east));
  await step("settled", () => installed.untilRunning(MACHINE, PATIENCE_MS, "n1"));
  await untilInProgress(east);
  const hosts: Fixture["hosts"] = { n1: await step("n1", () => storedOn(lab.host("n1"))) };
  const running = await step("running", () => objectsOf(clusters));

  await step("cut", () => lab.host("n1").cut());
  const hasRecovered = async () => {
    const { status } = await installed.resource();
    return status?.state === "Started" && status.nodeName !== "n1";
  };
  await waitFor(hasRecovered, PATIENCE_MS, "the failover", { intervalMs: 1000 });
  await untilInProgress(east);
  for (const host of lab.hosts.slice(1)) hosts[host.name] = await storedOn(host);
  const reports: Fixture["reports"] = {};
  for (const command of REPORTS) reports[command] = JSON.parse(await east.quorate(`${command} -o json`));
  return { running, recovered: [...(await objectsOf(clusters)), await sessionOf(east)], hosts, reports };
}

/** Runs an action unless the lab has its result from an earlier run. */
async function once<T>(lab: Lab, name: string, action: () => Promise<T>): Promise<T> {
  const file = `${lab.shared}/${name}.json`;
  if (!existsSync(file)) {
    console.error(name);
    writeFileSync(file, JSON.stringify({ result: await action() }));
  }
  return JSON.parse(readFileSync(file, "utf8")).result;
}

async function copyTransientFiles(lab: Lab): Promise<void> {
  const script = `mkdir -p ${SEEN}; while sleep 0.05; do for f in ${TRANSIENT.join(" ")}; do
    [ -f "$f" ] && cp --parents "$f" ${SEEN}; done; done`;
  for (const host of HOSTS) await lab.host(host).run("systemd-run", ["sh", "-c", script.replaceAll("$", "$$$$")]);
}

async function applyRemainingKinds(east: Administrator): Promise<void> {
  const guestSelector = { matchLabels: { tier: "gold" } };
  const schedule = { guestSelector, schedule: "sun 03:00", retention: { last: 2 } };
  await east.apply("SnapshotPolicy", "weekly", schedule);
  await east.apply("BackupPolicy", "weekly", { ...schedule, storeName: STORE });
  await east.apply("HAPolicy", "silver", { guestSelector: { matchLabels: { tier: "silver" } } });
  await east.apply("HAGroup", "first-two", { nodes: [{ name: "n1", priority: 2 }, { name: "n2" }] });
  await east.apply("HARule", "near", { nodeAffinity: { guestNames: ["small"], nodes: [{ name: "n3" }] } });
  const volumes = [{ name: "root", storageName: "trees", size: "2Mi" }];
  await east.apply("GuestTemplate", "small", { resources: { memory: "32Mi" }, machine: {}, volumes });
  await east.apply(
    "Guest",
    "small",
    { initialNodeName: "n3", vmid: 900, template: { name: "small" } },
    { tier: "silver" },
  );
}

/** A session without a user is deleted within seconds. */
async function sessionOf(east: Administrator): Promise<StoredObject> {
  const user = await east.kubectl("auth whoami -o jsonpath={.status.userInfo.username}");
  const spec = { type: "Log", targetName: MACHINE, nodeName: "n1", user, publicKey: "A".repeat(43) };
  const session = { apiVersion: API_VERSION, kind: "ConsoleSession", metadata: { name: "log" }, spec };
  return JSON.parse(await east.kubectl("create -f - -o json --show-managed-fields", JSON.stringify(session)));
}

/** The operations leave the machine on n1, and the container stopped. */
function operations({ east, west }: Clusters): (() => Promise<unknown>)[] {
  const drill = { guestName: MACHINE, readiness: { type: "Console", text: "READY" }, schedule: "yearly" };
  const firstBackup = () => east.kubectl("get backups -o jsonpath={.items[0].metadata.name}");
  return [
    () => east.quorate(`snapshot create ${MACHINE} before-upgrade`),
    () => east.quorate("clone before-upgrade web2"),
    () => east.quorate(`snapshot restore ${MACHINE} before-upgrade --volume records --attach-to web2`),
    () => east.quorate(`migrate ${MACHINE} n3 --live --watch`),
    () => east.quorate(`migrate ${MACHINE} n1 --live --watch`),
    () => west.quorate(`promote ${CONTAINER}`),
    () => east.quorate(`promote ${CONTAINER}`),
    () => east.apply("FailoverTest", "drill", drill),
    () => east.quorate("drill drill"),
    () => east.quorate(`snapshot create ${CONTAINER} first`),
    () => east.quorate(`backup create ${CONTAINER}`),
    () => east.quorate(`stop ${CONTAINER}`),
    () => east.kubectl(`wait guest/${CONTAINER} --for=jsonpath={.status.state}=Stopped --timeout=3m`),
    () => east.quorate("snapshot restore first"),
    async () => east.quorate(`backup restore ${await firstBackup()} --in-place`),
  ];
}

/** Both guests get a few known bytes, and the container loses its programs, to keep the repository small. */
async function recordRepository(east: Administrator, commit: string): Promise<void> {
  const folder = await createStore(east, "sample");
  const [node = "", vmid] = (
    await east.kubectl(`get guest ${CONTAINER} -o jsonpath={.status.nodeName},{.status.vmid}`)
  ).split(",");
  const files = `cd /srv/btrfs/vm-${vmid}-root/live; rm -r bin; echo kept >note; chown 100033:100044 note; chmod 640 note`;
  await east.lab.host(node).run("sh", ["-ec", files]);
  const disk = "of=/srv/btrfs/vm-900-root/live/disk.raw";
  await east.lab.host("n3").run("dd", [disk, "bs=1M", "seek=1", "conv=notrunc,nocreat,fsync"], { input: "kept\n" });
  for (const guest of ["small", CONTAINER]) await east.quorate(`backup create ${guest} --store sample`);
  rmSync(repositoryPath(commit), { recursive: true, force: true });
  cpSync(folder, repositoryPath(commit), { recursive: true });
}

async function objectsOf(clusters: Clusters): Promise<Fixture["running"]> {
  const kinds = "quorate,leases,configmaps --show-managed-fields";
  const lists = await Promise.all([clusters.east, clusters.west].map((site) => site.list<StoredObject>(kinds)));
  return lists.flat().filter(({ metadata }) => metadata.name !== "kube-root-ca.crt");
}

async function storedOn(host: LabHost): Promise<StoredOnHost> {
  const files: Record<string, string> = {};
  const root = await host.livePath("/");
  for (const path of lines(await host.output("sh", ["-c", FIND_FILES])))
    files[path.replace(SEEN, "")] = readFileSync(`${root}${path}`, "utf8");
  const listed = await host.output("zfs", ["list", "-H", "-r", "-t", "all", "-o", "name,origin", "tank/guests"]);
  const rows = lines(listed).map((line) => line.split("\t"));
  const datasets: StoredOnHost["datasets"] = {};
  for (const [name = ""] of rows) {
    const properties = ["get", "-H", "-s", "local,received", "-o", "property,value", "all", name];
    // A job may have removed the snapshot since.
    const { stdout, exitCode } = await host.run("zfs", properties, { exitCodes: [0, 1] });
    if (exitCode === 0) datasets[name] = Object.fromEntries(lines(stdout).map((line) => line.split("\t")));
  }
  const origins = Object.fromEntries(rows.filter(([, origin]) => origin !== "-"));
  const subvolumes = lines(await host.output("btrfs", ["subvolume", "list", "/srv/btrfs"]));
  return { files, datasets, origins, subvolumes: subvolumes.map((line) => line.replace(/^.* path /, "")) };
}

function lines(text: string): string[] {
  return text.split("\n").filter((line) => line !== "");
}

const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error("usage: node e2e/compatibility/record.ts COMMIT");
const lab = findLab("record") ?? (await labUp({ ...LAB_OPTIONS, name: "record" }));
writeFileSync(fixturePath(commit), `${JSON.stringify(await record(lab, commit), undefined, 1)}\n`);
await lab.down();
