/** Accesses the folders of volumes and recovery points through subprocesses, which can time out on a hung share. */
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { COPY_TIMEOUT_MS, DISK_FILE, runOnFile } from "../disk-file.ts";

/** The file in a volume's directory that holds the uid of the owning Guest. */
export const GUEST_FILE = "guest.uid";

/** The names of the folders in a storage that match a pattern of `find`. @throws QuorateError StorageMissing */
export async function foldersIn(host: Host, path: string, pattern: string): Promise<string[]> {
  const args = ["-H", path, "-mindepth", "1", "-maxdepth", "1", "-type", "d", "-name", pattern, "-printf", "%f\\n"];
  const { stdout } = await host.run("find", args, { timeoutMs: 30_000 }).catch((cause: unknown) => {
    throw new QuorateError("StorageMissing", `${path} cannot be listed on this host; create or mount it`, { cause });
  });
  return stdout.split("\n").filter(Boolean);
}

export async function guestIn(host: Host, folder: string): Promise<string | undefined> {
  return (await runOnFile(host, "head", ["-c", "4096"], `${folder}/${GUEST_FILE}`))?.trim() || undefined;
}

/** Removes a volume's folder, disk first, so that a crash never leaves a disk without the file naming its Guest. */
export async function removeFolder(host: Host, folder: string): Promise<void> {
  for (const path of [`${folder}/${DISK_FILE}`, folder])
    await host.run("rm", ["-rf", "--one-file-system", "--", path], { timeoutMs: COPY_TIMEOUT_MS });
}
