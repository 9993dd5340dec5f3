import { TaskRunner } from "../../kube/index.ts";
import { list, PATHS, record, StateFile, text } from "../runtime/index.ts";
import type { MirrorParts } from "./parts.ts";

/** Without it, the snapshots of mirrors that have ended stay. */
const FILE = new StateFile<{ guests: readonly string[] }>(record({ guests: list(text) }), { use: undefined });

/** The guests of this node that were seen mirrored. A file keeps them across restarts of the agent. */
export class SeenGuests {
  /** By the uid of a Guest: when it was last seen mirrored, on the clock's elapsedMs. */
  readonly seenAt = new Map<string, number>();
  readonly #parts: MirrorParts;
  readonly #tasks: TaskRunner;
  /** The uids in the file. Undefined until it is read. */
  #saved: readonly string[] | undefined;

  constructor(parts: MirrorParts) {
    this.#parts = parts;
    this.#tasks = new TaskRunner({
      name: "mirrored-guests",
      clock: parts.clock,
      onEnd: (path, { error, failures }) => {
        if (error && failures === 1) parts.log.warn({ path }, `cannot save the mirrored guests: ${error.message}`);
      },
    });
  }

  /** Updates the file in the background. The first call adds the guests that an earlier agent has seen. */
  reconcile(): void {
    const path = `${PATHS.mirrored}/${this.#parts.namespace}.json`;
    const change = JSON.stringify([this.#saved, [...this.seenAt.keys()]]);
    if (this.#tasks.isDue(path, change)) this.#tasks.start(path, change, () => this.#save(path));
  }

  close(): Promise<void> {
    return this.#tasks.cancelAll();
  }

  async #save(path: string): Promise<void> {
    const { host, clock } = this.#parts;
    if (this.#saved === undefined) {
      this.#saved = (await FILE.read(host, path))?.guests ?? [];
      for (const uid of this.#saved) this.seenAt.set(uid, clock.elapsedMs());
    }
    const guests = [...this.seenAt.keys()].sort();
    if (guests.join() === this.#saved.join()) return;
    await host.folders.make(PATHS.mirrored, 0o700);
    await FILE.write(host, path, { guests });
    this.#saved = guests;
  }
}
