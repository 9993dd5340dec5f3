/** The write-ahead journal of a storage move. It is removed when the move is completed or rolled back. */
import type { GuestVolumeStatus } from "../../../crds/index.ts";
import { classify, type QuorateError } from "../../../lib/errors.ts";
import type { Disk, GuestProcess } from "../../guests/drivers/index.ts";
import type { Host } from "../../host/index.ts";
import { count, list, PATHS, record, StateFile, text, textThat } from "../../runtime/index.ts";
import type { DiskPair } from "./disk-copier.ts";

/**
 * `Copying`: the old disks are valid. `Switching`: the guest may be paused, and only QEMU knows which disks it uses.
 * `Switched`: the new disks are valid. `Recorded`: the guest's state file on this host also names the new storages.
 */
const PHASES = ["Copying", "Switching", "Switched", "Recorded"] as const;

export interface Journal {
  readonly phase: (typeof PHASES)[number];
  readonly process: GuestProcess;
  readonly guestUid: string;
  /** The guest's run number (`Guest.status.run.number`) when the move began. */
  readonly run: number;
  /** Identifies the move's QEMU block mirrors; see `DiskSwitcher.open`. Absent if it uses none. */
  readonly mirrorId?: string | undefined;
  readonly pairs: readonly Pick<DiskPair, "from" | "to">[];
  /** The disks on the new storages. Filled in when copying is complete. */
  readonly disks: readonly Disk[];
  /** The entries that `Guest.status.volumes` gets when the move completes. */
  readonly moved: readonly GuestVolumeStatus[];
  /** A volume is moving off shared storage, where other nodes could still start the guest from its old disk. */
  readonly isFromShared: boolean;
}

const REF = record({ vmid: count, volume: text, storage: text });
export const JOURNAL = new StateFile<Journal>(
  record({
    phase: textThat((phase) => PHASES.some((known) => known === phase)),
    process: record({ namespace: text, name: text, driver: text, unit: text }),
    guestUid: text,
    run: count,
    pairs: list(record({ from: REF, to: REF })),
    disks: list(record({ path: text })),
    moved: list(record({ name: text })),
  }),
  { remedy: "Check that status.volumes of the Guest names the storage with its newest data, then remove the file" },
);

export class Journals {
  readonly #host: Host;
  readonly #namespace: string;
  readonly #known = new Map<string, Journal>();
  /** The read errors of unreadable storage move journals, by guest name. */
  readonly damaged = new Map<string, QuorateError>();

  constructor(host: Host, namespace: string) {
    this.#host = host;
    this.#namespace = namespace;
  }

  async load(): Promise<void> {
    const prefix = `${this.#namespace}.`;
    for (const file of await this.#host.folders.list(PATHS.volumeMoves))
      if (file.startsWith(prefix) && file.endsWith(".json"))
        await this.read(file.slice(prefix.length, -".json".length));
  }

  /** Loads a guest's storage move journal. A read error is stored in `damaged`, so that it blocks only this guest. */
  async read(guest: string): Promise<void> {
    try {
      const journal = await JOURNAL.read(this.#host, this.#fileOf(guest));
      if (journal !== undefined) this.#known.set(guest, journal);
      this.damaged.delete(guest);
    } catch (error) {
      this.damaged.set(guest, classify(error));
    }
  }

  get(guest: string): Journal | undefined {
    return this.#known.get(guest);
  }

  guests(): string[] {
    return [...this.#known.keys()];
  }

  async set(journal: Journal): Promise<Journal> {
    await JOURNAL.write(this.#host, this.#fileOf(journal.process.name), journal);
    this.#known.set(journal.process.name, journal);
    return journal;
  }

  async remove(guest: string): Promise<void> {
    await this.#host.removeFile(this.#fileOf(guest));
    this.#known.delete(guest);
  }

  #fileOf(guest: string): string {
    return `${PATHS.volumeMoves}/${this.#namespace}.${guest}.json`;
  }
}
