import { dirname } from "node:path";
import { type Host, readEndNoFollow } from "../../../host/index.ts";
import type { GuestKey } from "../driver.ts";
import { runtimeFolder } from "../names.ts";
import { asUser } from "./guest-user.ts";

const TIMEOUT_MS = 15_000;
const OF_ONE_RUN = ["qemu.log", "tpm.log", "tpm.sock"];
/** The size limit of a guest's folder in /run. It holds the console log, QEMU's messages and the sockets. */
const TMPFS_OPTIONS = "size=1m,nr_inodes=64,mode=0700,nosuid,nodev,noexec";
/** A larger console log is rotated. This is well below the size of its tmpfs, so that further output still fits. */
const CONSOLE_LIMIT = 256 * 1024;

/**
 * Makes the folder for a guest's sockets and logs. It is a small file system of its own: a guest that prints to its
 * console for hours fills only that, not the host's /run. An existing console log is kept.
 */
export async function makeRuntimeFolder(host: Host, key: GuestKey): Promise<string> {
  const folder = runtimeFolder(key);
  await host.folders.make(dirname(folder), 0o755);
  await host.folders.make(folder, 0o700);
  const { exitCode } = await host.run("mountpoint", ["-q", "--", folder], {
    timeoutMs: TIMEOUT_MS,
    exitCodes: [0, 1, 32],
  });
  if (exitCode !== 0)
    await host.run("mount", ["-t", "tmpfs", "-o", TMPFS_OPTIONS, "quorate-guest", folder], { timeoutMs: TIMEOUT_MS });
  await host.run("rm", ["-f", "--", ...OF_ONE_RUN.map((name) => `${folder}/${name}`)], { timeoutMs: TIMEOUT_MS });
  return folder;
}

/** The last lines of a log in the guest's runtime folder, as one printable line. */
export async function logTail(host: Host, key: GuestKey, log: string): Promise<string> {
  const text = await readEndNoFollow(host.path(runtimeFolder(key)), log, 1000).catch(() => undefined);
  return String(text ?? "")
    .trim()
    .split("\n")
    .slice(-5)
    .join(" | ")
    .replaceAll(/[^ -~]/g, "?");
}

/** Moves the tail of a large console log to `console.log.1` and empties the log, so that its tmpfs does not fill up. */
export async function rotateConsoleLog(host: Host, key: GuestKey): Promise<void> {
  const log = `${runtimeFolder(key)}/console.log`;
  // Delete the copy that libvirt's virtlogd leaves when it rotates the console log itself, to save space.
  await host.removeFile(`${log}.0`);
  const { stdout } = await host.run("stat", ["-c", "%s %u", "--", log], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] });
  const [size, user] = stdout.split(" ").map(Number);
  if (size === undefined || user === undefined || !(size > CONSOLE_LIMIT)) return;
  const before = (await host.readFile(log))?.subarray(-CONSOLE_LIMIT);
  // Delete the old rotated log first, because the guest's small tmpfs may be full.
  await host.removeFile(`${log}.1`);
  // Truncate as the log's owner, not as root: a compromised QEMU may have made it a symlink to a host file.
  const [command = "", ...args] = [...(user === 0 ? [] : asUser(user)), "truncate", "-s", "0", "--", log];
  await host.run(command, args, { timeoutMs: TIMEOUT_MS });
  if (before !== undefined) await host.writeFileAtomic(`${log}.1`, before, { mode: 0o600 });
}
