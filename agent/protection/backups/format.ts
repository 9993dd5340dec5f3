/**
 * The layout of a backup in a restic repository. Every later release must be able to read it; see
 * docs/reference/backup-format.md. Pure.
 */
import { QuorateError } from "../../../lib/errors.ts";

/** The format number of a virtual machine's backup, which stores each disk as fixed-size files called pieces. */
export const FORMAT = 1;
/** The format number of container backups. It differs from that of machine backups, so older releases reject them. */
export const FILES_FORMAT = 2;
export const FILES_FOLDER = "files";
export const INDEX_FILE = "backup.json";
export const MANIFESTS_FILE = "manifests.json";
const NAME = /^[a-z0-9][-a-z0-9]{0,62}$/;
const MIB = 1024 * 1024;
/** The most files (pieces) that a disk is split into for restic. Each costs an inode and about 50 µs per backup. */
const MOST_PIECES = 262_144;

/** The content of `backup.json`, the file in each backup that describes its volumes. */
export interface BackupIndex {
  readonly format: number;
  /** Increases with each incremental backup. Used as the mtime of changed disk chunks, so that restic rereads them. */
  readonly generation: number;
  readonly volumes: readonly VolumeIndex[];
  /** The backed-up volumes of a container. `volumes` is then empty. */
  readonly fileSystems?: readonly FileSystemIndex[];
}

export interface FileSystemIndex {
  readonly name: string;
  /** The quota of the backed-up container volume. */
  readonly sizeBytes: number;
  readonly usedBytes: number;
  /** The number of regular files in the backed-up volume, counting each hard link. */
  readonly files: number;
}

export interface VolumeIndex {
  readonly name: string;
  readonly sizeBytes: number;
  readonly pieceBytes: number;
  /** The id of the storage snapshot from which the volume was read. */
  readonly version?: string | undefined;
  /**
   * The mtime (`generation`) of each chunk file of the disk, run-length encoded. A chunk covers `pieceBytes`.
   * Generation 0 marks a chunk of zeros, which has no file.
   */
  readonly pieces: readonly (readonly [count: number, generation: number])[];
}

export type Shape = Pick<VolumeIndex, "name" | "sizeBytes" | "pieceBytes">;

/** The metadata that identifies a backup in restic's snapshot list. */
export interface Label {
  readonly namespace: string;
  /** The Cluster's original uid, which survives a recovery from an export. Older releases did not record it. */
  readonly cluster?: string | undefined;
  /** The Cluster's current `metadata.uid`. Unlike `cluster`, it differs between clusters recovered from one export. */
  readonly instance?: string | undefined;
  readonly guest: string;
  /** The Guest's original uid, which survives a recovery from an export. It distinguishes guests of the same name. */
  readonly uid: string;
  /** The name of the Backup object. */
  readonly name: string;
  readonly policy?: string | undefined;
  readonly timeMs: number;
}

export interface StoredBackup extends Label {
  readonly id: string;
  readonly format: number;
  readonly isComplete: boolean;
  /**
   * Whether `restic repair`, `copy` or `tag` has rewritten the restic snapshot. It may then lack data although it
   * appears complete: a repair drops damaged data, but keeps the tags and file counts.
   */
  readonly isRewritten: boolean;
  readonly diskBytes: number;
  readonly addedBytes: number;
}

/** The file and byte counts that `restic backup` reports for a snapshot. */
export interface Summary {
  readonly files_new?: number;
  readonly files_changed?: number;
  readonly files_unmodified?: number;
  readonly data_added?: number;
  readonly data_added_packed?: number;
}

export interface ResticSnapshot {
  readonly id: string;
  readonly time: string;
  readonly hostname?: string;
  readonly original?: string;
  readonly tags?: readonly string[];
  readonly summary?: Summary;
}

/** How many files restic is expected to read, and how many to reuse unread from the previous backup. */
export interface Counts {
  readonly read: number;
  readonly reused: number;
}

export function shapeOf(name: string, sizeBytes: number): Shape {
  let pieceBytes = MIB;
  while (sizeBytes / pieceBytes > MOST_PIECES) pieceBytes *= 2;
  return { name, sizeBytes, pieceBytes };
}

/** The file name and byte range of one fixed-size chunk of a disk. The file is named after its offset in MiB. */
export function pieceAt({ name, sizeBytes, pieceBytes }: Shape, index: number) {
  const offset = index * pieceBytes;
  const folder = String(Math.floor(index / 1024)).padStart(3, "0");
  const file = String(offset / MIB).padStart(9, "0");
  return { name: `volumes/${name}/${folder}/${file}`, offset, bytes: Math.min(pieceBytes, sizeBytes - offset) };
}

export function toRuns(generations: Uint32Array): [number, number][] {
  const runs: [number, number][] = [];
  for (const generation of generations) {
    const last = runs.at(-1);
    if (last?.[1] === generation) last[0]++;
    else runs.push([1, generation]);
  }
  return runs;
}

export function fromRuns({ pieces, sizeBytes, pieceBytes }: VolumeIndex): Uint32Array {
  const generations = new Uint32Array(Math.ceil(sizeBytes / pieceBytes));
  let at = 0;
  for (const [count, generation] of pieces) {
    generations.fill(generation, at, at + count);
    at += count;
  }
  return generations;
}

/** Parses and validates a backup's `backup.json`. @throws QuorateError NotSupported, StoreDamaged */
export function parseIndex(text: string, id: string): BackupIndex {
  let index: BackupIndex | undefined;
  try {
    index = JSON.parse(text) as BackupIndex;
    if (index.format === FILES_FORMAT && index.volumes.length === 0 && index.fileSystems?.every(isSoundFileSystem))
      return index;
    if (
      index.format === FORMAT &&
      index.fileSystems === undefined &&
      Number.isInteger(index.generation) &&
      index.volumes.every(isSound)
    )
      return index;
  } catch {
    // Malformed JSON is reported below as `StoreDamaged`, like any other invalid `backup.json`.
  }
  const backup = `backup ${id.slice(0, 8)}`;
  if ((index?.format ?? 0) > FILES_FORMAT)
    throw new QuorateError("NotSupported", `${backup} was made by a later release of Quorate; upgrade to restore it`);
  throw new QuorateError("StoreDamaged", `${INDEX_FILE} of ${backup} is not as Quorate writes it; use another backup`);
}

function isSound({ name, sizeBytes, pieceBytes, pieces }: VolumeIndex): boolean {
  const count = pieces.reduce((sum, [each]) => sum + each, 0);
  const isShaped = pieceBytes % MIB === 0 && pieceBytes <= 1024 * MIB && count === Math.ceil(sizeBytes / pieceBytes);
  return NAME.test(name) && isShaped && count <= MOST_PIECES;
}

function isSoundFileSystem({ name, sizeBytes, usedBytes, files }: FileSystemIndex): boolean {
  return typeof name === "string" && NAME.test(name) && [sizeBytes, usedBytes, files].every(Number.isSafeInteger);
}

/** The `--host` by which restic groups a guest's backups. Unambiguous, as guest and namespace names have no dots. */
export function hostOf({ guest, namespace }: Pick<Label, "guest" | "namespace">): string {
  return `${guest}.${namespace}`;
}

export function tagsOf(label: Label, counts: Counts | { files: number }, diskBytes: number, isLast: boolean): string[] {
  const { namespace, cluster, instance, uid, name, policy } = label;
  const values = {
    format: "files" in counts ? FILES_FORMAT : FORMAT,
    namespace,
    ...(cluster === undefined ? {} : { cluster }),
    ...(instance === undefined ? {} : { instance }),
    uid,
    name,
    ...(policy === undefined ? {} : { policy }),
    diskBytes,
    ...counts,
  };
  return ["quorate", isLast ? "complete" : "partial", ...Object.entries(values).map((pair) => pair.join("="))];
}

/**
 * Whether restic read and reused the expected numbers of files. If not, the backup is corrupt: unchanged disk chunks
 * are given to restic as files without data, so it must take their content from the previous backup.
 */
export function isAsPlanned({ read, reused }: Counts, summary: Summary = {}): boolean {
  return (summary.files_new ?? 0) + (summary.files_changed ?? 0) === read && (summary.files_unmodified ?? 0) === reused;
}

/** Whether restic stored every file. It skips unreadable files and still creates the snapshot. */
export function hasAllFiles(files: number, summary: Summary = {}): boolean {
  return (summary.files_new ?? 0) + (summary.files_changed ?? 0) + (summary.files_unmodified ?? 0) === files;
}

/** Parses a restic snapshot's tags. Undefined for a snapshot that Quorate did not create. */
export function backupOf(snapshot: ResticSnapshot): StoredBackup | undefined {
  const { id, time, hostname = "", tags = [], summary, original } = snapshot;
  const value = (key: string) => tags.find((tag) => tag.startsWith(`${key}=`))?.slice(key.length + 1);
  const [namespace, name, format] = [value("namespace"), value("name"), Number(value("format"))];
  if (!tags.includes("quorate") || namespace === undefined || name === undefined) return undefined;
  const counts = { read: Number(value("read")), reused: Number(value("reused")) };
  const isCounted =
    format === FILES_FORMAT ? hasAllFiles(Number(value("files")), summary) : isAsPlanned(counts, summary);
  const isWhole = !tags.includes("repaired") && (format > FILES_FORMAT || isCounted);
  return {
    id,
    namespace,
    name,
    format,
    guest: hostname.replace(/\..*/, ""),
    uid: value("uid") ?? "",
    cluster: value("cluster"),
    ...(value("instance") !== undefined && { instance: value("instance") }),
    policy: value("policy"),
    timeMs: Date.parse(time),
    isComplete: tags.includes("complete") && isWhole,
    isRewritten: original !== undefined,
    diskBytes: Number(value("diskBytes")) || 0,
    addedBytes: summary?.data_added_packed ?? 0,
  };
}
