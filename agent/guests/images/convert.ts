import { NO_SPACE, QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { type Compression, compressionOf, type Format, formatOf, refused } from "./formats.ts";
import { Sandbox } from "./sandbox.ts";
import { type ImageStore, MAX_DISK_BYTES, tooLarge } from "./store.ts";

/** The decompression commands. Each replaces its input file by one without the extension `ending`. */
const UNPACKERS: Record<Compression, { readonly ending: string; readonly command: readonly string[] }> = {
  xz: { ending: "xz", command: ["xz", "--decompress", "--memlimit-decompress=256MiB"] },
  gzip: { ending: "gz", command: ["gzip", "--decompress"] },
  zstd: { ending: "zst", command: ["zstd", "--decompress", "--quiet", "--sparse", "--rm"] },
};
/** The exit code of `qemu-img check` for leaked clusters, which are harmless. */
const LEAKS = 3;

/** Decompresses imported guest images, and converts them to raw format. */
export class Converter {
  readonly #host: Host;
  readonly #store: ImageStore;
  readonly #sandbox: Sandbox;

  constructor(host: Host, store: ImageStore) {
    this.#host = host;
    this.#store = store;
    this.#sandbox = new Sandbox(host);
  }

  /**
   * Unpacks an image and converts it to raw, consuming `source`. @throws ImageRefused, ImageTooLarge, NoSpace,
   * ToolMissing
   */
  async toRaw(folder: string, source: string, signal: AbortSignal): Promise<{ file: string; format: string }> {
    const run = (program: readonly string[], exitCodes = [0]) => this.#run(folder, program, exitCodes, signal);
    const compression = compressionOf(await this.#store.headOf(source));
    const unpacked = compression === undefined ? source : `${folder}/unpacked`;
    if (compression !== undefined) {
      const { ending, command } = UNPACKERS[compression];
      await this.#host.folders.remove(unpacked);
      await this.#host.folders.rename(source, `${unpacked}.${ending}`);
      await run([...command, "--", `${unpacked}.${ending}`]);
    }
    const format: Format = formatOf(await this.#store.headOf(unpacked));
    const found = compression === undefined ? format : `${format}+${compression}`;
    if (format === "tar") return { file: unpacked, format: found };
    if (format === "raw" || format === "iso") {
      // Making the file sparse only saves space, so tolerate a file system that cannot punch holes.
      await run(["fallocate", "--dig-holes", "--", unpacked], [0, 1]);
      return { file: unpacked, format: found };
    }
    requireNoBackingFile(await run(["qemu-img", "info", "-f", format, "--output=json", "--", unpacked]));
    // Detect a truncated qcow2 first: `qemu-img convert` would silently fill its missing end with zeros.
    if (format === "qcow2") await run(["qemu-img", "check", "-q", "-f", format, "--", unpacked], [0, LEAKS]);
    await run(["qemu-img", "convert", "-f", format, "-O", "raw", "--", unpacked, `${folder}/raw`]);
    return { file: `${folder}/raw`, format: found };
  }

  async #run(folder: string, program: readonly string[], exitCodes: readonly number[], signal: AbortSignal) {
    const { exitCode, stdout, stderr } = await this.#sandbox.run(folder, program, signal);
    if (exitCodes.includes(exitCode)) return stdout;
    const detail = stderr.trim().split("\n")[0]?.replaceAll(`${folder}/`, "").slice(0, 300) || `exit code ${exitCode}`;
    if (NO_SPACE.test(stderr))
      throw new QuorateError("NoSpace", `the file system of ${folder} is full; free some space there`);
    throw refused(`${program[0]} cannot read it (${detail}); it may be truncated or damaged, so get it again`);
  }
}

function requireNoBackingFile(answer: string): void {
  const info = JSON.parse(answer) as { "virtual-size": number; "backing-filename"?: string };
  if (info["backing-filename"] !== undefined)
    throw refused('it has a backing file; make one file of it with "qemu-img convert -O qcow2"');
  if (info["virtual-size"] > MAX_DISK_BYTES) throw tooLarge("disk");
}
