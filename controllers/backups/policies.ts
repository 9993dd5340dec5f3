/** Creates the Backups that BackupPolicies schedule, and asks agents to maintain the BackupStores. Pure. */
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import {
  BACKUP_POLICIES,
  BACKUP_STORES,
  BACKUPS,
  type Backup,
  type BackupPolicy,
  type BackupStore,
  backupMadeMs,
  findCondition,
  type Guest,
  hasEnded,
  isDamaged,
  isInFuture,
  isKeptAfterChange,
  isSelected,
  isUnverified,
  MANAGERS,
  nothingSelected,
  pastMs,
  REFRESH_ANNOTATION,
  RETENTION_CONFIRMED_ANNOTATION,
  retained,
  retentionChangeMs,
  retentionNotice,
  retentionStatus,
  VERIFY_ANNOTATION,
} from "../../crds/index.ts";
import { applyStatus, create, identityOf, rfc3339 } from "../../lib/kube/index.ts";
import { dueAfter } from "../../lib/schedule/index.ts";
import { conditionsOf, conditionWrite, type Finding } from "../conditions.ts";
import type { Work } from "../runtime/index.ts";
import { scheduleState } from "../schedule-state.ts";
import { hasData } from "./backups.ts";
import { agesOf, coverage, freshness, unselected } from "./coverage.ts";
import { backupsOf, type Explanation, newest, nodesOf, statusPatch, storeNamed, timeOf, type World } from "./world.ts";

const TRIES = 3;
const RETRY_MS = 300_000;
const HOUR_MS = 3_600_000;

/** @param everyGuest the namespace's Guests, including the standbys that `world` leaves out */
export function planPolicy(world: World, policy: BackupPolicy, everyGuest: readonly Guest[]): Work[] {
  const { metadata, spec, status } = policy;
  const guests = world.guests.filter((guest) => isSelected(spec.guestSelector, guest) && hasData(guest));
  const own = (guest: Guest) => backupsOf(world, guest).filter((each) => each.spec.policyName === metadata.name);
  const { problem: invalid, times } = scheduleState(policy, world.wallMs);
  const { lastScheduleTime } = times;
  const problem = problemOf(world, policy, invalid);
  const failed = guests
    .flatMap((guest) => newest(world, own(guest).filter(hasEnded)) ?? [])
    .filter((each) => each.status?.phase === "Failed");
  const unmatched = spec.suspend ? undefined : nothingSelected(spec.guestSelector, everyGuest);
  const why = problem ?? unmatched ?? (failed[0] && failure(failed[0], failed.length));
  const fine = { reason: spec.suspend ? "Suspended" : "Scheduled", message: `it selects ${guests.length} guests` };
  const ready = { type: "Ready", status: why === undefined ? "True" : "False", ...(why ?? fine) } as const;
  const fresh = freshness(agesOf(policy, guests, world.backups, world.wallMs), world.wallMs);
  const isDelayed = problem === undefined && everyGuest.some((guest) => keepsMore(policy, own(guest), world.wallMs));
  const notice = isDelayed ? [retentionNotice("BackupPolicy", metadata, retentionChangeMs(policy, world.wallMs))] : [];
  const wanted = {
    observedGeneration: metadata.generation ?? 0,
    guests: guests.length,
    ...times,
    ...retentionStatus(policy, world.wallMs),
    conditions: conditionsOf([ready, fresh, ...notice], status?.conditions, metadata.generation, rfc3339(world.wallMs)),
  };
  if (!isDeepStrictEqual(wanted, status))
    return [applyStatus(BACKUP_POLICIES, { metadata: identityOf(policy), status: wanted }, MANAGERS.backups)];
  // Create Backups only once `lastScheduleTime` is stored. Their names derive from it, which prevents duplicates.
  if (problem !== undefined || spec.suspend || lastScheduleTime === undefined) return [];
  return guests.flatMap((guest) => backupIfDue(world, policy, guest, own(guest), lastScheduleTime));
}

/** Whether one of a guest's backups stays only because the retention has just become shorter. */
function keepsMore(policy: BackupPolicy, own: readonly Backup[], wallMs: number): boolean {
  const { retention, timeZone } = policy.spec;
  if (retention === undefined || !isKeptAfterChange(policy, 0, wallMs)) return false;
  const completed = own.filter(({ status }) => status?.phase === "Completed");
  const kept = retained(completed, timeOf, retention, timeZone, wallMs);
  return completed.some(
    (each) => !kept.has(each) && isKeptAfterChange(policy, backupMadeMs(each.metadata.name, timeOf(each)), wallMs),
  );
}

function problemOf(world: World, { spec }: BackupPolicy, invalid: string | undefined): Explanation | undefined {
  if (invalid !== undefined) return { reason: "InvalidSchedule", message: invalid };
  if (storeNamed(world, spec.storeName) !== undefined) return undefined;
  return { reason: "StoreMissing", message: `there is no BackupStore "${spec.storeName}"; create it` };
}

function failure(backup: Backup, count: number): Explanation {
  const { reason = "", message = "" } = findCondition(backup, "Ready") ?? {};
  return { reason, message: `the last backup of ${count} of its guests failed. ${backup.metadata.name}: ${message}` };
}

function backupIfDue(world: World, policy: BackupPolicy, guest: Guest, own: readonly Backup[], slot: string): Work[] {
  const { name: policyName } = policy.metadata;
  const { name: guestName } = guest.metadata;
  const stem = `${guestName}-${policyName}-${slot.replaceAll(/\D/g, "").replace(/^(.{8})(.{6}).*/, "$1-$2")}`;
  const tries = own.filter(({ metadata }) => metadata.name.startsWith(stem));
  const isOver = ({ status }: Backup) =>
    status?.phase === "Failed" && world.wallMs - Date.parse(status.completionTime ?? "") >= RETRY_MS;
  if (!own.every(hasEnded) || tries.length >= TRIES || !tries.every(isOver)) return [];
  // Do not retry a failed backup while the guest's node is down, or a long reboot would use up the retries.
  if (tries.length > 0 && world.isLost(guest.status?.nodeName ?? "")) return [];
  const { storeName, bandwidth } = policy.spec;
  // Find a free name: another cluster that shares the BackupStore and the schedule produces the same Backup names.
  const taken = new Set(world.backupsOf.get(guestName)?.map(({ metadata }) => metadata.name));
  let name = stem;
  for (let number = 2; taken.has(name); number++) name = `${stem}-${number}`;
  const metadata = { namespace: world.namespace, name };
  const spec = {
    guestName,
    storeName,
    policyName,
    state: "Kept" as const,
    ...(bandwidth !== undefined && { bandwidth }),
  };
  return [create(BACKUPS, { metadata, spec }, MANAGERS.backups)];
}

/**
 * Chooses the node that maintains a BackupStore's repository. Triggers that maintenance through `status.request`:
 * hourly, when a verification is due, and after changes to the store, its Backups or their retention.
 */
export function planStore(world: World, store: BackupStore): Work[] {
  const { metadata, spec, status = {} } = store;
  const candidates = nodesOf(world, store);
  const stays =
    status.nodeName !== undefined &&
    !world.isLost(status.nodeName) &&
    spec.nodeNames?.includes(status.nodeName) !== false;
  const nodeName = stays ? status.nodeName : candidates[0];
  const conditionWrites = (finding: Finding) =>
    [conditionWrite(BACKUP_STORES, store, finding, MANAGERS.backups, rfc3339(world.wallMs)) ?? []].flat();
  if (nodeName === undefined) {
    const message = "no node that may reach it has an agent; see kubectl quorate nodes";
    return conditionWrites({ type: "Ready", status: "Unknown", reason: "NoNode", message });
  }
  const lastMs = pastMs(world.wallMs, status.lastVerificationAttemptTime, metadata.creationTimestamp);
  const due = dueAfter(spec.verification, lastMs);
  const requestedMs = Date.parse(metadata.annotations?.[VERIFY_ANNOTATION] ?? "");
  const dueMs = Math.min("dueMs" in due ? due.dueMs : Infinity, requestedMs > lastMs ? requestedMs : Infinity);
  const own = world.backups.filter(
    (each) => each.spec.storeName === metadata.name && each.spec.id === undefined && hasEnded(each),
  );
  const causes = [
    [
      metadata.generation,
      metadata.annotations?.[REFRESH_ANNOTATION],
      dueMs <= world.wallMs && dueMs,
      Math.floor(world.wallMs / HOUR_MS),
    ],
    own
      .map((each) => each.status?.completionTime ?? timeOf(each))
      .filter((time) => !isInFuture(time, world.wallMs))
      .toSorted()
      .at(-1),
    world.backups.filter((each) => each.spec.state === "Discarded").map((each) => each.metadata.uid),
    world.backupPolicies.map(({ metadata: { uid, annotations }, spec }) => [
      uid,
      spec.retention,
      annotations?.[RETENTION_CONFIRMED_ANNOTATION],
    ]),
  ];
  const request = createHash("sha256").update(JSON.stringify(causes)).digest("hex").slice(0, 16);
  const nextVerificationTime = Number.isFinite(dueMs) ? rfc3339(dueMs) : null;
  const wanted = { observedGeneration: metadata.generation, nodeName, request, nextVerificationTime };
  if (Object.entries(wanted).some(([key, value]) => (status[key as keyof typeof wanted] ?? null) !== value))
    return [statusPatch(BACKUP_STORES, store, wanted)];
  // Report an invalid verification schedule in the condition Verified, unless that shows a failed repository check.
  const invalid =
    "problem" in due && !isDamaged(store) && !isUnverified(store)
      ? conditionWrites({ type: "Verified", status: "Unknown", reason: "InvalidSchedule", message: due.problem })
      : [];
  return invalid.length > 0 ? invalid : conditionWrites(coverage(unselected(world.guests, world.backupPolicies)));
}
