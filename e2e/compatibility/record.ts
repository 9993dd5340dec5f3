/**
 * Records what a release stores, as fixtures/COMMIT.json and a backup repository. It uses every feature of the release
 * on a lab, fails a host and brings it back. A second lab forks a guest's history. Run it once for each release, and
 * never edit the result:
 *
 *     node e2e/compatibility/record.ts COMMIT
 *
 * After a failure the lab stays up, and the same command resumes with the step that failed.
 */
import { cpSync, existsSync, rmSync, writeFileSync } from "node:fs";
import { API_VERSION } from "../../crds/index.ts";
import { findLab, type Lab, labUp, waitFor } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import {
  type Administrator,
  type Clusters,
  CONTAINER,
  clustersOf,
  createStore,
  LAB_OPTIONS,
  MACHINE,
  PATIENCE_MS,
  STORE,
  useAllFeatures,
} from "../scenarios/all-features.ts";
import { copyTransientFiles, DATA_KINDS, objectsOf, stepsOn, storedOn, TIMINGS } from "./capture.ts";
import { type Fixture, fixtureOf, fixturePath, type Moment, repositoryPath, type StoredObject } from "./fixtures.ts";
import { PAIR_LAB, recordFork } from "./forked-history.ts";
import { beginStorageMove, sealClones, startSynchronousGuest, untilInProgress } from "./in-progress.ts";
import { checkOut, installRelease } from "./release.ts";

/** Plugin reports whose output stays constant while the cluster runs. */
const REPORTS = ["prove n1", `timeline ${MACHINE}`];

async function record(lab: Lab, commit: string): Promise<Fixture> {
  const step = stepsOn(lab, commit);
  const installed = new Installed(lab, await step("install", async () => (await installRelease(lab, commit)).image));
  const clusters = clustersOf(lab, await checkOut(commit));
  const { east, west } = clusters;
  await step("features", () => useAllFeatures(installed, clusters, TIMINGS));
  // Frequent copies would take the processors from the operations.
  await installed.patch("replicationpolicy", "gold", { intervalSeconds: 3600 });
  await installed.patch("mirror", "all", { intervalSeconds: 3600 });
  await step("transient", () => copyTransientFiles(lab));
  await step("kinds", () => applyRemainingKinds(east));
  for (const [index, operation] of operations(clusters).entries()) await step(`operation-${index}`, operation);
  await step("repository", () => recordRepository(east, commit));
  await step("synchronous", () => startSynchronousGuest(installed, east));
  await step("sealed", () => sealClones(installed, east));
  await step("move", () => beginStorageMove(installed, east));
  await step("settled", () => installed.untilRunning(MACHINE, PATIENCE_MS, "n1"));
  await step("in-progress", () => untilInProgress(east));
  const n1 = await step("n1", () => storedOn(lab.host("n1")));
  const running = await step("running", () => objectsOf([east, west]));

  await step("cut", () => lab.host("n1").cut());
  const { recovered, hosts, reports } = await step("recovered", () => recordFailover(installed, clusters));
  const returned = await step("returned", () => recordReturn(installed, east));
  return { running, recovered, hosts: { n1, ...hosts }, reports, returned };
}

async function recordFailover(installed: Installed, { east, west }: Clusters): Promise<Omit<Fixture, "running">> {
  const hasRecovered = async () => {
    const { status } = await installed.resource();
    return status?.state === "Started" && status.nodeName !== "n1";
  };
  await waitFor(hasRecovered, PATIENCE_MS, "the failover", { intervalMs: 1000 });
  await untilInProgress(east);
  const hosts: Fixture["hosts"] = {};
  for (const host of east.lab.hosts.slice(1)) hosts[host.name] = await storedOn(host);
  const reports: Fixture["reports"] = {};
  for (const command of REPORTS) reports[command] = JSON.parse(await east.quorate(`${command} -o json`));
  return { recovered: [...(await objectsOf([east, west])), await sessionOf(east)], hosts, reports };
}

/** The first run to n1 turns both of the machine's disks there into recovery points. */
async function recordReturn(installed: Installed, east: Administrator): Promise<Moment> {
  const host = east.lab.host("n1");
  await host.powerOff();
  await host.heal();
  await host.powerOn();
  const jobToHost = async () =>
    (await installed.jobs()).find(({ spec, status }) => spec.guestName === MACHINE && status?.targetNodeName === "n1");
  const job = await waitFor(jobToHost, PATIENCE_MS, "a job to n1", { intervalMs: 1000 });
  await installed.replicate(job.metadata.name, PATIENCE_MS);
  await installed.untilRecoveryPoints("n1", 2);
  return { objects: await objectsOf([east], DATA_KINDS), hosts: { n1: await storedOn(host) } };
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

const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error("usage: node e2e/compatibility/record.ts COMMIT");
const save = (fixture: Fixture) => writeFileSync(fixturePath(commit), `${JSON.stringify(fixture, undefined, 1)}\n`);
if (!existsSync(fixturePath(commit))) {
  const lab = findLab("record") ?? (await labUp({ ...LAB_OPTIONS, name: "record" }));
  save(await record(lab, commit));
  await lab.down();
}
if (fixtureOf(commit).fork === undefined) {
  const lab = findLab("record-fork") ?? (await labUp({ ...PAIR_LAB, name: "record-fork" }));
  save({ ...fixtureOf(commit), fork: await recordFork(lab, commit) });
  await lab.down();
}
