import type { WriteOptions } from "../../agent/host/index.ts";
import { QuorateError } from "../../lib/errors.ts";

/** The files of a simulated host. What is below /run is gone with each boot. */
export class Disk {
  /** The system disk has no space left. /run is in memory, and still has. */
  isFull = false;
  readonly #files = new Map<string, Buffer>();
  readonly #links = new Map<string, string>();
  readonly #folders = new Set<string>(["/dev/watchdog0"]);

  read(path: string): Buffer | undefined {
    return this.#files.get(path);
  }

  write(path: string, data: string | Uint8Array, { backup }: Pick<WriteOptions, "backup"> = {}): void {
    if (this.isFull && !path.startsWith("/run/")) {
      const cause = Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" });
      throw new QuorateError("FileNotWritten", `${path} could not be replaced: ${cause.message}`, { cause });
    }
    const before = this.#files.get(path);
    if (backup !== undefined && before !== undefined) this.#files.set(backup, before);
    this.#files.set(path, Buffer.from(data as string));
  }

  boot(): void {
    for (const names of [this.#files, this.#links, this.#folders])
      for (const path of [...names.keys()]) if (path.startsWith("/run/")) names.delete(path);
  }

  list(folder: string): string[] {
    const below = [...this.#files.keys(), ...this.#links.keys(), ...this.#folders].filter((path) =>
      path.startsWith(`${folder}/`),
    );
    return [...new Set(below.map((path) => path.slice(folder.length + 1).split("/", 1)[0] ?? ""))].sort();
  }

  /** The files in a folder and its subfolders, by their path from there. */
  below(folder: string): Map<string, Buffer> {
    const files = [...this.#files].filter(([path]) => path.startsWith(`${folder}/`));
    return new Map(files.map(([path, data]) => [path.slice(folder.length + 1), data]));
  }

  make(folder: string): void {
    this.#folders.add(folder);
  }

  remove(path: string): void {
    for (const names of [this.#files, this.#links, this.#folders])
      for (const each of [...names.keys()]) if (each === path || each.startsWith(`${path}/`)) names.delete(each);
  }

  rename(from: string, to: string): void {
    const renamed = (path: string) => `${to}${path.slice(from.length)}`;
    const isMoved = (path: string) => path === from || path.startsWith(`${from}/`);
    const move = <V>(names: Map<string, V>) => {
      for (const [path, value] of [...names]) if (isMoved(path) && names.delete(path)) names.set(renamed(path), value);
    };
    move(this.#files);
    move(this.#links);
    for (const path of [...this.#folders])
      if (isMoved(path) && this.#folders.delete(path)) this.#folders.add(renamed(path));
  }

  link(path: string, target: string): void {
    this.#links.set(path, target);
  }

  linkTarget(path: string): string | undefined {
    return this.#links.get(path);
  }

  isThere(path: string): boolean {
    return this.#files.has(path) || this.#links.has(path) || this.#folders.has(path) || this.list(path).length > 0;
  }
}
