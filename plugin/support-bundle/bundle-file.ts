import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { QuorateError } from "../../lib/errors.ts";
import type { BundleFile } from "./collect.ts";

const ARCHIVE = /\.(tar\.gz|tgz)$/;
const TAR_TIMEOUT_MS = 60_000;

export function bundleName(namespace: string, wallMs: number): string {
  const stamp = new Date(wallMs).toISOString().replaceAll(/[-:]|\.\d+/g, "");
  return `quorate-support-${namespace}-${stamp}.tar.gz`;
}

/**
 * Writes a support bundle: as an archive if `target` ends in .tar.gz or .tgz and tar is installed, else as a folder.
 * @returns the path of the archive or folder
 * @throws QuorateError OutputExists, OutputNotWritten
 */
export async function writeBundle(files: readonly BundleFile[], target: string): Promise<string> {
  const output = resolve(target);
  const isArchive = ARCHIVE.test(output);
  const folder = isArchive ? output.replace(ARCHIVE, "") : output;
  for (const path of [output, folder]) {
    if (existsSync(path))
      throw new QuorateError("OutputExists", `${path} exists; remove it, or name another file with -o`);
  }
  const scratch = mkdtempSync(join(tmpdir(), "quorate-support-"));
  try {
    const top = join(scratch, basename(folder));
    for (const { path, text } of files) {
      const file = join(top, path);
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
      writeFileSync(file, text, { mode: 0o600 });
    }
    if (isArchive && pack(scratch, basename(folder), output)) return output;
    cpSync(top, folder, { recursive: true });
    return folder;
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    const why = error instanceof Error ? error.message : String(error);
    throw new QuorateError("OutputNotWritten", `${output} could not be written: ${why}`);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Packs the support bundle's folder into a compressed archive. Returns false if tar is not installed. */
function pack(scratch: string, folder: string, output: string): boolean {
  const { status, error, stderr } = spawnSync("tar", ["-czf", output, "-C", scratch, "--", folder], {
    timeout: TAR_TIMEOUT_MS,
    encoding: "utf8",
  });
  if (status === 0) return true;
  rmSync(output, { force: true });
  if (error !== undefined && "code" in error && error.code === "ENOENT") return false;
  const why = error?.message ?? stderr.trim().split("\n").slice(-3).join("; ");
  throw new QuorateError("OutputNotWritten", `${output} could not be packed: ${why || "tar failed"}`);
}
