import { QuorateError } from "../../../lib/errors.ts";
import { CommandError, type Host, proxyVariables } from "../../host/index.ts";
import { asUser } from "../drivers/index.ts";
import { IMAGE_USER, MAX_FILE_BYTES, tooLarge } from "./store.ts";

const MAX_CHECKSUM_BYTES = 1024 * 1024;
/** The time limit for a whole image download. curl aborts a stalled download much sooner, after a minute. */
const DOWNLOAD_TIMEOUT_MS = 48 * 3_600_000;
const EXIT = { httpError: 22, cannotResume: 33, tooLarge: 63 };
const NOT_INSTALLED = 127;

/** Downloads with the host's curl, which brings the host's certificate authorities. It runs without privileges. */
export class Downloads {
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Resumes a download, or restarts it if the server cannot. @throws DownloadFailed, ImageTooLarge, ToolMissing */
  async file(url: string, path: string, signal: AbortSignal): Promise<void> {
    const args = ["--continue-at", "-", "--max-filesize", String(MAX_FILE_BYTES), "--dump-header", `${path}.headers`];
    let result = await this.#curl(url, path, args, signal);
    if (result.exitCode === EXIT.cannotResume) {
      await this.#host.folders.remove(path);
      result = await this.#curl(url, path, args, signal);
    }
    if (result.exitCode === EXIT.tooLarge) throw tooLarge("file");
    // HTTP 416 means that the file is already complete. Its digest is verified later.
    if (result.exitCode !== 0 && result.stdout !== "416") throw failure(url, "spec.url", result);
  }

  /** The total size of the file being downloaded, if the response headers have it. */
  async lengthOf(path: string): Promise<number | undefined> {
    const all = String((await this.#host.readFile(`${path}.headers`)) ?? "");
    const last = all.split(/^(?=HTTP\/)/m).at(-1) ?? "";
    if (!/^HTTP\/\S+ 20[06]/.test(last)) return undefined;
    const length = /^content-range:.*\/(\d+)/im.exec(last) ?? /^content-length:\s*(\d+)/im.exec(last);
    return length === null ? undefined : Number(length[1]);
  }

  /** Downloads a checksum file to `path`, and returns its content. @throws QuorateError DownloadFailed, ToolMissing */
  async checksums(url: string, path: string, signal: AbortSignal): Promise<Buffer> {
    const args = ["--max-filesize", String(MAX_CHECKSUM_BYTES), "--max-time", "60"];
    const result = await this.#curl(url, path, args, signal);
    if (result.exitCode !== 0) throw failure(url, "spec.checksumURL", result);
    return (await this.#host.readFile(path, { maxBytes: MAX_CHECKSUM_BYTES })) ?? Buffer.alloc(0);
  }

  async #curl(url: string, path: string, more: readonly string[], signal: AbortSignal) {
    const [command = "", ...args] = [
      ...asUser(IMAGE_USER),
      ...["curl", "--disable", "--silent", "--show-error", "--fail", "--globoff", "--location", "--max-redirs", "10"],
      // A checksum file is authenticated only by HTTPS, so redirects must not downgrade to HTTP.
      ...["--proto", "=http,https", "--proto-redir", url.startsWith("https:") ? "=https" : "=http,https"],
      ...["--connect-timeout", "30", "--speed-limit", "1024", "--speed-time", "60"],
      ...["--write-out", "%{http_code}", "--output", path, ...more, "--config", "-"],
    ];
    const options = {
      // Pass the URL on stdin, not as an argument: the query of a signed URL is a secret.
      input: `url = "${url.replaceAll(/["\\]/g, "\\$&").replaceAll(/\s/g, encodeURIComponent)}"\n`,
      env: await proxyVariables(this.#host),
      // Return curl's own exit codes (below 127) to the caller instead of throwing. 127 means that curl is missing.
      exitCodes: Array.from({ length: NOT_INSTALLED }, (_, code) => code),
      timeoutMs: DOWNLOAD_TIMEOUT_MS,
      signal,
    };
    return this.#host.run(command, args, options).catch((error: unknown) => {
      if (error instanceof CommandError && (error.reason === "CommandNotFound" || error.exitCode === NOT_INSTALLED))
        throw new QuorateError("ToolMissing", "the host has no curl; install it");
      throw error;
    });
  }
}

/** A URL for messages: without its query, which may be a secret. */
export function redactedUrl(url: string): string {
  return url.replace(/[?#].*/, "");
}

function failure(
  url: string,
  field: string,
  result: { exitCode: number; stdout: string; stderr: string },
): QuorateError {
  // Strip `user:password@` from curl's message, which may quote the proxy's URL.
  const detail = result.stderr
    .replace(/^curl: \(\d+\) /, "")
    .replaceAll(/\S*@/g, "")
    .trim()
    .slice(0, 300);
  const remedy =
    result.exitCode === EXIT.httpError || result.exitCode === EXIT.tooLarge
      ? `check ${field}`
      : `check ${field}, the server, and the host's network and proxy settings`;
  return new QuorateError("DownloadFailed", `${redactedUrl(url)} could not be downloaded: ${detail}; ${remedy}`);
}
