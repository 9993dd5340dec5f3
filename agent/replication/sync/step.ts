/** What the source of a synchronous job does next (docs/internals/sync-protocol.md, sync.pml). Pure. */
import {
  bytesOf,
  currentRun,
  findCondition,
  type Guest,
  IN_SYNC,
  pendingVolumes,
  type ReplicationJob,
  SYNC_REASONS,
  syncInForce,
  volumesOf,
} from "../../../crds/index.ts";
import type { Quorum } from "../../cluster/corosync/index.ts";
import type { CloneUsage } from "../../peer/index.ts";
import { targetOf } from "../jobs/index.ts";
import type { SourceStatus } from "./mechanics/index.ts";

/** On ZFS, a failover first copies the clones' changes. This limit bounds the time for that. */
const MAX_STAGED_BYTES = 16 * 2 ** 30;
/** The retry interval of a failing disk resize. It is long, as each attempt interrupts synchronous replication. */
const GROW_AGAIN_MS = 600_000;
/** For this long after synchronous replication restarts, its job's InSync condition may be stale, and is ignored. */
const SHOWN_WITHIN_MS = 15_000;
/** The longest delay between another host's corosync ping and the keeper's noticing it. */
const PING_NOTICED_MS = 600;

export interface SourceView {
  readonly node: string;
  readonly guest: Guest | undefined;
  /** The guest's synchronous ReplicationJob, if this node is its source. */
  readonly job: ReplicationJob | undefined;
  readonly session: SourceStatus | undefined;
  /** The names of the volumes that must be replicated synchronously. */
  readonly disks: readonly string[];
  readonly sessionAgeMs: number;
  /** The clones take too much space on the target. */
  readonly isOvergrown: boolean;
  readonly running: boolean | "unknown";
  /** The guest may run only while it is joined (`onTargetFailure: Pause`). */
  readonly pauses: boolean;
  /** The guest is paused until its target is in sync. */
  readonly isHeld: boolean;
  /** The peer site may have taken the guest over, and may already run it. */
  readonly isDemoted: boolean;
  /** Describes an operation on the guest, such as a migration, for which synchronous replication must stop. */
  readonly conflict: string | undefined;
  /** Whether this node has quorum, confirmed by pings from a corosync majority after any failure of the target. */
  readonly hasMajority: boolean;
  /** A replication run to the target has just succeeded, and it began after any failure of synchronous writes. */
  readonly isCaughtUp: boolean;
  /** Synchronous replication may start: the target's agent is ready, no backoff runs, and the guest is not starting. */
  readonly mayJoin: boolean;
  /** Other operations have interrupted synchronous replication several times since the Guest's spec last changed. */
  readonly keepsLeaving: boolean;
  /** The target's agent is not ready, or the last attempt to join has failed. */
  readonly isTargetDown: boolean;
}

export interface Leave {
  readonly type: "Leave";
  readonly reason: string;
  readonly message: string;
  /** Keeps the guest paused until its synchronous target is in sync again. */
  readonly hold?: boolean;
}

export type Action =
  Leave | { readonly type: "Wait" | "Join" | "RecordInSync" | "Replicate" | "Hold" | "Resume" | "Clear" };

const WAIT: Action = { type: "Wait" };

export function sourceStep(view: SourceView): Action {
  const action = nextAction(view);
  return action.type === "Leave" && view.pauses && view.running !== false ? { ...action, hold: true } : action;
}

function nextAction(view: SourceView): Action {
  const { node, guest, session, isHeld } = view;
  const record = syncInForce(guest);
  const isOwn = guest?.status?.nodeName === node;
  const isProtected = session?.state === "Joined" && record?.state === "InSync" && record.id === session.id;
  if (isHeld && !view.isDemoted && (isProtected || (session === undefined && !view.pauses))) return { type: "Resume" };
  if (session === undefined) return isOwn ? withoutSession(view, guest) : WAIT;
  if (record?.id !== session.id) return inUnrecordedSession(view, session);
  return isOwn ? inSession(view, session) : WAIT;
}

function inUnrecordedSession(view: SourceView, session: SourceStatus): Action {
  const { nodeName, reservedRun = 0, synchronous } = view.guest?.status ?? {};
  // Leaving would pause the guest until its Guest is adopted.
  const canContinue = session.state !== "Broken" && view.running !== false && !view.conflict;
  if (view.pauses && nodeName === undefined && canContinue) return WAIT;
  if (synchronous?.pausedAfterId === session.id) return leave("Interrupted", "leaving was interrupted", true);
  // Detect a live migration that has not locked the guest yet: it has already raised `Guest.status.reservedRun`.
  const isMigrating = !view.isHeld && reservedRun > (synchronous?.reservedRun ?? Infinity);
  if (isMigrating || synchronous?.reason === "OtherOperation") return leave("OtherOperation", "a migration has begun");
  return leave("Interrupted", "the guest has restarted, or its record has changed");
}

function withoutSession(view: SourceView, guest: Guest): Action {
  const { node, job, isHeld } = view;
  if (job === undefined)
    return guest.status?.synchronous && guest.status.lastNodeName === node ? { type: "Clear" } : WAIT;
  if (view.running !== true) return WAIT;
  if (syncInForce(guest) !== undefined) return leave("Interrupted", "the session on record does not exist");
  const hasCopy = job.status?.lastSyncTime !== undefined && guest.status?.lastNodeName === node;
  const isUnprotected = view.isTargetDown || (!hasCopy && (job.status?.failCount ?? 0) > 1);
  if (view.pauses && isUnprotected && !isHeld && !view.conflict) return { type: "Hold" };
  return currentRun(guest) !== undefined && hasCopy && view.mayJoin && view.hasMajority && !view.conflict
    ? { type: "Join" }
    : WAIT;
}

function inSession(view: SourceView, session: SourceStatus): Action {
  const { guest, job } = view;
  const record = syncInForce(guest);
  if (job === undefined) return leave("Inactive", "no job asks for it");
  // A node cut off from the corosync majority must not set `Guest.status.synchronous` to OutOfSync: the guest may be
  // about to fail over to the synchronous copy.
  if (!view.hasMajority || guest === undefined) return WAIT;
  if (targetOf(job) !== record?.targetNodeName) return leave("Renewing", "the target has changed");
  if (view.running === false) return afterStop(view);
  if (session.state === "Joined") return whileJoined(view, session, guest);
  const failed = leave("TargetFailed", session.message ?? "the target does not answer");
  return view.pauses ? afterRun(view, failed) : failed;
}

function afterStop(view: SourceView): Action {
  if (view.conflict !== undefined) return leave("OtherOperation", view.conflict);
  // Keep `Guest.status.synchronous` InSync until the target has the stopped guest's final snapshot. Until then, only
  // the synchronous copy protects the guest's last writes.
  return shownReason(view) === SYNC_REASONS.complete
    ? leave("Pending", "the guest was stopped, and joins after its start")
    : WAIT;
}

/** A run shows that the target works, and shortens the next join. */
function afterRun({ isCaughtUp }: SourceView, action: Action): Action {
  return isCaughtUp ? action : { type: "Replicate" };
}

function whileJoined(view: SourceView, session: SourceStatus, guest: Guest): Action {
  const { conflict, sessionAgeMs } = view;
  // A paused guest resumes first, or repeated operations could keep it paused.
  if (conflict !== undefined && !view.isHeld) return leave("OtherOperation", conflict);
  if (view.disks.some((disk) => !Object.hasOwn(session.sizes, disk)))
    return leave("OtherOperation", "a volume was added");
  // Runs prune the snapshots that the disk has in common with the others, so its clone is useless if it returns.
  if (Object.keys(session.sizes).some((disk) => !view.disks.includes(disk)))
    return leave("OtherOperation", "a volume was removed, or is not replicated");
  if (syncInForce(guest)?.state === "Joining") return { type: "RecordInSync" };
  const grown = volumesOf(guest).find(({ name, size }) => bytesOf(size) > (session.sizes[name] ?? Infinity));
  if (grown !== undefined && (!view.keepsLeaving || sessionAgeMs > GROW_AGAIN_MS))
    return leave("OtherOperation", `volume "${grown.name}" grows`);
  if (!view.isOvergrown && shownReason(view) !== SYNC_REASONS.unconfirmed) return WAIT;
  return afterRun(view, leave("Renewing", "the target gets new clones"));
}

function shownReason({ job, sessionAgeMs }: SourceView): string | undefined {
  return sessionAgeMs > SHOWN_WITHIN_MS ? findCondition(job, IN_SYNC)?.reason : undefined;
}

/** Whether new clones are due. @param mostFreeBytes the most free space that the target has had in this session */
export function isOvergrown({ freeBytes, stagedBytes }: CloneUsage, mostFreeBytes: number): boolean {
  return freeBytes < mostFreeBytes / 2 || stagedBytes > Math.min(MAX_STAGED_BYTES, freeBytes / 2);
}

/** Whether a volume in the guest's spec is waiting to be hot-plugged, or for the replication that precedes that. */
export function awaitsVolume(guest: Guest): boolean {
  return volumesOf(guest).some(({ name }) => pendingVolumes(guest).has(name));
}

function leave(reason: string, message: string, hold = false): Leave {
  return { type: "Leave", reason, message, hold };
}

/**
 * Whether corosync members with a majority of the votes pinged this host within `withinMs` before `quorum` was read.
 * Corosync's quorate flag is not enough: it stays set for seconds after a partition. A QDevice's vote counts only once
 * the unreachable members have left the membership.
 * @param membershipChangeMs the assumed age of a member's last ping if unknown: corosync drops a host after that long
 */
export function hasMajorityContact(quorum: Quorum | undefined, withinMs: number, membershipChangeMs: number): boolean {
  if (quorum?.state !== "Running" || withinMs < PING_NOTICED_MS) return false;
  // Milliseconds since each corosync member's last ping. This host does not ping itself, so its own entry is 0.
  const silences = new Map(quorum.contact?.silences).set(quorum.nodeId, 0);
  const inContact = quorum.members.filter(
    ({ nodeId }) => (silences.get(nodeId) ?? membershipChangeMs) <= withinMs - PING_NOTICED_MS,
  );
  const votes = inContact.reduce((sum, member) => sum + member.votes, 0);
  return inContact.length === quorum.members.length || votes >= quorum.votes.needed;
}
