import { bootIdOf } from "./boot-id.ts";
import { backupAt, readWholeFile, removeFile, resolveInRoot, writeFileAtomic } from "./files.ts";
import { createFolders } from "./folders.ts";
import type { Host } from "./host.ts";
import { openEcho, openSharedPort } from "./shared-port.ts";
import { type Prefix, spawnCommand } from "./spawn-command.ts";
import { SYSTEMD_SOCKET, SystemdBus } from "./systemd-bus.ts";

const MAX_FILE_BYTES = 16 * 1024 * 1024;

/** Access to the host for a process that runs directly on it, not in a pod. */
export function localHost(): Host {
  return createHost([], "");
}

/** A host whose commands run with `prefix` prepended, and whose root directory is visible at `root`. */
export function createHost(prefix: Prefix, root: string): Host {
  const path = (hostPath: string) => resolveInRoot(root, hostPath);
  const text = async (hostPath: string) => String((await readWholeFile(path(hostPath), MAX_FILE_BYTES)) ?? "");
  // execa has over a hundred modules, which a process with only simulated hosts need not load.
  const commands = import("./run-command.ts");
  return {
    path,
    folders: createFolders(path),
    openPort: openSharedPort,
    openEcho,
    systemd: new SystemdBus(() => path(SYSTEMD_SOCKET)),
    run: async (command, args, options) => (await commands).runCommand(prefix, command, args, options),
    spawn: (command, args, options) => spawnCommand(prefix, command, args, options),
    writeFileAtomic: (hostPath, data, options) => writeFileAtomic(path(hostPath), data, backupAt(options, path)),
    readFile: async (hostPath, options) => readWholeFile(path(hostPath), options?.maxBytes ?? MAX_FILE_BYTES),
    removeFile: async (hostPath) => removeFile(path(hostPath)),
    bootId: async () => bootIdOf(await text("/proc/sys/kernel/random/boot_id"), await text("/proc/1/stat")),
  };
}
