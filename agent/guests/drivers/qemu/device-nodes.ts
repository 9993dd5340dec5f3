import type { Host } from "../../../host/index.ts";
import type { DeviceNumber } from "../driver.ts";
import { userOf } from "../machine/index.ts";

const TIMEOUT_MS = 15_000;

/**
 * Creates a private device node for the Unix user of a machine's QEMU. A chown of the host's node in /dev is unsafe:
 * udev resets the owner, and the device number may later belong to another guest's volume.
 * @returns the new node's path
 */
export async function makeDeviceNode(
  host: Host,
  vmid: number,
  type: "b" | "c",
  [major, minor]: DeviceNumber,
): Promise<string> {
  const path = `${folderOf(vmid)}/${type === "c" ? "c" : ""}${major}-${minor}`;
  await host.folders.make(folderOf(vmid), 0o700);
  await host.run("mknod", ["-m", "0600", "--", path, type, String(major), String(minor)], { timeoutMs: TIMEOUT_MS });
  return path;
}

/** Removes the machine's private device nodes, except `kept`. QEMU keeps the devices that it has already opened. */
export async function removeDeviceNodes(host: Host, vmid: number, kept?: string): Promise<void> {
  const folder = folderOf(vmid);
  if (kept === undefined) return host.folders.remove(folder);
  for (const name of await host.folders.list(folder))
    if (`${folder}/${name}` !== kept) await host.removeFile(`${folder}/${name}`);
}

/** The folder for a machine's private device nodes. It cannot be in /run, which is mounted nodev. */
function folderOf(vmid: number): string {
  return `/dev/quorate-${userOf(vmid)}`;
}
