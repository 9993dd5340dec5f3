import { constants } from "node:fs";
import { type FileHandle, mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname } from "node:path";

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW } = constants;
/** A Linux open(2) flag for which Node has no constant. */
const O_PATH = 0o10000000;
const MAX_FILE_BYTES = 16 * 1024 * 1024;

/**
 * Accesses an untrusted directory tree, such as a container's root. The agent must not follow symlinks or open FIFOs or
 * devices there. So each folder of a path is opened with `O_NOFOLLOW`, relative to its parent's descriptor. Paths are
 * absolute within the tree, and have no `..`.
 */
export class UntrustedTree {
  readonly #top: string;
  readonly #owner: { readonly uid: number; readonly gid: number };

  /** @param top the tree's root, as this process sees it. @param owner the owner of new files and folders */
  constructor(top: string, owner: { readonly uid: number; readonly gid: number }) {
    this.#top = top;
    this.#owner = owner;
  }

  /** Whether the path exists, even as a symlink. False if a parent folder is a symlink. */
  async has(path: string): Promise<boolean> {
    await using entry = await this.#entry(path).catch(() => undefined);
    return entry !== undefined;
  }

  /** Reads a file as Latin-1. Undefined if it is missing. @throws unless it is a small regular file */
  async read(path: string): Promise<string | undefined> {
    await using entry = await this.#entry(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
      return undefined;
    });
    if (entry === undefined) return undefined;
    const stats = await entry.stat();
    if (!stats.isFile() || stats.size > MAX_FILE_BYTES) throw new Error(`${path} is a link, or no small regular file`);
    await using file = await open(`/proc/self/fd/${entry.fd}`, "r");
    return await file.readFile("latin1");
  }

  /** Atomically replaces a file or symlink with Latin-1 text, creating missing folders. */
  async write(path: string, text: string, mode: number): Promise<void> {
    await using folder = await this.#folder(dirname(path), mode === 0o600 ? 0o700 : 0o755);
    const temporary = inside(folder, `.${basename(path)}.quorate`);
    await rm(temporary, { force: true });
    await using file = await open(temporary, "wx", mode);
    await file.chown(this.#owner.uid, this.#owner.gid);
    await file.chmod(mode);
    await file.writeFile(text, "latin1");
    await file.sync();
    await rename(temporary, inside(folder, basename(path)));
  }

  /** The names in a folder. Empty if it is missing, or its path contains a symlink. */
  async list(path: string): Promise<string[]> {
    await using folder = await this.#folder(path).catch(() => undefined);
    return folder === undefined ? [] : await readdir(inside(folder, "."));
  }

  /** Removes a file or a link, if it is there. */
  async remove(path: string): Promise<void> {
    await using folder = await this.#folder(dirname(path));
    await rm(inside(folder, basename(path)), { force: true });
  }

  async makeFolder(path: string): Promise<void> {
    await (await this.#folder(path, 0o755)).close();
  }

  async #entry(path: string): Promise<FileHandle> {
    await using folder = await this.#folder(dirname(path));
    return await open(inside(folder, basename(path)), O_PATH | O_NOFOLLOW);
  }

  /** Opens a folder without following symlinks. @param mode if given, missing folders are created with it */
  async #folder(path: string, mode?: number): Promise<FileHandle> {
    if (path === "/") return open(this.#top, O_RDONLY | O_DIRECTORY);
    if (!path.startsWith("/") || basename(path) === "..") throw new TypeError(`${path} leaves its tree`);
    await using parent = await this.#folder(dirname(path), mode);
    const own = inside(parent, basename(path));
    const enter = () => open(own, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
    try {
      return await enter();
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENOTDIR" || code === "ELOOP") throw new Error(`${path} is a link, or no folder`);
      if (code !== "ENOENT" || mode === undefined) throw error;
    }
    await mkdir(own, mode);
    await using made = await enter();
    await made.chown(this.#owner.uid, this.#owner.gid);
    await made.chmod(mode);
    return await enter();
  }
}

function inside(folder: FileHandle, name: string): string {
  return `/proc/self/fd/${folder.fd}/${name}`;
}
