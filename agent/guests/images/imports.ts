import { once } from "node:events";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { Clock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { inUnits } from "../../runtime/index.ts";
import { asUser } from "../drivers/index.ts";
import { digestIn } from "./checksums.ts";
import { Converter } from "./convert.ts";
import { Downloads, redactedUrl } from "./download.ts";
import { IMAGE_USER, type ImageStore, LONG_TIMEOUT_MS, MAX_FILE_BYTES, tooLarge } from "./store.ts";

const WATCH_MS = 1_000;

export interface Progress {
  readonly state: "Downloading" | "Converting";
  readonly progress?: number;
  readonly message: string;
}

export interface Import {
  readonly key: string;
  readonly signal: AbortSignal;
  readonly onProgress: (progress: Progress) => void;
}

const CONVERTING: Progress = { state: "Converting", message: "it is being verified and converted" };

/** Downloads, uploads or copies images into the store. Each import stores a complete image or none. */
export class Imports {
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #store: ImageStore;
  readonly #downloads: Downloads;
  readonly #converter: Converter;

  constructor(host: Host, clock: Clock, store: ImageStore) {
    this.#host = host;
    this.#clock = clock;
    this.#store = store;
    this.#downloads = new Downloads(host);
    this.#converter = new Converter(host, store);
  }

  /** Downloads the checksum file at `checksumURL`, and returns the digest that it lists for the image at `url`. */
  async digest({ key, signal }: Import, url: string, checksumURL: string): Promise<string> {
    const folder = await this.#store.begin(key);
    try {
      return digestIn(await this.#downloads.checksums(checksumURL, `${folder}/checksums`, signal), url);
    } finally {
      await this.#store.remove(key);
    }
  }

  download(job: Import, url: string, digest: string): Promise<void> {
    return this.#import(job, "download", async (path) => {
      const fetch = async () => {
        const watch = () => this.#watchDownload(job, path);
        await this.#watched(job, watch, (signal) => this.#downloads.file(url, path, signal));
        job.onProgress(CONVERTING);
        return this.#store.digestOf(path, digest, job.signal);
      };
      const isResumed = (await this.#store.sizeOf(path)) > 0;
      let found = await fetch();
      if (found !== digest && isResumed) {
        // Download the whole file again: the part kept from an interrupted download may be outdated or damaged.
        await this.#host.folders.remove(path);
        found = await fetch();
      }
      if (found === digest) return;
      throw new QuorateError(
        "DigestMismatch",
        `${redactedUrl(url)} has the digest ${found}, not ${digest}: the file has changed or is truncated, or the digest is wrong; correct spec.url or spec.digest, or delete and apply the GuestImage to read its checksum file again`,
      );
    });
  }

  upload(job: Import, data: Readable, digest: string): Promise<void> {
    return this.#import(job, "upload", async (path) => {
      job.onProgress({ state: "Downloading", message: "it is being uploaded" });
      const watch = async () => {
        if ((await this.#store.sizeOf(path)) > MAX_FILE_BYTES) throw tooLarge("file");
        await this.#store.requireFreeSpace(0);
      };
      await this.#watched(job, watch, (signal) => this.#write(data, path, signal));
      job.onProgress(CONVERTING);
      const found = await this.#store.digestOf(path, digest, job.signal);
      if (found === digest) return;
      throw new QuorateError(
        "DigestMismatch",
        `the upload has the digest ${found}, not ${digest}; upload the whole file again, or correct spec.digest`,
      );
    });
  }

  /** Imports a file from the image folder. It is copied first, since the sandbox may be unable to read it there. */
  copy(job: Import, file: string): Promise<void> {
    return this.#import(job, "copy", async (path) => {
      const args = ["--remove-destination", "--sparse=always", "--reflink=auto", "--", file, path];
      const checkSpace = () => this.#store.requireFreeSpace(0);
      await this.#watched(job, checkSpace, (signal) =>
        this.#host.run("cp", args, { timeoutMs: LONG_TIMEOUT_MS, signal }),
      );
      await this.#store.give(path);
    });
  }

  async #import(
    job: Import,
    way: "download" | "upload" | "copy",
    fill: (path: string) => Promise<void>,
  ): Promise<void> {
    const folder = await this.#store.begin(job.key);
    try {
      const checkSpace = () => this.#store.requireFreeSpace(0);
      await checkSpace();
      await fill(`${folder}/source`);
      const convert = (signal: AbortSignal) => this.#converter.toRaw(folder, `${folder}/source`, signal);
      const { file, format } = await this.#watched(job, checkSpace, convert);
      await checkSpace();
      await this.#store.finish(job.key, file, format);
    } catch (error) {
      // Keep a failed or aborted download, so that it can be resumed.
      if (way !== "download" || !["DownloadFailed", "CommandAborted"].includes(classify(error).reason))
        for (const part of ["work", "new"]) await this.#host.folders.remove(folder.replace(/work$/, part));
      throw error;
    }
  }

  async #watchDownload(job: Import, path: string): Promise<void> {
    const [bytes, length] = [await this.#store.sizeOf(path), await this.#downloads.lengthOf(path)];
    if (bytes > MAX_FILE_BYTES) throw tooLarge("file");
    await this.#store.requireFreeSpace(Math.max(0, (length ?? 0) - bytes));
    const progress = length ? { progress: Math.min(100, Math.floor((100 * bytes) / length)) } : {};
    const message = `${inUnits(bytes)}${length ? ` of ${inUnits(length)}` : ""} are downloaded`;
    job.onProgress({ state: "Downloading", ...progress, message });
  }

  /** Calls `watch` every second while `work` runs. If `watch` throws, `work` is aborted. */
  async #watched<T>(job: Import, watch: () => Promise<void>, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const end = new AbortController();
    let failure: unknown;
    const watching = (async () => {
      for (;;) {
        await this.#clock.sleep(WATCH_MS, end.signal);
        await watch();
      }
    })().catch((error: unknown) => {
      if (!end.signal.aborted) failure = error;
      end.abort();
    });
    try {
      return await work(AbortSignal.any([job.signal, end.signal]));
    } catch (error) {
      throw failure ?? error;
    } finally {
      end.abort();
      await watching;
    }
  }

  async #write(data: Readable, path: string, signal: AbortSignal): Promise<void> {
    const [command = "", ...args] = [...asUser(IMAGE_USER), "dd", `of=${path}`, "bs=1M", "status=none"];
    const child = this.#host.spawn(command, args, { stdio: ["pipe", "ignore", "pipe"] });
    let stderr = "";
    child.stderr?.on("data", (text: Buffer) => {
      stderr += text;
    });
    const [sent, ended] = await Promise.allSettled([
      child.stdin && pipeline(data, child.stdin, { signal }),
      once(child, "close"),
    ]);
    if (ended.status === "rejected" || ended.value[0] !== 0)
      throw new QuorateError(
        "FileNotWritten",
        `the upload could not be stored (${stderr.trim()}); check the host's disk`,
      );
    if (sent.status === "rejected")
      throw new QuorateError("StreamBroken", "the upload ended early; upload the file again", { cause: sent.reason });
  }
}
