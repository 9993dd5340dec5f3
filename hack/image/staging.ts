import { chmodSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Runs `work` with a new folder with the usual permissions, and removes it afterwards. */
export async function withStaging<T>(work: (folder: string) => Promise<T>): Promise<T> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-image-"));
  chmodSync(folder.path, 0o755);
  return await work(folder.path);
}
