import { oldestFirst } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { pourPieces } from "../../host/index.ts";
import { loadFiles } from "./files.ts";
import { type BackupIndex, fromRuns, INDEX_FILE, parseIndex, pieceAt, type StoredBackup } from "./format.ts";
import type { Restic } from "./restic.ts";
import { freeBytes } from "./save.ts";

export interface OpenBackup extends StoredBackup {
  readonly index: BackupIndex;
}

export interface Target {
  readonly name: string;
  /**
   * Where to download the backed-up volume. For a disk: a large enough file or device that contains only zeros or data
   * of this same backup. For a file system: the folder that `loadedFolder` returns.
   */
  readonly path: string;
  /** A temporary folder with enough free space for the volume's data. */
  readonly scratch: string;
  /** Whether the volume is a file system of a privileged container. */
  readonly isPrivileged?: boolean;
}

export interface WantedBackup {
  /** The backup's id, or a prefix of it. Defaults to the guest's newest backup. */
  readonly id?: string | undefined;
  readonly guest: string;
  readonly namespace: string;
  /** Without `id`, the guest's newest backup that passes this filter is used. */
  readonly accepts?: (backup: StoredBackup) => boolean;
  /** Without `id`, the current time, so that a backup dated in the future does not count as the newest. */
  readonly wallMs?: number;
}

/** Finds a complete backup in the repository, and reads its `backup.json`. @throws QuorateError BackupNotFound */
export async function openBackup(restic: Restic, wanted: WantedBackup): Promise<OpenBackup> {
  const { id, guest, accepts = () => true, wallMs = Infinity } = wanted;
  const stored = await restic.list(id === undefined ? wanted : undefined);
  const found = oldestFirst(stored, ({ timeMs }) => timeMs, wallMs).findLast(
    (each) => each.isComplete && (id === undefined ? accepts(each) : each.id.startsWith(id)),
  );
  if (found !== undefined) return { ...found, index: parseIndex(await restic.read(found.id, INDEX_FILE), found.id) };
  const what = id === undefined ? `of "${guest}"` : id.slice(0, 8);
  throw new QuorateError(
    "BackupNotFound",
    `BackupStore "${restic.store}" has no complete backup ${what}; see kubectl quorate backup list`,
  );
}

/** Downloads volumes of a backup. It takes no restic lock, so that it works on a full or read-only store. */
export async function load(
  restic: Restic,
  { id, index }: OpenBackup,
  targets: readonly Target[],
  onProgress: (bytes: number, totalBytes: number) => void = () => {},
): Promise<void> {
  const volumes = targets.map((target) => {
    const fileSystem = index.fileSystems?.find(({ name }) => name === target.name);
    if (fileSystem !== undefined) return { ...target, fileSystem, pieces: [], bytes: fileSystem.usedBytes };
    const volume = index.volumes.find(({ name }) => name === target.name);
    if (volume === undefined)
      throw new QuorateError("BackupNotFound", `backup ${id.slice(0, 8)} has no volume "${target.name}"`);
    const pieces = [...fromRuns(volume).entries()].flatMap(([i, age]) => (age === 0 ? [] : [pieceAt(volume, i)]));
    return { ...target, fileSystem, pieces, bytes: pieces.reduce((sum, { bytes }) => sum + bytes, 0) };
  });
  const total = volumes.reduce((sum, { bytes }) => sum + bytes, 0);
  for (const [scratch, sharing] of Map.groupBy(volumes, ({ scratch }) => scratch)) {
    const lacking = sharing.reduce((sum, { bytes }) => sum + bytes, 0) - (await freeBytes(restic.host, scratch));
    if (lacking > 0)
      throw new QuorateError(
        "NoSpace",
        `the storage of volume "${sharing[0]?.name}" lacks ${Math.ceil(lacking / 2 ** 20)} MiB for the backup; free some space, or choose another storage`,
      );
  }
  let done = 0;
  for (const { name, path, scratch, fileSystem, isPrivileged = false, pieces, bytes } of volumes) {
    const onDone = (restored = 0) => onProgress(done + Math.min(restored, bytes), total);
    if (fileSystem === undefined) {
      const what = [`${id}:/volumes/${name}`, `--target=${scratch}/volumes/${name}`];
      await restic.run(["restore", "--json", "--no-lock", ...what], {
        onMessage: (progress) => onDone(progress.bytes_restored),
      });
      await pourPieces(restic.host, { folder: scratch, disk: path, pieces }, restic.signal);
    } else await loadFiles(restic, id, { ...fileSystem, scratch, isPrivileged }, onDone);
    done += bytes;
  }
}
