/** A ledger is a host's local record of guests' runs and mirrors. Comparing Guests with it reveals a restore. Pure. */
import type { Guest, GuestVolumeStatus } from "../types.ts";
import { uidsOf } from "./guest-disks.ts";
import { RELEASE_ANNOTATIONS } from "./mirror-releases.ts";
import { MIRROR_ANNOTATION } from "./mirrors.ts";

/** Counts the agent's writes to its Lease, across boots. A lower count than the host remembers proves a restore. */
export const RENEWALS_ANNOTATION = "quorate.dev/renewals";

/** A JSON list of the `LedgerEntry`s that are ahead of their Guests. It is empty unless objects were restored. */
export const LEDGER_ANNOTATION = "quorate.dev/ledger";

type MovedVolume = Required<Pick<GuestVolumeStatus, "name" | "storageName" | "moveCount" | "movedInRun">>;

/** A host's local record of one Guest, which survives an etcd restore. */
export interface LedgerEntry {
  readonly uid: string;
  /** The guest's highest run number, the node with that run's disks, and the volumes that had changed storage. */
  readonly run?: { readonly number: number; readonly nodeName: string; readonly moved?: readonly MovedVolume[] };
  /** The ID of the guest's mirror, until the host sees a valid annotation that releases the guest from it. */
  readonly mirrorId?: string;
  /** The release annotations (see `RELEASE_ANNOTATIONS`) that the guest has had since it was last mirrored. */
  readonly releases?: readonly string[];
  /** Release annotations that are void, because the guest was mirrored again afterwards. */
  readonly spent?: readonly string[];
}

const LONGEST_RELEASE = 200;
/** The highest run number that a disk can record. */
const MAX_RUN = 2 ** 21 - 1;

/** Encodes a mirror release annotation for a ledger entry. */
export function releaseName(key: string, value: string): string {
  return `${key}=${value}`.slice(0, LONGEST_RELEASE);
}

export function releasesOf({ metadata: { annotations = {} } }: Guest): string[] {
  return RELEASE_ANNOTATIONS.flatMap(({ key }) => (key in annotations ? releaseName(key, annotations[key] ?? "") : []));
}

/** The highest run in the entries, if the Guest's status lacks it. An adopted Guest has its run from the disks. */
export function missingRun({ metadata, status }: Guest, entries: readonly LedgerEntry[]): LedgerEntry["run"] {
  return entries
    .flatMap(({ uid, run }) => (uid === metadata.uid && run && run.number > (status?.run?.number ?? 0) ? run : []))
    .sort((a, b) => b.number - a.number)[0];
}

/** The id of a mirror in the entries, if the Guest has neither its annotation nor a valid release. */
export function missingMirror(guest: Guest, entries: readonly LedgerEntry[]): string | undefined {
  if (guest.metadata.annotations?.[MIRROR_ANNOTATION] !== undefined) return undefined;
  return entries.find(
    ({ uid, mirrorId, spent = [] }) =>
      mirrorId !== undefined && uidsOf(guest).includes(uid) && releasesOf(guest).every((one) => spent.includes(one)),
  )?.mirrorId;
}

export function isBehindLedger(guest: Guest, entries: readonly LedgerEntry[]): boolean {
  return missingRun(guest, entries) !== undefined || missingMirror(guest, entries) !== undefined;
}

/**
 * Parses the ledger annotation. Drops invalid entries, which could never be repaired and would block starts forever.
 */
export function parseLedger(annotation = "[]"): LedgerEntry[] {
  try {
    return (JSON.parse(annotation) as unknown[]).filter(isEntry);
  } catch {
    return [];
  }
}

function isEntry(value: unknown): value is LedgerEntry {
  const { uid, run, mirrorId = "", spent = [] } = (value ?? {}) as LedgerEntry;
  return isText(uid, 64) && (run === undefined || isRun(run)) && isText(mirrorId, 64) && Array.isArray(spent);
}

function isRun(run: LedgerEntry["run"]): boolean {
  const { number, nodeName, moved = [] } = run ?? {};
  const isMove = (one?: MovedVolume) =>
    isText(one?.storageName, 40) && [one?.moveCount, one?.movedInRun].every(isCount);
  return isCount(number) && isText(nodeName, 63) && Array.isArray(moved) && moved.every(isMove);
}

const isText = (value: unknown, longest: number) => typeof value === "string" && value.length <= longest;
const isCount = (value = -1) => Number.isInteger(value) && value >= 0 && value <= MAX_RUN;
