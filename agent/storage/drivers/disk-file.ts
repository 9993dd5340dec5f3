import { dirname } from "node:path";
import { QuorateError } from "../../../lib/errors.ts";
import { type Host, reportsHoles } from "../../host/index.ts";

export const COPY_TIMEOUT_MS = 3_600_000;
const TIMEOUT_MS = 30_000;

/** The file in a volume's directory that is the guest's disk. */
export const DISK_FILE = "disk.raw";

/**
 * Creates `<directory>/disk.raw` if it is missing. The file is filled and flushed under a temporary name, so an
 * existing disk is always complete. An existing disk is left unchanged, whatever its size.
 */
export async function ensureDiskFile(
  host: Host,
  directory: string,
  { sizeBytes, image }: { sizeBytes: number; image?: string },
): Promise<string> {
  const disk = `${directory}/${DISK_FILE}`;
  if ((await fileSize(host, disk)) !== undefined) return disk;
  await requireFit(host, disk, sizeBytes, image);
  const partial = `${directory}/.${DISK_FILE}.partial`;
  await host.run("rm", ["-f", "--", partial], { timeoutMs: TIMEOUT_MS });
  if (image !== undefined) {
    await host.run("cp", ["--sparse=always", "--reflink=auto", "--", image, partial], { timeoutMs: COPY_TIMEOUT_MS });
  }
  await host.run("truncate", ["-s", String(sizeBytes), "--", partial], { timeoutMs: TIMEOUT_MS });
  // Restrict the new disk to root. The guest's Unix user is granted access when the guest starts.
  await host.run("chmod", ["0600", "--", partial], { timeoutMs: TIMEOUT_MS });
  await host.run("sync", ["--", partial], { timeoutMs: COPY_TIMEOUT_MS });
  await host.run("mv", ["-n", "-T", "--", partial, disk], { timeoutMs: TIMEOUT_MS });
  await host.run("sync", ["--", directory], { timeoutMs: TIMEOUT_MS });
  return disk;
}

/** Enlarges a disk file to at least `sizeBytes`, and never shrinks it. @returns whether it grew */
export async function growDiskFile(host: Host, disk: string, sizeBytes: number): Promise<boolean> {
  requireSize(disk, sizeBytes);
  const bytes = await fileSize(host, disk);
  if (bytes === undefined) throw new QuorateError("DataMissing", `${disk} cannot grow: it is not on this host`);
  if (bytes >= sizeBytes) return false;
  // For `truncate`, ">" means "at least", so this never shrinks a disk that a concurrent call has grown further.
  await host.run("truncate", ["--no-create", "-s", `>${sizeBytes}`, "--", disk], { timeoutMs: TIMEOUT_MS });
  await host.run("sync", ["--", disk], { timeoutMs: COPY_TIMEOUT_MS });
  return true;
}

export function requireSize(disk: string, sizeBytes: number): void {
  if (Number.isSafeInteger(sizeBytes) && sizeBytes >= 512 && sizeBytes % 512 === 0) return;
  throw new QuorateError("InvalidSize", `${disk}: a disk of ${sizeBytes} bytes is not a positive multiple of 512`);
}

/** Checks a new disk's size, and that its image fits. @throws QuorateError InvalidSize, ImageMissing, ImageTooLarge */
export async function requireFit(
  host: Host,
  disk: string,
  sizeBytes: number,
  image: string | undefined,
): Promise<void> {
  requireSize(disk, sizeBytes);
  if (image === undefined) return;
  const imageBytes = await diskSize(host, image);
  if (imageBytes === undefined) {
    throw new QuorateError(
      "ImageMissing",
      `image ${image} is not on this host; put it there or correct the guest's image`,
    );
  }
  if (imageBytes > sizeBytes) {
    throw new QuorateError(
      "ImageTooLarge",
      `image ${image} has ${imageBytes} bytes, the volume ${sizeBytes}; enlarge the volume`,
    );
  }
}

/** Atomically replaces a disk file with a copy of `source`. The guest must be stopped, or it would use the old file. */
export async function replaceDiskFile(host: Host, disk: string, source: string): Promise<void> {
  const partial = `${dirname(disk)}/.${DISK_FILE}.partial`;
  const run = (command: string, ...args: string[]) => host.run(command, args, { timeoutMs: COPY_TIMEOUT_MS });
  try {
    // Detecting zeros is always correct, but prevents ZFS from cloning the blocks.
    const hasHoles = !isZvol(source) && (await reportsHoles(host, source, TIMEOUT_MS));
    const sparse = hasHoles ? "--sparse=auto" : "--sparse=always";
    await run("cp", "--remove-destination", sparse, "--reflink=auto", "--", source, partial);
    // `cp` copies the permissions of the device.
    if (isZvol(source)) await run("chmod", "0600", "--", partial);
    await run("sync", "--", partial);
  } catch (error) {
    await run("rm", "-f", "--", partial);
    throw error;
  }
  await run("mv", "-T", "--", partial, disk);
  await run("sync", "--", dirname(disk));
}

/** The size of a disk file or zvol in bytes. Undefined if the file does not exist. */
export async function diskSize(host: Host, path: string): Promise<number | undefined> {
  if (!isZvol(path)) return fileSize(host, path);
  return Number((await host.run("blockdev", ["--getsize64", path], { timeoutMs: TIMEOUT_MS })).stdout);
}

export function isZvol(path: string): boolean {
  return path.startsWith("/dev/zvol/");
}

/**
 * Sparsely copies a disk onto a file or zvol that is at least as large. Unlike `writeDifferences`, it rewrites all
 * blocks, and can be aborted while a share hangs.
 */
export async function overwriteDisk(
  host: Host,
  from: string,
  to: string,
  signal: AbortSignal,
  onProgress: (copiedBytes: number) => void,
): Promise<void> {
  const options = { timeoutMs: 240 * COPY_TIMEOUT_MS, signal };
  if (isZvol(to)) await host.run("blkdiscard", ["--force", to], options);
  else
    for (const size of [0, await fileSize(host, to)])
      await host.run("truncate", ["--no-create", "-s", String(size), "--", to], options);
  await host.run("dd", [`if=${from}`, `of=${to}`, "bs=64K", "conv=sparse,nocreat,notrunc,fsync", "status=progress"], {
    ...options,
    onOutput: (text) => {
      for (const [, bytes] of text.matchAll(/^(\d+) bytes/gm)) onProgress(Number(bytes));
    },
  });
}

/** The apparent size of a regular file, following symlinks. Undefined if it does not exist; other errors throw. */
export async function fileSize(host: Host, path: string): Promise<number | undefined> {
  const [, bytes] = /^(\d+) regular/.exec((await runOnFile(host, "stat", ["-L", "-c", "%s %F"], path)) ?? "") ?? [];
  return bytes === undefined ? undefined : Number(bytes);
}

/**
 * Runs a program on a file and returns its output, or undefined if the file does not exist. Unlike a system call, a
 * subprocess can time out on a hung share or suspended pool. @throws QuorateError FileNotReadable, CommandTimeout
 */
export async function runOnFile(
  host: Host,
  program: string,
  options: readonly string[],
  path: string,
): Promise<string | undefined> {
  const { stdout, stderr, exitCode } = await host.run(program, [...options, "--", path], {
    timeoutMs: TIMEOUT_MS,
    exitCodes: [0, 1],
  });
  if (exitCode === 0) return stdout;
  if (/No such file or directory|Not a directory/.test(stderr)) return undefined;
  throw new QuorateError("FileNotReadable", `${path}: ${stderr.trim()}`);
}

/** Whether root on the host can write the file now: false on a read-only file system. */
export async function isWritable(host: Host, path: string, isFolder = false): Promise<boolean> {
  // Test for write access without changing the file, by having `dd` append zero bytes to it.
  const append = ["if=/dev/null", `of=${path}`, "conv=notrunc,nocreat", "oflag=append", "status=none"];
  return host.run(isFolder ? "test" : "dd", isFolder ? ["-w", path] : append, { timeoutMs: TIMEOUT_MS }).then(
    () => true,
    () => false,
  );
}
