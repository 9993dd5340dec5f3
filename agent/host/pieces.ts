/** Splits a disk into a folder of files (pieces) for a backup, and reassembles it. Names are relative to the folder. */
import { once } from "node:events";
import { type FileHandle, lstat, mkdir, open, readFile, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { Worker } from "node:worker_threads";
import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "./host.ts";
import type { DiskReader, Piece, Placeholder } from "./piece-types.ts";

/**
 * A worker script that creates sparse placeholder files for a disk's unchanged chunks, which restic does not reread. In
 * a worker, it can use synchronous file calls, which are four times cheaper than asynchronous ones.
 */
const PLACEHOLDERS = `
const fs = process.getBuiltinModule("node:fs");
const { folder, files } = process.getBuiltinModule("node:worker_threads").workerData;
let made;
for (const [name, bytes, time] of files) {
  const parent = name.slice(0, name.lastIndexOf("/"));
  if (parent !== made) fs.mkdirSync(folder + "/" + (made = parent), { recursive: true, mode: 0o700 });
  const file = fs.openSync(folder + "/" + name, "wx", 0);
  fs.ftruncateSync(file, bytes);
  fs.futimesSync(file, time, time);
  fs.closeSync(file);
}`;

export async function writePlaceholders(host: Host, folder: string, files: readonly Placeholder[]): Promise<void> {
  if (files.length === 0) return;
  if (host.pieces !== undefined) return host.pieces.writePlaceholders(folder, files);
  const worker = new Worker(PLACEHOLDERS, { eval: true, workerData: { folder: host.path(folder), files } });
  await once(worker, "exit").catch(failed(folder));
}

export class PieceReader implements DiskReader {
  readonly #disk: FileHandle;
  readonly #folder: string;
  readonly #buffer: Buffer;
  readonly #zeros: Buffer;

  private constructor(disk: FileHandle, folder: string, pieceBytes: number) {
    this.#disk = disk;
    this.#folder = folder;
    this.#buffer = Buffer.alloc(pieceBytes);
    this.#zeros = Buffer.alloc(pieceBytes);
  }

  static async open(host: Host, disk: string, folder: string, pieceBytes: number): Promise<DiskReader> {
    if (host.pieces !== undefined) return host.pieces.openReader(disk, folder);
    return new PieceReader(await open(host.path(disk)).catch(failed(disk)), host.path(folder), pieceBytes);
  }

  /** Copies a disk range to a file for a backup. Skips an all-zero range and returns false, unless `evenZeros`. */
  async copy({ name, offset, bytes }: Piece, mtimeSeconds: number, evenZeros: boolean): Promise<boolean> {
    for (let at = 0; at < bytes;) {
      const { bytesRead } = await this.#disk.read(this.#buffer, at, bytes - at, offset + at).catch(failed(name));
      if (bytesRead === 0) throw new QuorateError("FileNotReadable", `the disk ends within ${name}`);
      at += bytesRead;
    }
    const data = this.#buffer.subarray(0, bytes);
    if (!evenZeros && data.equals(this.#zeros.subarray(0, bytes))) return false;
    const path = `${this.#folder}/${name}`;
    try {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await using file = await open(path, "wx", 0o600);
      await file.writeFile(data);
      await file.utimes(mtimeSeconds, mtimeSeconds);
    } catch (error) {
      failed(path)(error);
    }
    return true;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#disk.close();
  }
}

/**
 * Writes the chunk files of a downloaded backup into `disk`, and deletes them. `disk` must be zeroed beforehand,
 * because backups omit all-zero chunks.
 * @throws QuorateError StoreDamaged if a file is missing or has the wrong length
 */
export async function pourPieces(
  host: Host,
  { folder, disk, pieces }: { folder: string; disk: string; pieces: readonly Piece[] },
  signal: AbortSignal,
): Promise<void> {
  if (host.pieces !== undefined) return host.pieces.pour({ folder, disk, pieces });
  const from = host.path(folder);
  await using target = await open(host.path(disk), "r+").catch(failed(disk));
  let checked = "";
  for (const { name, offset, bytes } of pieces) {
    signal.throwIfAborted();
    // Accept only regular files, because a backup repository can also contain symlinks and pipes.
    const path = `${from}/${name}`;
    if (dirname(path) !== checked && !(await isPlainFolder(from, dirname(name)))) throw lacks(name);
    checked = dirname(path);
    const stats = await lstat(path).catch(() => undefined);
    if (!stats?.isFile() || stats.size !== bytes) throw lacks(name);
    const data = await readFile(path).catch(failed(path));
    for (let at = 0; at < bytes;)
      at += (await target.write(data, at, bytes - at, offset + at).catch(failed(disk))).bytesWritten;
    await rm(path);
  }
  await target.sync().catch(failed(disk));
}

async function isPlainFolder(root: string, name: string): Promise<boolean> {
  const stats = await lstat(`${root}/${name}`).catch(() => undefined);
  return stats?.isDirectory() === true && (dirname(name) === "." || isPlainFolder(root, dirname(name)));
}

function lacks(name: string): QuorateError {
  return new QuorateError("StoreDamaged", `the backup lacks ${name}; restore another one, and verify the store`);
}

function failed(path: string): (cause: unknown) => never {
  return (cause) => {
    const { code, message } = cause as NodeJS.ErrnoException;
    const reason = code === "ENOSPC" || code === "EDQUOT" ? "NoSpace" : "StorageFailed";
    throw new QuorateError(reason, `${path} on this host: ${message}`, { cause });
  };
}
