/**
 * Copies a running machine's disks with QEMU mirror jobs, which never make the guest wait for the network.
 * 1. A job to a null device is started and paused ("held"), so that its dirty bitmap tracks all later writes.
 * 2. The caller takes a storage snapshot, and sends it to the target.
 * 3. An NBD connection to the target replaces the null device, and the job sends only the dirty blocks.
 */

import { QuorateError } from "../../../../../lib/errors.ts";
import { filesBelow, viewOf } from "../block-nodes.ts";
import type { MigrationMonitor } from "./monitor.ts";
import type { DiskNode } from "./running.ts";

/**
 * The block size of a QEMU mirror job's dirty bitmap, which takes 32 MiB of memory per TiB of disk. With QEMU's default
 * of 64 KiB, scattered writes cause ten times as much data to be copied.
 */
const GRANULARITY = 4096;
const PREFIX = "move-";
/** Name parts of the helper block nodes of a QEMU mirror job, in the order in which they can be deleted. */
const NODES = ["out", "link", "null", "old"] as const;

interface Job {
  readonly id: string;
  readonly status: string;
  readonly error?: string;
  readonly "current-progress": number;
  readonly "total-progress": number;
}

interface BlockNode {
  readonly "node-name": string;
  readonly "dirty-bitmaps"?: readonly { readonly name?: string; readonly count: number }[];
}

const named = (role: (typeof NODES)[number] | "job", node: string) => `${PREFIX}${role}-${node}`;
const out = (node: string, file: string) => ({
  driver: "raw",
  "node-name": named("out", node),
  file,
  discard: "unmap",
});

export async function holdMirrors(
  qmp: MigrationMonitor,
  disks: readonly DiskNode[],
  signal: AbortSignal,
): Promise<void> {
  for (const { node, size } of disks) {
    await qmp.run("blockdev-add", { driver: "null-co", "node-name": named("null", node), size });
    await startMirror(qmp, node, named("null", node), "none");
  }
  await qmp.until(() => allAre(qmp, "ready"), signal);
  for (const { node } of disks) await qmp.run("job-pause", { id: named("job", node) });
  await qmp.until(() => allAre(qmp, "standby"), signal);
}

async function startMirror(qmp: MigrationMonitor, node: string, to: string, sync: "none" | "full"): Promise<void> {
  await qmp.run("blockdev-add", out(node, to));
  // QEMU mirrors only a node that has no other node above it.
  const hasView = (await nodes(qmp)).some((each) => each["node-name"] === viewOf(node));
  await qmp.run("blockdev-mirror", {
    "job-id": named("job", node),
    device: hasView ? viewOf(node) : node,
    target: named("out", node),
    sync,
    granularity: GRANULARITY,
    "auto-dismiss": false,
    // Pause the mirror job on a write error: QEMU 7.2 crashes if a job fails just when the machine is being paused.
    "on-target-error": "stop",
  });
}

export async function allAre(qmp: MigrationMonitor, status: "ready" | "standby"): Promise<boolean> {
  return (await soundJobs(qmp)).every((job) => job.status === status);
}

/**
 * Starts copying the disk `node` to the migration target's NBD server, which `socket` leads to.
 * @param isHeld whether a paused mirror job has tracked the disk's writes. If not, the whole disk is sent
 */
export async function connectMirror(
  qmp: MigrationMonitor,
  node: string,
  socket: string,
  isHeld: boolean,
): Promise<void> {
  const server = { type: "unix", path: socket };
  const options = { discard: "unmap", cache: { "no-flush": true } };
  await qmp.run("blockdev-add", { driver: "nbd", "node-name": linkOf(node), server, export: node, ...options });
  await mirrorToLink(qmp, node, isHeld);
}

/** The name of the QEMU block node that is the destination of a disk's mirror job. `dropMirrors` removes it. */
export function linkOf(node: string): string {
  return named("link", node);
}

/**
 * Copies the disk `node` to the QEMU block node `link` with a mirror job.
 * @param isHeld whether a paused job has tracked the disk's writes. If so, only the written blocks are copied
 */
export async function mirrorToLink(
  qmp: MigrationMonitor,
  node: string,
  isHeld: boolean,
  link = linkOf(node),
): Promise<void> {
  if (!isHeld) return startMirror(qmp, node, link, "full");
  await qmp.run("blockdev-reopen", { options: [out(node, link)] });
  await qmp.run("blockdev-del", { "node-name": named("null", node) });
  await qmp.run("job-resume", { id: named("job", node) });
}

/**
 * The bytes that the QEMU mirror jobs have yet to copy. Takes the larger of two estimates, because the dirty bitmaps
 * omit writes in flight, and a job's progress counters are stale after it was paused.
 */
export async function bytesLeft(qmp: MigrationMonitor): Promise<number> {
  const jobs = await soundJobs(qmp);
  if (jobs.length === 0) return 0;
  const dirty = dirtyBytes(await nodes(qmp));
  return Math.max(dirty, ...jobs.map((job) => job["total-progress"] - job["current-progress"]));
}

/** The mirror progress of each disk. A job that has no total yet counts as having the whole disk left. */
export async function progressOf(qmp: MigrationMonitor, disks: readonly DiskNode[]) {
  const [jobs, all] = [await soundJobs(qmp), await nodes(qmp)];
  return disks.map(({ node, size }) => {
    const job = jobs.find(({ id }) => id === named("job", node));
    if (job === undefined) throw mirrorFailed(undefined);
    const totalBytes = job["total-progress"] || (job.status === "ready" ? 0 : size);
    const dirty = dirtyBytes(all.filter((each) => [node, viewOf(node)].includes(each["node-name"])));
    const sentBytes = job["current-progress"];
    return { leftBytes: Math.max(dirty, totalBytes - sentBytes), totalBytes, sentBytes };
  });
}

/** Waits until the QEMU mirror jobs have copied everything. Pauses them briefly, to rule out writes in flight. */
export async function drainMirrors(
  qmp: MigrationMonitor,
  disks: readonly DiskNode[],
  signal: AbortSignal,
): Promise<void> {
  await qmp.until(async () => {
    if (!(await allAre(qmp, "ready")) || dirtyBytes(await nodes(qmp)) > 0) return false;
    for (const { node } of disks) await qmp.run("job-pause", { id: named("job", node) });
    try {
      await qmp.until(() => allAre(qmp, "standby"), signal);
      return dirtyBytes(await nodes(qmp)) === 0;
    } finally {
      for (const { node } of disks) await qmp.run("job-resume", { id: named("job", node) });
    }
  }, signal);
}

function dirtyBytes(of: readonly BlockNode[]): number {
  const bitmaps = of.flatMap((node) => node["dirty-bitmaps"] ?? []);
  return bitmaps.reduce((sum, { name, count }) => sum + (name === undefined ? count : 0), 0);
}

/**
 * Completes the QEMU mirror jobs while the guest is paused. Leaves their NBD connections open until the target stops
 * its NBD server: QEMU 7.2 aborts when a client disconnects from a disk that has an I/O thread.
 */
export async function finishMirrors(
  qmp: MigrationMonitor,
  disks: readonly DiskNode[],
  signal: AbortSignal,
): Promise<void> {
  if (disks.length === 0) return;
  await soundJobs(qmp);
  // Despite its name, `block-job-cancel` lets a ready QEMU mirror job send its last blocks. `job-cancel` drops them.
  await Promise.all(disks.map(({ node }) => qmp.run("block-job-cancel", { device: named("job", node) })));
  await qmp.until(async () => {
    const [jobs] = await Promise.all([ownJobs(qmp), requireWritten(qmp)]);
    const failed = jobs.find(({ error }) => error !== undefined);
    if (failed !== undefined || jobs.length !== disks.length) throw mirrorFailed(failed);
    return jobs.every(({ status }) => status === "concluded");
  }, signal);
}

/**
 * Adds a reference to each disk's `file` block node, so that `blockdev-reopen` does not free it. QEMU 7.2 would abort
 * if the freed node had an I/O thread. `dropMirrors` removes the references.
 */
export async function retainFiles(qmp: MigrationMonitor, disks: readonly DiskNode[]): Promise<void> {
  const files = await filesBelow(qmp);
  for (const { node } of disks)
    await qmp.run("blockdev-add", { driver: "raw", "node-name": named("old", node), file: files.get(node) });
}

/** Removes QEMU's mirror jobs and their block nodes. Close the NBD sockets first: a stalled job cannot be cancelled. */
export async function dropMirrors(qmp: MigrationMonitor, signal: AbortSignal): Promise<void> {
  // Ignore a failed cancel: the job may have ended by itself meanwhile.
  for (const { id } of await ownJobs(qmp))
    await qmp.run("block-job-cancel", { device: id, force: true }).catch(() => {});
  await qmp.until(async () => (await ownJobs(qmp)).every(({ status }) => status === "concluded"), signal);
  for (const { id } of await ownJobs(qmp)) await qmp.run("job-dismiss", { id });
  const names = (await nodes(qmp)).map((node) => node["node-name"]);
  for (const role of NODES)
    for (const name of names.filter((each) => each.startsWith(named(role, ""))))
      await qmp.run("blockdev-del", { "node-name": name });
}

async function ownJobs(qmp: MigrationMonitor): Promise<Job[]> {
  return (await qmp.run<Job[]>("query-jobs")).filter(({ id }) => id.startsWith(PREFIX));
}

async function soundJobs(qmp: MigrationMonitor): Promise<Job[]> {
  const [jobs] = await Promise.all([ownJobs(qmp), requireWritten(qmp)]);
  const ended = jobs.find(({ status }) => status === "concluded");
  if (ended !== undefined) throw mirrorFailed(ended);
  return jobs;
}

async function requireWritten(qmp: MigrationMonitor): Promise<void> {
  const jobs = await qmp.run<{ device: string; "io-status": string }[]>("query-block-jobs");
  const status = jobs.find((job) => job.device.startsWith(PREFIX) && job["io-status"] !== "ok")?.["io-status"];
  if (status !== undefined) throw mirrorFailed({ error: status === "nospace" ? "no space left" : "a write failed" });
}

function nodes(qmp: MigrationMonitor): Promise<BlockNode[]> {
  return qmp.run("query-named-block-nodes", { flat: true });
}

function mirrorFailed(job: Pick<Job, "error"> | undefined): QuorateError {
  const why = job?.error ?? "its job was ended";
  return new QuorateError(
    "StreamBroken",
    `a disk could not be copied: ${why}; check the link and the target's storage`,
  );
}
