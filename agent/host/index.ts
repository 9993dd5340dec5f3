/**
 * The agent's access to its host: commands, files, sockets and systemd. `Host` hides whether the agent runs in a pod or
 * directly on the host. Commands take argument lists, and never inherit the agent's environment.
 */

export { unbindElsewhere } from "./bind-mounts.ts";
export {
  outermostSubvolumes,
  readSubvolume,
  SUBVOLUME_INODE,
  type Subvolume,
  setSubvolumeAccess,
} from "./btrfs-subvolumes.ts";
export { BLOCK_BYTES, differingBlocks } from "./differing-blocks.ts";
export { suitsDirectIo } from "./direct-io.ts";
export { addLocks, clearLocks, isLocked, readLocks } from "./file-locks.ts";
export { FILE_SYSTEM_TYPES, fileSystemUse } from "./file-system-use.ts";
export { backupAt, readWholeFile, removeFile, resolveInRoot, writeFileAtomic } from "./files.ts";
export { flushDisk } from "./flush-disk.ts";
export { createFolders } from "./folders.ts";
export {
  CommandError,
  type Folders,
  type Hardware,
  type Host,
  type RunOptions,
  type RunResult,
  type SpawnOptions,
  type Systemd,
  type WriteOptions,
} from "./host.ts";
export { type HostLock, takeHostLock } from "./host-lock.ts";
export { localHost } from "./local-host.ts";
export { type HostMemoryUse, memoryUse } from "./memory.ts";
export { ownRelease, type Release } from "./own-release.ts";
export type { Placeholder } from "./piece-types.ts";
export { PieceReader, pourPieces, writePlaceholders } from "./pieces.ts";
export { podHost } from "./pod-host.ts";
export { programsRevision } from "./programs.ts";
export { proxyVariables } from "./proxies.ts";
export { sendDisk, sendOpenDescriptor } from "./send-disk.ts";
export type { Echo, PortEnds, SharedPort } from "./shared-port.ts";
export { withShortPath } from "./short-path.ts";
export { openSparseDisk, reportsHoles } from "./sparse-disk.ts";
export {
  hasDropIn,
  installDropIn,
  installRuntimeUnit,
  installUnit,
  isUnitActive,
  removeDropIn,
  removeUnit,
  restartUnit,
  startUnit,
  stopUnit,
  unitState,
} from "./systemd.ts";
export { acceptNoFollow, connectNoFollow, readEndNoFollow } from "./untrusted-folder.ts";
export { UntrustedTree } from "./untrusted-tree.ts";
export { writeDifferences } from "./write-differences.ts";
