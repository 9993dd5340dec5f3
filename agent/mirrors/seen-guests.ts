import { list, record, StateFile, text } from "../runtime/index.ts";
import { BackgroundFile } from "./background-file.ts";
import type { MirrorParts } from "./parts.ts";

/** The state file with the uids of Guests that had a mirror. If it is lost, ended mirrors leave snapshots behind. */
export const FILE = new StateFile<{ guests: readonly string[] }>(record({ guests: list(text) }), { use: undefined });

/** Persists which guests had a mirror, so that even a restarted agent removes the snapshots of an ended mirror. */
export class SeenGuests {
  /** By Guest uid: when the Guest last had the mirror annotation, on the monotonic clock. */
  readonly seenAt = new Map<string, number>();
  readonly #clock: MirrorParts["clock"];
  readonly #file: BackgroundFile<{ guests: readonly string[] }>;
  #isLoaded = false;

  constructor(parts: MirrorParts) {
    this.#clock = parts.clock;
    this.#file = new BackgroundFile(parts, FILE, parts.namespace);
  }

  /** Saves the uids of this node's mirrored guests to a file. The first call also loads the stored ones. */
  reconcile(): void {
    this.#file.update([this.#isLoaded, ...this.seenAt.keys()], ({ guests: stored } = { guests: [] }) => {
      if (!this.#isLoaded) for (const uid of stored) this.seenAt.set(uid, this.#clock.elapsedMs());
      this.#isLoaded = true;
      const guests = [...this.seenAt.keys()].sort();
      return guests.join() === stored.join() ? undefined : { guests };
    });
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
