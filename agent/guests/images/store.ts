import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { inUnits, PATHS } from "../../runtime/index.ts";
import { requireMounted } from "../../storage/drivers/index.ts";
import { HEAD_BYTES, refused } from "./formats.ts";

const GIB = 1024 ** 3;
const TIMEOUT_MS = 30_000;
/** The timeout of a command that reads or writes a whole image. */
export const LONG_TIMEOUT_MS = 6 * 3_600_000;
/** The size limit of a downloaded or uploaded file. */
export const MAX_FILE_BYTES = 256 * GIB;
/** The limit on an image's virtual disk size. */
export const MAX_DISK_BYTES = 2048 * GIB;
/** The unprivileged Unix uid that downloads and converts images. No account or guest has this uid. */
export const IMAGE_USER = 2_010_000_000;

/** A fully imported guest image in this host's image store. */
export interface Stored {
  readonly path: string;
  /** The format of the original file, such as `qcow2+xz`. */
  readonly format: string;
  readonly sizeBytes: number;
}

/**
 * The host's folder of imported guest images. Each has a key, such as its digest. An import works in the folder
 * `KEY.work`, and produces the file `KEY.FORMAT.SIZE.raw`.
 */
export class ImageStore {
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  /** The guest images on this host, by key (see `keyOf`). The value is undefined for an unfinished import. */
  async list(): Promise<Map<string, Stored | undefined>> {
    const found = new Map<string, Stored | undefined>();
    for (const name of await this.#host.folders.list(PATHS.imageStore)) {
      const [key = "", format = "", size, ending] = name.split(".");
      if (ending === "raw") found.set(key, { path: `${PATHS.imageStore}/${name}`, format, sizeBytes: Number(size) });
      else if (!found.has(key)) found.set(key, undefined);
    }
    return found;
  }

  async remove(key: string): Promise<void> {
    for (const name of await this.#host.folders.list(PATHS.imageStore))
      if (name.startsWith(`${key}.`)) await this.#host.folders.remove(`${PATHS.imageStore}/${name}`);
  }

  /** Creates or reuses an import's work folder, which only IMAGE_USER can enter. @returns its path */
  async begin(key: string): Promise<string> {
    const folder = `${PATHS.imageStore}/${key}.work`;
    await requireMounted(this.#host, { path: PATHS.imageStore, owner: "the image store", reason: "StorageMissing" });
    await this.#host.folders.make(PATHS.imageStore, 0o755);
    await this.#host.folders.make(folder, 0o700);
    await this.give(folder);
    return folder;
  }

  async give(path: string): Promise<void> {
    await this.#run("chown", "-h", "--", `${IMAGE_USER}:${IMAGE_USER}`, path);
  }

  /** Moves an imported image into the store. It is flushed to disk before it gets the name that marks it complete. */
  async finish(key: string, file: string, format: string): Promise<void> {
    const taken = `${PATHS.imageStore}/${key}.new`;
    await this.#host.folders.rename(file, taken);
    // Reject symlinks and hard links: a malicious image could exploit the converter to link its output to a host file.
    const [size, kind] = (await this.#run("stat", "-c", "%s:%F %h", "--", taken)).trim().split(":");
    if (kind !== "regular file 1") throw refused("it holds no disk; use another image");
    await this.#run("chown", "-h", "--", "0:0", taken);
    await this.#run("chmod", "0644", "--", taken);
    await this.#host.run("sync", ["--", taken], { timeoutMs: LONG_TIMEOUT_MS });
    await this.#host.folders.rename(taken, `${PATHS.imageStore}/${key}.${format}.${size}.raw`);
    await this.#host.folders.remove(`${PATHS.imageStore}/${key}.work`);
    await this.#run("sync", "--", PATHS.imageStore);
  }

  /** A file's size in bytes, or 0 if it does not exist. */
  async sizeOf(path: string): Promise<number> {
    const options = { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] };
    return Number((await this.#host.run("stat", ["-c", "%s", "--", path], options)).stdout);
  }

  /** Reads at most `HEAD_BYTES` of a file. */
  async headOf(path: string, from = 0): Promise<Buffer> {
    const hex = await this.#run("od", "-An", "-v", "-tx1", "-j", String(from), "-N", String(HEAD_BYTES), "--", path);
    return Buffer.from(hex.replaceAll(/\s/g, ""), "hex");
  }

  /** Computes a file's digest, as `sha256:…` or `sha512:…`. @param like a digest whose algorithm is to be used */
  async digestOf(path: string, like: string, signal: AbortSignal): Promise<string> {
    const algorithm = like.startsWith("sha512:") ? "sha512" : "sha256";
    const { stdout } = await this.#host.run(`${algorithm}sum`, ["--", path], { timeoutMs: LONG_TIMEOUT_MS, signal });
    return `${algorithm}:${stdout.split(" ")[0]}`;
  }

  /**
   * Checks that storing `bytes` of an image leaves 2 GiB free, or 10% of the file system if that is less. Images are
   * usually on the root file system, where the agent and corosync must be able to write.
   * @throws QuorateError NoSpace
   */
  async requireFreeSpace(bytes: number): Promise<void> {
    const answer = await this.#run("stat", "-f", "-c", "%S %a %b", "--", PATHS.imageStore);
    const [block = 0, free = 0, all = 0] = answer.split(" ").map(Number);
    const reserve = Math.min(2 * GIB, (all * block) / 10);
    if (free * block - bytes >= reserve) return;
    throw new QuorateError(
      "NoSpace",
      `${PATHS.imageStore} has too little free space for it, with a reserve of ${inUnits(reserve)}; free some space, or mount a larger file system there`,
    );
  }

  async #run(command: string, ...args: string[]): Promise<string> {
    return (await this.#host.run(command, args, { timeoutMs: TIMEOUT_MS })).stdout;
  }
}

/** Whether a stored image is a tar archive rather than a disk. */
export function isArchive(path: string): boolean {
  return path.startsWith(`${PATHS.imageStore}/`) && /\.tar(\+[a-z]+)?\.[0-9]+\.raw$/.test(path);
}

export function tooLarge(what: "file" | "disk"): QuorateError {
  const limit = inUnits(what === "file" ? MAX_FILE_BYTES : MAX_DISK_BYTES);
  return new QuorateError("ImageTooLarge", `the ${what} is larger than the limit of ${limit}; use a smaller image`);
}
