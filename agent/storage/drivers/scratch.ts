/** Scratch space for temporary files as large as a disk. It is on the storage, since nothing else is big enough. */
import type { ClusterStorage } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";
import { COPY_TIMEOUT_MS } from "./disk-file.ts";
import { checkedPath } from "./names.ts";
import { zfsScratch } from "./zfs/index.ts";

type Storage = Pick<ClusterStorage, "name" | "dataset" | "path" | "keyFile">;

/** Creates an empty, root-only folder for a guest's temporary files, deleting any old one. @returns the path */
export async function openScratch(host: Host, storage: Storage, vmid: number): Promise<string> {
  await removeScratch(host, storage, vmid);
  const folder = folderOf(storage, vmid);
  if (storage.dataset !== undefined)
    await zfsScratch(host, storage.dataset, nameOf(vmid), storage.keyFile).make(folder);
  await host.folders.make(`${folder}/files`, 0o700);
  return `${folder}/files`;
}

export async function removeScratch(host: Host, storage: Storage, vmid: number): Promise<void> {
  if (storage.dataset !== undefined) await zfsScratch(host, storage.dataset, nameOf(vmid), undefined).remove();
  await host.run("rm", ["-rf", "--", folderOf(storage, vmid)], { timeoutMs: COPY_TIMEOUT_MS });
}

function nameOf(vmid: number): string {
  return `.quorate-scratch-${vmid}`;
}

function folderOf({ name, dataset, path = "" }: Storage, vmid: number): string {
  return dataset === undefined ? `${checkedPath(name, path)}/${nameOf(vmid)}` : `${PATHS.scratch}/${name}.${vmid}`;
}
