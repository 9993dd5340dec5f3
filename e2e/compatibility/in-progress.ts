/** Operations that last while record.ts records. The failure of n1 does not end them. */
import {
  type DiskInventory,
  findCondition,
  type Guest,
  IN_SYNC,
  isSealed,
  type ReplicationJob,
} from "../../crds/index.ts";
import { waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { type Administrator, PATIENCE_MS, TINY } from "../scenarios/all-features.ts";

const [SYNCHRONOUS, SEALED, MOVED] = ["db1", "db2", "moved"];

/** The machine db1 on n3 gets a volume by hot-plug. Its job to n2 then has a clone on ZFS and one on btrfs. */
export async function startSynchronousGuest(installed: Installed, east: Administrator): Promise<void> {
  const root = { name: "root", storageName: "tank", size: "64Mi" };
  // On a busy machine, the timer check of an emulated kernel panics.
  const machine = { ...TINY, hotPlug: "Enabled" };
  const spec = { initialNodeName: "n3", vmid: 910, resources: { memory: "96Mi" }, machine, volumes: [root] };
  const job = await startReplicated(installed, east, SYNCHRONOUS, spec, "n2");
  const inGuest = (line: string) => installed.inGuest(east.lab.host("n3"), SYNCHRONOUS, line, PATIENCE_MS);
  await inGuest("test ! -b /dev/vdb");
  await east.quorate(`snapshot create ${SYNCHRONOUS} deleted`);
  await east.kubectl("delete guestsnapshot deleted");
  await installed.patch("guest", SYNCHRONOUS, {
    volumes: [root, { name: "extra", storageName: "trees", size: "8Mi" }],
  });
  await inGuest("test -b /dev/vdb");
  await installed.patch("replicationjob", job, { mode: "Synchronous" });
}

/** The machine db2 on n3 has a synchronous job to n2, which is then suspended. That leaves sealed clones on both storages. */
export async function sealClones(installed: Installed, east: Administrator): Promise<void> {
  const volumes = [
    { name: "root", storageName: "tank", size: "64Mi" },
    { name: "extra", storageName: "trees", size: "8Mi" },
  ];
  const spec = { initialNodeName: "n3", vmid: 930, resources: { memory: "96Mi" }, machine: TINY, volumes };
  const job = await startReplicated(installed, east, SEALED, spec, "n2");
  await installed.patch("replicationjob", job, { mode: "Synchronous" });
  await east.kubectl(`wait replicationjob/${job} --for=condition=${IN_SYNC} --timeout=3m`);
  await installed.inGuest(east.lab.host("n3"), SEALED, "echo sealed >/data/note; sync", PATIENCE_MS);
  await installed.patch("replicationjob", job, { suspend: true });
  const areSealed = async () => {
    const { disks = [] } = (await east.get<DiskInventory>("diskinventory", "n2")).status ?? {};
    return disks.filter((disk) => disk.vmid === spec.vmid && isSealed(disk) && !disk.syncId).length === volumes.length;
  };
  await waitFor(areSealed, PATIENCE_MS, "sealed clones", { intervalMs: 2000 });
}

/** A volume on n2 moves from btrfs to ZFS. The job's bandwidth makes its copy to n3 take 20 minutes. */
export async function beginStorageMove(installed: Installed, east: Administrator): Promise<void> {
  const root = { name: "root", storageName: "trees", size: "128Mi" };
  const spec = { initialNodeName: "n2", vmid: 920, resources: { memory: "32Mi" }, machine: {}, volumes: [root] };
  const job = await startReplicated(installed, east, MOVED, spec, "n3");
  const fill = ["if=/dev/urandom", "of=/srv/btrfs/vm-920-root/live/disk.raw", "bs=1M", "seek=1", "count=120"];
  await east.lab.host("n2").run("dd", [...fill, "conv=notrunc,nocreat,fsync"], { timeoutMs: PATIENCE_MS });
  await installed.replicate(job, PATIENCE_MS);
  await installed.patch("replicationjob", job, { bandwidth: "100k" });
  await installed.patch("guest", MOVED, { volumes: [{ ...root, storageName: "tank" }] });
}

/** Waits until the synchronous job is in sync, and the move has sent part of the new disk. */
export async function untilInProgress(east: Administrator): Promise<void> {
  const isInProgress = async () => {
    const job = await east.get<ReplicationJob>("replicationjob", `${SYNCHRONOUS}.n2`);
    const [move] = (await east.get<Guest>("guest", MOVED)).status?.volumeMoves ?? [];
    return findCondition(job, IN_SYNC)?.status === "True" && move?.phase === "Replicating" && !!move.copiedBytes;
  };
  await waitFor(isInProgress, PATIENCE_MS, "a job in sync and a move in progress", { intervalMs: 2000 });
}

/** @returns the name of its job, which has run once and is due weekly */
async function startReplicated(
  installed: Installed,
  east: Administrator,
  guestName: string,
  spec: object,
  targetNodeName: string,
): Promise<string> {
  const job = `${guestName}.${targetNodeName}`;
  await east.apply("Guest", guestName, spec);
  await east.apply("HAResource", guestName, {});
  await installed.untilRunning(guestName, PATIENCE_MS);
  await east.apply("ReplicationJob", job, { guestName, targetNodeName, schedule: "sun 02:00" });
  await installed.replicate(job, PATIENCE_MS);
  return job;
}
