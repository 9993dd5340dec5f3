import type { Folders } from "../../agent/host/index.ts";
import type { Disk } from "./disk.ts";

/** The folders of a simulated host, as its agent uses them. */
export function foldersOn(disk: Disk): Folders {
  return {
    list: async (folder) => disk.list(folder),
    make: async (folder) => disk.make(folder),
    remove: async (path) => disk.remove(path),
    // Create the destination folder but copy no files, because nothing in a simulation reads them.
    copyIn: async (_own, folder) => disk.make(folder),
    rename: async (from, to) => disk.rename(from, to),
    isThere: async (path) => disk.isThere(path),
    changedAt: async (path) => (disk.isThere(path) ? 0 : undefined),
    linkTarget: async (path) => disk.linkTarget(path),
    addLink: async (path, target) => {
      if (disk.isThere(path)) return false;
      disk.link(path, target);
      return true;
    },
    replaceLink: async (path, target) => disk.link(path, target),
  };
}
