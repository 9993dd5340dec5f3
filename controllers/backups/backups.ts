/** Advances each Backup through its phases, and chooses the node that uploads the guest's data. Pure. */
import {
  BACKUP_IN_USE_LABEL,
  BACKUPS,
  type Backup,
  type BackupStore,
  backedUpVolumes,
  findCondition,
  type Guest,
  hasEnded,
  isBackupOf,
  isSelected,
  MANAGERS,
  oldestFirst,
  pastMs,
  reachesStore,
} from "../../crds/index.ts";
import { patch, remove } from "../../lib/kube/index.ts";
import { recordEvent, type Work } from "../runtime/index.ts";
import { backupsOf, type Explanation, newest, nodesOf, storeNamed, timeOf, toPhase, type World } from "./world.ts";

const COPY_WAIT_MS = 20 * 60_000;
/** How long the last manual backup's snapshot is kept as the next one's base. An aging snapshot takes more space. */
const BASE_KEPT_MS = 7 * 86_400_000;
const FAILURES_KEPT = 3;

export function planBackups(world: World): Work[] {
  return [...world.backupsOf].flatMap(([name, all]) => {
    const guest = world.guests.find(({ metadata }) => metadata.name === name);
    const failed = oldestFirst(
      all.filter(({ status }) => status?.phase === "Failed"),
      timeOf,
      world.wallMs,
    ).reverse();
    const spare = [...Map.groupBy(failed, ({ spec }) => spec.policyName).values()].flatMap((policyBackups) =>
      policyBackups.slice(FAILURES_KEPT),
    );
    return all.flatMap((backup): Work[] => {
      if (spare.includes(backup) || storeIsGone(world, backup)) return [remove(BACKUPS, backup)];
      if (backup.spec.id !== undefined) return [];
      const label = backup.metadata.labels?.[BACKUP_IN_USE_LABEL];
      // Only a finished Backup gets the label value "false", so this one lost its status by being reapplied from a
      // manifest. Delete it, or it would run again. The object is then recreated from the restic repository.
      if (label === "false" && !hasEnded(backup)) return [remove(BACKUPS, backup)];
      const wanted = String(!hasEnded(backup) || isBase(world, backup, all, guest));
      if (label === wanted) return hasEnded(backup) ? [] : advance(world, backup, guest);
      const metadata = { uid: backup.metadata.uid, labels: { [BACKUP_IN_USE_LABEL]: wanted } };
      return [patch(BACKUPS, backup.metadata, { metadata }, MANAGERS.backups), ...failureEvent(backup)];
    });
  });
}

/**
 * Whether a completed Backup's BackupStore was deleted. The Backup object can then be deleted too: it is recreated from
 * the restic repository if the BackupStore returns.
 */
function storeIsGone(world: World, { spec, status }: Backup): boolean {
  return status?.phase === "Completed" && storeNamed(world, spec.storeName) === undefined;
}

function failureEvent(regarding: Backup): Work[] {
  const ready = findCondition(regarding, "Ready");
  return ready?.status === "False"
    ? [recordEvent(ready.message, { regarding, type: "Warning", reason: "BackupFailed", action: "BackUp" })]
    : [];
}

function isBase(world: World, backup: Backup, all: readonly Backup[], guest: Guest | undefined): boolean {
  const { storeName } = backup.spec;
  if (guest === undefined || backup.status?.snapshotName === undefined) return false;
  const own = all.filter((each) => each.spec.storeName === storeName && isBackupOf(each, guest));
  if (
    newest(
      world,
      own.filter(({ status }) => status?.phase === "Completed"),
    ) !== backup
  )
    return false;
  const isScheduled = world.backupPolicies.some(
    ({ spec }) => spec.storeName === storeName && isSelected(spec.guestSelector, guest),
  );
  return isScheduled || world.wallMs - timeOf(backup) < BASE_KEPT_MS;
}

function advance(world: World, backup: Backup, guest: Guest | undefined): Work[] {
  const { guestName, storeName } = backup.spec;
  const to = (phase: string, why: Explanation, nodeName?: string) =>
    toPhase(world, BACKUPS, backup, phase, why, { nodeName });
  const fail = (reason: string, message: string) => to("Failed", { reason, message });
  const store = storeNamed(world, storeName);
  const { phase = "Pending", nodeName = "" } = backup.status ?? {};
  if (guest === undefined) return fail("UnknownGuest", `there is no Guest "${guestName}"`);
  if (store === undefined) return fail("StoreMissing", `there is no BackupStore "${storeName}"; create it`);
  const home = guest.status?.nodeName;
  // Wait for the node that is making the backup. If the guest left it before the snapshot, a new node is chosen below.
  if (phase === "Running" || (phase === "Snapshotting" && home === nodeName))
    return world.isLost(nodeName) ? fail("NodeLost", `${nodeName} was lost while it made the backup`) : [];
  if (phase === "Waiting") return chooseReader(world, backup, guest, store);
  if (!hasData(guest) || home === undefined)
    return fail("DataMissing", `Guest "${guestName}" has no disks: it has never run, or has no volumes`);
  if (world.isLost(home)) return fail("NodeLost", `${home}, the node of Guest "${guestName}", is lost`);
  if (store.status?.repositoryId !== undefined)
    return to("Snapshotting", { reason: "Snapshotting", message: `${home} takes its snapshot` }, home);
  const ready = findCondition(store, "Ready");
  // Give a failing BackupStore a minute before failing the backup: agents get access to its Secret with a delay.
  const isHopeless = ready?.status === "False" && world.wallMs - timeOf(backup) > 60_000;
  return isHopeless
    ? to("Failed", ready)
    : to("Pending", { reason: "StoreNotReady", message: `BackupStore "${storeName}" is not opened yet` });
}

export function hasData(guest: Guest): boolean {
  return guest.status?.vmid !== undefined && backedUpVolumes(guest).length > 0;
}

/**
 * Chooses the node that uploads a backup. A scheduled backup waits for the next replication run and reads a copy, to
 * spare the guest's host. A manual backup reads on the guest's node at once.
 */
function chooseReader(world: World, backup: Backup, guest: Guest, store: BackupStore): Work[] {
  const { nodeName: home = "", snapshotName } = backup.status ?? {};
  const to = (phase: string, reason: string, message: string, nodeName?: string) =>
    toPhase(world, BACKUPS, backup, phase, { reason, message }, { nodeName });
  const jobs = world.jobs.filter(({ spec }) => spec.guestName === guest.metadata.name);
  const isCopied = snapshotName !== undefined && backedUpVolumes(guest).every(({ replicate }) => replicate);
  const others = isCopied ? nodesOf(world, store).filter((node) => node !== home) : [];
  // Find the nodes whose copy is newer than the backup's snapshot. Replication has sent them that snapshot too.
  const copies = jobs.flatMap(({ status }) => status?.copies ?? []);
  const current = others.filter((node) =>
    copies.some(
      ({ nodeName, creationTime }) => nodeName === node && pastMs(world.wallMs, creationTime) > timeOf(backup),
    ),
  );
  const load = (node: string) =>
    world.backups.filter(({ status }) => status?.phase === "Running" && status.nodeName === node).length;
  const canHome = reachesStore(home, store) && !world.isLost(home);
  const earlier = newest(world, backupsOf(world, guest).filter(hasEnded));
  // Read the guest's own disks, not a copy, if the backup is manual or the last one failed (perhaps on a bad copy).
  const isHurried = canHome && (backup.spec.policyName === undefined || earlier?.status?.phase === "Failed");
  const [copy] = isHurried ? [] : current.toSorted((a, b) => load(a) - load(b));
  if (copy !== undefined) return to("Running", "Uploading", `it is read from the copy on ${copy}`, copy);
  const untilMs =
    pastMs(world.wallMs, backup.status?.dataTime ?? backup.metadata.creationTimestamp) +
    (canHome ? COPY_WAIT_MS : 86_400_000);
  const isComing = jobs.some(
    ({ spec, status }) =>
      !spec.suspend &&
      others.includes(status?.targetNodeName ?? "") &&
      Date.parse(status?.nextSyncTime ?? "") < untilMs,
  );
  if (!isHurried && isComing && world.wallMs < untilMs)
    return to("Waiting", "WaitingForCopy", "it is read from a copy after the next replication run");
  if (canHome) return to("Running", "Uploading", `it is read on ${home}`, home);
  if (world.isLost(home)) return to("Failed", "NodeLost", `${home} was lost before a copy had the snapshot`);
  return to(
    "Failed",
    "StoreUnreachable",
    `no node in nodeNames of BackupStore "${store.metadata.name}" has the guest's data; add ${home}, or replicate the guest`,
  );
}
