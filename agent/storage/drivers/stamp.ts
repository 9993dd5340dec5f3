/**
 * A stamp records how recent the data of a disk or snapshot is: which run of the guest (counted by its starts) wrote
 * it, and how far into that run it reaches. Drivers store stamps, and never interpret them.
 */
import { createHash } from "node:crypto";
import { branchFrom, isAncestry, isSealed, MAX_RUN, rankOf } from "../../../crds/index.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import type { JobId } from "./names.ts";

export interface Stamp {
  /** The guest run that wrote the data: `Guest.status.run.number`, which counts the guest's starts. */
  readonly run: number;
  /** Orders the snapshots within one guest run, from 1. It is 0 on the disk that the guest itself writes to. */
  readonly sequence: number;
  /** The data includes every write of the guest run `run`, because the guest had stopped. */
  readonly final?: true;
  /**
   * The data includes all guest writes up to this time. On a disk in use (sequence 0), it is the guest's start time.
   */
  readonly dataTime: string;
  /** For a mirror's snapshot: the time of its data by the sending site's clock, if that differs from `dataTime`. */
  readonly sourceDataTime?: string;
  /** The last branches of the guest's history that the data include. See `compare`. */
  readonly ancestry?: string;
  /** For a mirror's snapshot: `GuestMirror.status.epoch` at the site that took it. */
  readonly epoch?: number;
  /** The manifest of the replication run that took the snapshot: its volumes, sorted. */
  readonly volumeNames?: string[];
  /** With an epoch or sessions: how many volumes that run has. */
  readonly volumes?: number;
  /** The session of synchronous replication during which the data were current. */
  readonly sessionId?: string;
  /** The last synchronous sessions of which the data have every write, oldest first. */
  readonly includedSessionIds?: string[];
  /** An earlier snapshot of a first transfer that has not finished. It may be months old, so no guest starts from it. */
  readonly interim?: true;
}

type Sessions = Pick<Stamp, "sessionId" | "includedSessionIds">;

/** A synchronous copy whose session has dropped out of the stamps becomes a recovery point instead of being deleted. */
const MAX_SESSIONS = 4;

/** The sessions of data that have every write of the session `sessionId`, once that has ended. */
export function afterSession({ sessionId, includedSessionIds = [] }: Sessions = {}): Sessions {
  const ids = new Set(includedSessionIds.concat(sessionId ?? []));
  return ids.size === 0 ? {} : { includedSessionIds: [...ids].slice(-MAX_SESSIONS) };
}

/** Whether the data have synchronous writes. */
export function hasSessions({ sessionId, includedSessionIds }: Sessions = {}): boolean {
  return (sessionId ?? includedSessionIds) !== undefined;
}

/** The sessions that a new guest run includes if it starts from data with this stamp. */
export function inheritedSessions(stamp: Stamp | undefined): Sessions {
  return afterSession(stamp?.sequence === 0 ? stamp : { includedSessionIds: stamp?.includedSessionIds ?? [] });
}

/** The valid session fields of a stamp. */
function sessionsIn({ sessionId, includedSessionIds: ids }: Partial<Record<keyof Sessions, unknown>> = {}): Sessions {
  const isId = (id: unknown): id is string => typeof id === "string" && /^[a-z0-9-]{1,64}$/.test(id);
  const includedSessionIds = Array.isArray(ids) ? ids.filter(isId) : [];
  return { ...(isId(sessionId) && { sessionId }), ...afterSession({ includedSessionIds }) };
}

const MAX_SEQUENCE = 2 ** 32 - 2;

/** The stamp of a disk that the guest is about to write to. */
export function stampOfRun(run: number, wallMs: number, ancestry?: string): Stamp {
  return { run, sequence: 0, dataTime: rfc3339(wallMs), ...(ancestry && { ancestry }) };
}

/**
 * The ancestry of `run`, given the stamp of the guest's data. Only the disk that wrote a named branch continues it. A
 * run keeps the ancestry with which it began, even none, so that its disks agree.
 */
export function ancestryAfter(stamp: Stamp | undefined, run: number, random: () => number): string {
  const { ancestry = "" } = stamp ?? {};
  const isWriter = stamp?.sequence === 0 && !isSealed(stamp);
  return isWriter && (stamp.run === run || /\w$/.test(ancestry)) ? ancestry : branchFrom(stamp, random());
}

/**
 * The stamp of a disk that a live migration has filled. The migration names the branch, so that all disks agree even
 * if the agent restarts between two of them.
 * @param last the stamp of the migration's last snapshot
 */
export function stampOfArrival(move: { run: number; uid: string }, wallMs: number, last: Stamp | undefined): Stamp {
  const random = createHash("sha256").update(`${move.uid} ${move.run}`).digest().readUInt32BE() / 2 ** 32;
  return {
    ...stampOfRun(move.run, wallMs, branchFrom(last && { ...last, final: true }, random)),
    ...afterSession(last),
  };
}

/**
 * The stamp for a copy that got writes after its last snapshot, by synchronous replication or a failed live migration.
 * @param secondsSince for how long it got them. The stamp's `sequence` advances by as much, so that the copy counts as
 * newer than any snapshot that the source took meanwhile
 */
export function stampOfSalvaged(
  last: Pick<Stamp, "run" | "sequence" | "ancestry">,
  dataTime: string,
  secondsSince = 0,
): Stamp {
  const sequence = Math.min(last.sequence + secondsSince + 1, MAX_SEQUENCE);
  return { run: last.run, sequence, ...ancestryIn(last), dataTime };
}

interface Stamped {
  readonly stamp?: Stamp | undefined;
}

/** Whether a copy with these snapshots still lacks the end of its first transfer. */
export function isInterim(snapshots: readonly (Stamped & { readonly job?: JobId | undefined })[]): boolean {
  const { stamp } = snapshots.findLast((snapshot) => snapshot.stamp) ?? {};
  if (stamp !== undefined) return stamp.interim === true;
  // A user's or a Backup's snapshot may have no stamp to carry the mark, but a complete copy also has others.
  const owners = snapshots.flatMap(({ job }) => job ?? []);
  return owners.length > 0 && owners.every((owner) => /-(user|backup)$/.test(owner));
}

export function withoutInterim({ interim: _, ...stamp }: Stamp): Stamp {
  return stamp;
}

interface Moment {
  /** The guest was neither running nor starting at some time after its disks were read. */
  readonly atRest: boolean;
  /** The guest may have run elsewhere since. The disks keep their last known time, or they would hide a loss. */
  readonly mayBeStale?: boolean | undefined;
  readonly wallMs: number;
  /** A stamp that only a copy has, and that the new one must exceed even if the clock was set back. */
  readonly after?: Stamp | undefined;
}

/** The stamp for the next snapshot of a guest's disks. Undefined if the disks' stamps are missing or disagree. */
export function nextStamp(
  disks: readonly (Stamped & { readonly versions: readonly Stamped[] })[],
  { atRest, mayBeStale, wallMs, after }: Moment,
): Stamp | undefined {
  const [own] = disks.flatMap(({ stamp }) => stamp ?? []).sort((a, b) => rankOf(a) - rankOf(b));
  // A guest start resets a disk's `sequence` to 0. A higher one means unchanged replicated data, so reuse the stamp.
  // Take the lowest, because an idle run restamps the volumes of one snapshot in turn, and can be interrupted.
  const isReplicated = ({ sequence }: Stamp) => sequence > 0;
  if (
    own === undefined ||
    disks.some(({ stamp }) => stamp?.run !== own.run || isReplicated(stamp) !== isReplicated(own))
  )
    return undefined;
  if (isReplicated(own)) return own;
  const { run } = own;
  const stamps = [after, ...disks.flatMap(({ versions }) => versions.map(({ stamp }) => stamp))];
  const last = stamps.reduce<Stamp>((a, b) => (b?.run === run && b.sequence >= a.sequence ? b : a), own);
  // The new snapshot's `sequence` must be the highest of this guest run, but earlier snapshots may survive only on
  // other nodes. To exceed their numbers too, use at least the seconds since the guest started.
  const seconds = Math.floor((wallMs - Date.parse(own.dataTime)) / 1000);
  const sequence = Math.min(Math.max(last.sequence + 1, seconds), MAX_SEQUENCE);
  // A disk that was just added lacks the earlier sessions in its stamp.
  const count = ({ stamp }: Stamped) => (stamp?.includedSessionIds?.length ?? 0) + (stamp?.sessionId ? 1 : 0);
  const sessions = sessionsIn(disks.toSorted((a, b) => count(a) - count(b)).at(-1)?.stamp);
  const end = atRest && { final: true as const, ...afterSession(sessions) };
  // Sites compare their data by time, so writes since the last snapshot need a later one. No guest fails over in 1 s.
  const knownMs = Date.parse(last.dataTime) + (last.final ? 0 : 1000);
  return { run, sequence, ...ancestryIn(own), ...sessions, ...end, dataTime: rfc3339(mayBeStale ? knownMs : wallMs) };
}

/** Validates a stamp read from a disk or received from another node. Undefined if it is malformed. */
export function asStamp(value: unknown): Stamp | undefined {
  const fields = (value ?? {}) as Record<string, unknown>;
  const { run, sequence, final, interim, dataTime, sourceDataTime, epoch, volumes } = fields;
  const [time, sourceTime] = [timeOf(dataTime), timeOf(sourceDataTime)];
  if (!isWithin(run, 1, MAX_RUN) || !isWithin(sequence, 0, MAX_SEQUENCE) || Number.isNaN(time)) return undefined;
  const ofMirror = isWithin(epoch, 1, Number.MAX_SAFE_INTEGER) && {
    epoch,
    ...(!Number.isNaN(sourceTime) && sourceTime !== time && { sourceDataTime: rfc3339(sourceTime) }),
  };
  const descent = { ...ancestryIn(fields), ...sessionsIn(fields) };
  const flags: Partial<Stamp> = { ...(final === true && { final }), ...(interim === true && { interim }) };
  const count = (ofMirror || hasSessions(descent)) && isWithin(volumes, 1, MAX_RUN) && { volumes };
  return { run, sequence, ...flags, dataTime: rfc3339(time), ...ofMirror, ...count, ...manifestIn(fields), ...descent };
}

/** A guest has at most 16 volumes, and two for UEFI and TPM. The limit keeps a peer's stamp within a ZFS property. */
const MAX_VOLUMES = 64;

function manifestIn({ volumeNames: names }: Record<string, unknown>): Pick<Stamp, "volumeNames"> {
  const isName = (name: unknown): name is string => typeof name === "string" && /^[a-z0-9-]{1,63}$/.test(name);
  const isList = Array.isArray(names) && isWithin(names.length, 1, MAX_VOLUMES) && names.every(isName);
  return isList ? { volumeNames: names } : {};
}

/** The valid ancestry of a stamp. Up to 0.3.0, a live migration stored the run that it had ended as `continues`. */
function ancestryIn({ ancestry, continues }: { ancestry?: unknown; continues?: unknown }): Pick<Stamp, "ancestry"> {
  if (isAncestry(ancestry)) return { ancestry };
  return isWithin(continues, 1, MAX_RUN) ? { ancestry: `@${continues},` } : {};
}

function timeOf(value: unknown): number {
  return typeof value === "string" && /^\d{4}-/.test(value) ? Date.parse(value) : Number.NaN;
}

function isWithin(value: unknown, least: number, most: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= least && value <= most;
}
