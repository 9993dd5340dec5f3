import { readdirSync, statSync } from "node:fs";
import { cp, mkdir, readdir, readlink, rename, rm, stat, symlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Folders } from "./host.ts";

/** Frequently polled folders. To save CPU, listing one skips Node's thread pool if it is missing or in /run. */
const POLLED = /^\/(run\/libvirt|run\/quorate|var\/lib\/quorate)\/[^/]+$/;

/** Implements `Folders` on a real file system. @param path translates host paths, like `Host.path` */
export function createFolders(path: (hostPath: string) => string): Folders {
  /** Translates a host path without following a final symlink, so that a removal or rename acts on the link. */
  const entry = (hostPath: string) => join(path(dirname(hostPath)), basename(hostPath));
  return {
    list: async (folder) => {
      try {
        const found = path(folder);
        if (!POLLED.test(folder)) return await readdir(found);
        if (statSync(found, { throwIfNoEntry: false }) === undefined) return [];
        return folder.startsWith("/run/") ? readdirSync(found) : await readdir(found);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
        throw error;
      }
    },
    make: async (folder, mode) => {
      await mkdir(path(folder), { recursive: true, mode });
    },
    remove: async (hostPath) => rm(entry(hostPath), { recursive: true, force: true }),
    copyIn: async (own, folder) => cp(own, path(folder), { recursive: true, verbatimSymlinks: true }),
    rename: async (from, to) => rename(entry(from), entry(to)),
    isThere: async (hostPath) =>
      stat(path(hostPath)).then(
        () => true,
        () => false,
      ),
    changedAt: async (hostPath) => (await stat(path(hostPath)).catch(() => undefined))?.ctimeMs,
    linkTarget: async (hostPath) => readlink(entry(hostPath)).catch(() => undefined),
    addLink: async (hostPath, target) => {
      try {
        await symlink(target, entry(hostPath));
        return true;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
        throw error;
      }
    },
    replaceLink: async (hostPath, target) => {
      const temporary = entry(join(dirname(hostPath), `.${basename(hostPath)}`));
      await rm(temporary, { force: true });
      await symlink(target, temporary);
      await rename(temporary, entry(hostPath));
    },
  };
}
