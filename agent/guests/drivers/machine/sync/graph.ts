/**
 * The QEMU block graph of a synchronously replicated disk: disk -> both -> (here -> file, link). `link` is the NBD
 * client of the remote copy. `both` uses QEMU's quorum driver, which fails a write unless both children complete it;
 * QEMU then pauses the machine. A mirror job in write-blocking mode would instead acknowledge a failed remote write.
 */
import { QuorateError } from "../../../../../lib/errors.ts";
import { diskNode, filesBelow } from "../block-nodes.ts";
import type { MigrationMonitor } from "../migration/monitor.ts";
import type { DiskNode } from "../migration/running.ts";

/** Name parts of the QEMU block nodes that synchronous replication adds, in the order in which they can be deleted. */
const ROLES = ["root", "both", "here", "null", "link"] as const;

const named = (role: (typeof ROLES)[number] | "job", node: string) => `sync-${role}-${node}`;
const here = (node: string, file: string | undefined) => ({
  driver: "raw",
  "node-name": named("here", node),
  discard: "unmap",
  file,
});

export function syncLinkOf(node: string): string {
  return named("link", node);
}

/** Makes QEMU write to each disk's synchronous copy too. The machine must be paused, and the copies up to date. */
export async function insertQuorums(qmp: MigrationMonitor, disks: readonly DiskNode[]): Promise<void> {
  const files = await filesBelow(qmp);
  for (const { node } of disks) {
    // Add the block node through which QEMU's `quorum` driver will write to the local file. That file is in use until
    // the `blockdev-reopen` below, so point the node at the copy's NBD client for now. With `null-co` as the
    // placeholder, the `quorum` driver would not deallocate zeroed blocks.
    await qmp.run("blockdev-add", here(node, syncLinkOf(node)));
    await qmp.run("blockdev-add", {
      driver: "quorum",
      "node-name": named("both", node),
      children: [named("here", node), syncLinkOf(node)],
      "vote-threshold": 2,
      "read-pattern": "fifo",
      discard: "unmap",
    });
    await qmp.run("blockdev-reopen", { options: [here(node, files.get(node)), diskNode(node, named("both", node))] });
  }
}

export async function hasQuorums(qmp: MigrationMonitor, disks: readonly DiskNode[]): Promise<boolean> {
  const files = await filesBelow(qmp);
  return disks.some(({ node }) => files.has(named("here", node)));
}

/**
 * Stops QEMU from writing to the disks' synchronous copies, and cleans up after an incomplete setup. The caller must
 * pause the machine first if `hasQuorums` is true.
 */
export async function removeQuorums(
  qmp: MigrationMonitor,
  disks: readonly DiskNode[],
  signal: AbortSignal,
): Promise<void> {
  const files = await filesBelow(qmp);
  for (const { node, size } of disks.filter(({ node }) => files.get(node) === named("both", node))) {
    const standIn = named("null", node);
    if (!files.has(standIn)) await qmp.run("blockdev-add", { driver: "null-co", "node-name": standIn, size });
    // `replaceLink` uses a QEMU mirror job to detach the synchronous copy's NBD client. QEMU allows that only if the
    // job starts from a parentless filter node above the client, so add `copy-on-read` as such a filter.
    const root = { driver: "copy-on-read", "node-name": named("root", node), file: syncLinkOf(node) };
    if (!files.has(root["node-name"])) await qmp.run("blockdev-add", root);
    await replaceLink(qmp, node, signal);
    const file = files.get(named("here", node)) ?? "";
    await qmp.run("blockdev-reopen", { options: [diskNode(node, file), here(node, standIn)] });
  }
  const left = await filesBelow(qmp);
  for (const { node } of disks) {
    if ((await jobOf(qmp, node)) !== undefined) await qmp.run("job-dismiss", { id: named("job", node) });
    for (const name of ROLES.map((role) => named(role, node)))
      if (left.has(name)) await qmp.run("blockdev-del", { "node-name": name });
  }
}

/**
 * Replaces a disk's NBD client with a `null-co` block node, using `blockdev-mirror` with `replaces`. The finished job
 * is not dismissed, so that a retry skips the replacement. The simpler commands do not work: `blockdev-reopen` flushes,
 * which fails on a dead connection, and `x-blockdev-change` crashes QEMU 7.2 if the disk has an I/O thread.
 */
async function replaceLink(qmp: MigrationMonitor, node: string, signal: AbortSignal): Promise<void> {
  const id = named("job", node);
  const mirror = { "job-id": id, device: named("root", node), target: named("null", node), replaces: syncLinkOf(node) };
  if ((await jobOf(qmp, node)) === undefined)
    await qmp.run("blockdev-mirror", { ...mirror, sync: "none", "auto-dismiss": false });
  let isCompleting = false;
  await qmp.until(async () => {
    const { status, error } = (await jobOf(qmp, node)) ?? {};
    if (error !== undefined) {
      await qmp.run("job-dismiss", { id });
      throw new QuorateError("QmpRefused", `QEMU does not release the link of ${node}: ${error}`);
    }
    if (status === "ready" && !isCompleting) {
      isCompleting = true;
      await qmp.run("job-complete", { id });
    }
    return status === "concluded";
  }, signal);
}

async function jobOf(qmp: MigrationMonitor, node: string) {
  const jobs = await qmp.run<{ id: string; status: string; error?: string }[]>("query-jobs");
  return jobs.find(({ id }) => id === named("job", node));
}
