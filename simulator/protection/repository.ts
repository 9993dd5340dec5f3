/** The simulated restic repository that all hosts share, and their network connections to it. */

export interface StoredSnapshot {
  /** The restic snapshot's entry in the output of `restic snapshots --json`. */
  readonly listed: { readonly id: string; readonly hostname: string };
  /** The contents of the backed-up files, by their path in the restic snapshot. */
  readonly files: ReadonlyMap<string, Buffer>;
}

/** The time to upload or download one volume. */
const VOLUME_MS = 3_000;
/** Stands for all hosts in the map of faulty connections to the repository. */
const ALL = "";

export class Repository {
  /** The repository's ID; undefined before `restic init`. */
  id: string | undefined;
  /** The restic snapshots by ID, oldest first. */
  readonly snapshots = new Map<string, StoredSnapshot>();
  /** The faulty connections to the repository, by host. */
  readonly #links = new Map<string, { readonly isUp: boolean; readonly volumeMs: number }>();
  #ids = 0;

  get isWhole(): boolean {
    return this.#links.size === 0;
  }

  /** Cuts, slows or repairs a host's connection to the backup repository. Without `node`, that of all hosts. */
  setLink(node: string | undefined, isUp: boolean, volumeMs?: number): void {
    if (node === undefined) this.#links.clear();
    if (isUp && volumeMs === undefined) this.#links.delete(node ?? ALL);
    else this.#links.set(node ?? ALL, { isUp, volumeMs: volumeMs ?? VOLUME_MS });
  }

  linkOf(node: string): { readonly isUp: boolean; readonly volumeMs: number } {
    return this.#links.get(node) ?? this.#links.get(ALL) ?? { isUp: true, volumeMs: VOLUME_MS };
  }

  nextId(): string {
    return (++this.#ids).toString(16).padStart(8, "0").repeat(8);
  }
}
