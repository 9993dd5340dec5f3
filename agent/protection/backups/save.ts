/**
 * Backs up disks incrementally. Restic sees each disk as a folder of fixed-size files (pieces). Only changed pieces
 * have content. The others are placeholders with the same size and mtime as in the parent snapshot, which restic reuses
 * without reading. Two guards keep a placeholder from being stored as zeros: restic has no permission to read it, and a
 * snapshot counts only if restic's file counts match the plan.
 */
import { classify, QuorateError } from "../../../lib/errors.ts";
import { type Host, PieceReader, type Placeholder, writePlaceholders } from "../../host/index.ts";
import type { ByteRange, Changes } from "../../storage/drivers/index.ts";
import {
  type BackupIndex,
  FORMAT,
  fromRuns,
  hostOf,
  INDEX_FILE,
  isAsPlanned,
  type Label,
  MANIFESTS_FILE,
  parseIndex,
  pieceAt,
  type Shape,
  type StoredBackup,
  type Summary,
  shapeOf,
  tagsOf,
  toRuns,
  type VolumeIndex,
} from "./format.ts";
import type { Call, Message, Restic } from "./restic.ts";

export interface Disk {
  readonly name: string;
  /** The file or block device on the host from which the disk's data is read. */
  readonly path: string;
  readonly version?: string | undefined;
  readonly changesSince: (snapshot: string) => Promise<Changes | undefined>;
}

export interface SaveOrder {
  readonly label: Label;
  readonly disks: readonly Disk[];
  readonly manifests: object;
  /** A staging folder on the host, used by this backup only. */
  readonly folder: string;
  /** A host file that caches the id and index of the guest's last backup in this store. It saves two restic calls. */
  readonly lastBackupFile: string;
  readonly bytesPerSecond?: number | undefined;
  /** How much disk data to copy to the staging folder per upload. Default: 1/4 of the free space, at most 16 GiB. */
  readonly batchBytes?: number;
  /**
   * Set if the store is damaged. Backups from before this time are not used as incremental bases, and a full backup is
   * verified by downloading it before it is tagged complete.
   */
  readonly trustedSinceMs?: number | undefined;
  /** Called before each upload. Throws if the disks may have changed while read, or the BackupStore was replaced. */
  readonly confirm?: () => Promise<void>;
  readonly onProgress?: (bytes: number, totalBytes: number) => void;
}

export interface Saved {
  readonly id: string;
  readonly diskBytes: number;
  readonly readBytes: number;
  readonly addedBytes: number;
}

interface Parent {
  readonly id: string;
  readonly index: BackupIndex;
}

interface Volume extends Shape {
  readonly disk: Disk;
  /** Per disk chunk: the number of the upload that stored it, used as its file's mtime. 0: all zeros, or unread. */
  readonly generations: Uint32Array;
  /** The indexes of the disk's chunks that are still to be read, in descending order. */
  readonly pending: number[];
  readonly hasBase: boolean;
}

const TIMEOUT_MS = 600_000;

export async function save(restic: Restic, order: SaveOrder): Promise<Saved> {
  const { host } = restic;
  const isUnfit = (error: unknown) => ["BackupIncomplete", "StoreDamaged"].includes(classify(error).reason);
  try {
    for (const find of [remembered, newest]) {
      try {
        const parent = await find(restic, order);
        if (parent === undefined) continue;
        const volumes = await plan(host, order.disks, parent.index);
        if (find === newest || volumes.every(({ hasBase }) => hasBase))
          return await saveOn(restic, order, volumes, parent);
      } catch (error) {
        if (!isUnfit(error)) throw error;
      }
    }
    return await saveOn(restic, order, await plan(host, order.disks, undefined), undefined);
  } finally {
    await host.run("rm", ["-rf", "--", order.folder], { timeoutMs: TIMEOUT_MS });
  }
}

async function remembered(
  { host }: Restic,
  { lastBackupFile, trustedSinceMs }: SaveOrder,
): Promise<Parent | undefined> {
  if (trustedSinceMs !== undefined) return undefined;
  const [id, text] = (await host.readFile(lastBackupFile))?.toString().split("\n") ?? [];
  return id === undefined || text === undefined ? undefined : { id, index: parseIndex(text, id) };
}

/** The base of an incremental backup: the guest's newest backup, or else that of an earlier guest of its name. */
export async function findParent(
  restic: Restic,
  { label, trustedSinceMs = 0 }: Pick<SaveOrder, "label" | "trustedSinceMs">,
  format: number,
): Promise<StoredBackup | undefined> {
  const all = await restic.list(label);
  const usable = all.filter((each) => each.isComplete && each.format === format && each.timeMs > trustedSinceMs);
  return usable.findLast(({ uid }) => uid === label.uid) ?? usable.at(-1);
}

async function newest(restic: Restic, order: SaveOrder): Promise<Parent | undefined> {
  const found = await findParent(restic, order, FORMAT);
  const text = found && (await restic.read(found.id, INDEX_FILE).catch(() => undefined));
  return found === undefined || text === undefined ? undefined : { id: found.id, index: parseIndex(text, found.id) };
}

async function plan(host: Host, disks: readonly Disk[], parent: BackupIndex | undefined): Promise<Volume[]> {
  const volumes: Volume[] = [];
  for (const disk of disks) {
    const shape = shapeOf(disk.name, await sizeOf(host, disk.path));
    const base = parent?.volumes.find(({ name, pieceBytes }) => name === disk.name && pieceBytes === shape.pieceBytes);
    const changes = base?.version === undefined ? undefined : await disk.changesSince(base.version);
    volumes.push({ ...shape, disk, hasBase: changes !== undefined, ...piecesToRead(shape, base, changes) });
  }
  return volumes;
}

function piecesToRead({ sizeBytes, pieceBytes }: Shape, base: VolumeIndex | undefined, changes: Changes | undefined) {
  const count = Math.ceil(sizeBytes / pieceBytes);
  const generations = new Uint32Array(count);
  const isChanged = new Uint8Array(count).fill(1);
  if (base !== undefined && changes !== undefined) {
    const common =
      base.sizeBytes === sizeBytes ? count : Math.ceil(Math.min(base.sizeBytes, sizeBytes) / pieceBytes) - 1;
    generations.set(fromRuns(base).subarray(0, common));
    isChanged.fill(0, 0, common);
    const span = ([offset, length]: ByteRange) =>
      [Math.floor(offset / pieceBytes), Math.min(count, Math.ceil((offset + length) / pieceBytes))] as const;
    for (const range of changes.written) isChanged.fill(1, ...span(range));
    for (const [first, end] of changes.freed.map(span))
      for (let piece = first; piece < end; piece++) if (generations[piece] !== 0) isChanged[piece] = 1;
  }
  const pending = [...isChanged.keys()].filter((piece) => isChanged[piece] === 1).reverse();
  for (const piece of pending) generations[piece] = 0;
  return { generations, pending };
}

/** Uploads disks in batches, each a restic snapshot based on the previous one. Only the last is tagged complete. */
async function saveOn(restic: Restic, order: SaveOrder, volumes: Volume[], first: Parent | undefined): Promise<Saved> {
  const { host } = restic;
  const { folder, onProgress } = order;
  const left = () => sum(volumes.flatMap((volume) => volume.pending.map((piece) => pieceAt(volume, piece).bytes)));
  const [readBytes, diskBytes] = [left(), sum(volumes.map(({ sizeBytes }) => sizeBytes))];
  let addedBytes = 0;
  let needsReadBack = order.trustedSinceMs !== undefined && first === undefined;
  for (let parent = first; ;) {
    await host.run("rm", ["-rf", "--", folder], { timeoutMs: TIMEOUT_MS });
    await host.folders.make(`${folder}/volumes`, 0o700);
    const generation = (parent?.index.generation ?? 0) + 1;
    const placeholders = volumes.flatMap(placeholdersOf);
    await writePlaceholders(host, folder, placeholders);
    const before = left();
    const staged = await stage(restic, order, volumes, generation);
    const after = left();
    const index = indexOf(volumes, generation);
    await writeFiles(host, order, index);
    await order.confirm?.();
    const counts = { read: staged.files + 2, reused: placeholders.length };
    const shown = staged.bytes + sum(placeholders.map(([, bytes]) => bytes)) || 1;
    const isLast = after === 0 && !needsReadBack;
    const tags = tagsOf(order.label, counts, diskBytes, isLast);
    const args = ["--ignore-inode", parent === undefined ? "--force" : `--parent=${parent.id}`, "volumes"];
    const isWhole = (counted: Summary) => isAsPlanned(counts, counted);
    const summary = await snapshot(restic, order, { args, tags, isWhole }, (done) =>
      onProgress?.(readBytes - before + Math.round((before - after) * Math.min(1, done / shown)), readBytes),
    );
    addedBytes += summary.data_added_packed ?? 0;
    parent = { id: summary.snapshot_id, index };
    if (after === 0 && needsReadBack) {
      await restic.readBack(parent.id);
      needsReadBack = false;
    }
    if (!isLast) continue;
    await host.writeFileAtomic(order.lastBackupFile, `${parent.id}\n${JSON.stringify(index)}`, { mode: 0o600 });
    return { id: parent.id, diskBytes, readBytes, addedBytes };
  }
}

function placeholdersOf(volume: Volume): Placeholder[] {
  return [...volume.generations.entries()].flatMap(([piece, generation]) => {
    const { name, bytes } = pieceAt(volume, piece);
    return generation === 0 ? [] : [[name, bytes, generation] as const];
  });
}

async function stage({ host, signal }: Restic, order: SaveOrder, volumes: readonly Volume[], generation: number) {
  const limit = order.batchBytes ?? Math.min(16 * 2 ** 30, (await freeBytes(host, order.folder)) / 4);
  const staged = { files: 0, bytes: 0 };
  for (const volume of volumes) {
    await using reader = await PieceReader.open(host, volume.disk.path, order.folder, volume.pieceBytes);
    while (staged.bytes < Math.max(1, limit)) {
      signal.throwIfAborted();
      const index = volume.pending.pop();
      if (index === undefined) break;
      const piece = pieceAt(volume, index);
      // An all-zero chunk gets no file, except the disk's last one, so that the files alone show the disk's size.
      if (!(await reader.copy(piece, generation, index === volume.generations.length - 1))) continue;
      volume.generations[index] = generation;
      staged.files++;
      staged.bytes += piece.bytes;
    }
  }
  return staged;
}

function indexOf(volumes: readonly Volume[], generation: number): BackupIndex {
  const described = volumes.map(({ name, sizeBytes, pieceBytes, disk: { version }, generations }) => ({
    name,
    sizeBytes,
    pieceBytes,
    version,
    pieces: toRuns(generations),
  }));
  return { format: FORMAT, generation, volumes: described };
}

export async function writeFiles(
  host: Host,
  { folder, manifests }: Pick<SaveOrder, "folder" | "manifests">,
  index: BackupIndex,
): Promise<void> {
  const options = { mode: 0o600, untilReset: true };
  await host.writeFileAtomic(`${folder}/${INDEX_FILE}`, `${JSON.stringify(index)}\n`, options);
  await host.writeFileAtomic(`${folder}/${MANIFESTS_FILE}`, `${JSON.stringify(manifests, undefined, 2)}\n`, options);
}

interface Content {
  /** Extra arguments of `restic backup`. The last one is the folder with the guest's data. */
  readonly args: readonly string[];
  readonly tags: readonly string[];
  readonly isWhole: (summary: Summary) => boolean;
  readonly call?: Call;
}

export async function snapshot(
  restic: Restic,
  { label, folder, bytesPerSecond }: Pick<SaveOrder, "label" | "folder" | "bytesPerSecond">,
  { args: more, tags, isWhole, call }: Content,
  onDone: (bytes: number) => void,
): Promise<Message & { snapshot_id: string }> {
  const args = [
    ...["backup", "--json", "--no-scan", `--host=${hostOf(label)}`, `--tag=${tags.join()}`],
    `--time=${new Date(label.timeMs).toISOString().slice(0, 19).replace("T", " ")}`,
    ...(bytesPerSecond === undefined ? [] : [`--limit-upload=${Math.ceil(bytesPerSecond / 1024)}`]),
    ...[...more, INDEX_FILE, MANIFESTS_FILE],
  ];
  let summary: Message = {};
  const onMessage = (message: Message) => {
    if (message.message_type === "summary") summary = message;
    else if (message.bytes_done !== undefined) onDone(message.bytes_done);
  };
  try {
    await restic.run(args, { ...call, folder, onMessage });
    const { snapshot_id } = summary;
    if (snapshot_id !== undefined && isWhole(summary)) return { ...summary, snapshot_id };
    throw new QuorateError("BackupIncomplete", `BackupStore "${restic.store}": restic stored other files than planned`);
  } catch (error) {
    // Remove the failed backup's restic snapshot: it may be tagged `complete`, and mislead users of the restic CLI.
    if (summary.snapshot_id !== undefined && !restic.isAppendOnly)
      await restic.run(["forget", summary.snapshot_id]).catch(() => {});
    throw error;
  }
}

async function sizeOf(host: Host, path: string): Promise<number> {
  const [command, ...args] = path.startsWith("/dev/zvol/") ? ["blockdev", "--getsize64"] : ["stat", "-L", "-c%s"];
  return Number((await host.run(command ?? "", [...args, path], { timeoutMs: TIMEOUT_MS })).stdout);
}

export async function freeBytes(host: Host, folder: string): Promise<number> {
  const { stdout } = await host.run("stat", ["-f", "-c%a %S", folder], { timeoutMs: TIMEOUT_MS });
  return stdout.split(" ").reduce((product, each) => product * Number(each), 1);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
