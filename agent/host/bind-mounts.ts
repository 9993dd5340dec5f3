import { classify, QuorateError } from "../../lib/errors.ts";
import type { Host } from "./host.ts";

const TIMEOUT_MS = 30_000;
/**
 * A shell script that unmounts the bind mounts of the file $1/$2 in every mount namespace. $1 is a mount point.
 * Processes can share a namespace, so it checks before each `umount` that the bind mount still exists.
 */
const UNBIND = `device=$(findmnt --noheadings --raw --output MAJ:MIN --mountpoint "$1") || exit 0
for table in $(grep -lsF " $device /$2 " /proc/[0-9]*/mountinfo); do
  process=\${table%/*}
  if grep -qsF " $device /$2 " "$table"; then umount --no-mtab --namespace "\${process##*/}" -- "$1/$2"; fi
done`;

/**
 * Unmounts a file's bind mounts in other mount namespaces, such as a sandboxed QEMU's. They would keep the file system
 * busy after the host has unmounted it. @throws QuorateError Locked if a process still has the file open
 */
export async function unbindElsewhere(host: Host, mountpoint: string, file: string): Promise<void> {
  await host.run("sh", ["-ec", UNBIND, "sh", mountpoint, file], { timeoutMs: TIMEOUT_MS }).catch((cause: unknown) => {
    const { message } = classify(cause);
    if (!message.includes("is busy")) throw cause;
    throw new QuorateError("Locked", `a process still has ${mountpoint}/${file} open; stop it`, { cause });
  });
}
