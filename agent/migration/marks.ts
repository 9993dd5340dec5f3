/** The durable state of this host's live migrations: one file for each guest, which outlives the agent and a power cut. */
import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "../host/index.ts";
import type { Move } from "./types.ts";

const FOLDER = "/var/lib/quorate/moves";

export interface Mark {
  readonly move: Move;
  readonly guestUid: string;
  /** The first two are a source's. */
  readonly phase: "Sending" | "HandedOver" | "Incoming" | "Complete" | "Resumed";
  /** The target's, so that the handover needs no API server, also after a restart. Earlier releases wrote none. */
  readonly addresses?: readonly string[];
  /** From `Complete` on: the disks have all that was written until then. */
  readonly dataTime?: string;
}

export type MarkHost = Pick<Host, "folders" | "readFile" | "removeFile" | "writeFileAtomic">;

/** The cluster in which this host has a live migration that is not settled. A host serves one at a time. */
export async function namespaceWithMoves(host: MarkHost): Promise<string | undefined> {
  return (await host.folders.list(FOLDER)).find((file) => file.endsWith(".json"))?.split(".")[0];
}

/** What is read here is on disk. */
export class Marks {
  readonly #host: MarkHost;
  readonly #prefix: string;
  readonly #onChange: (mark?: Mark) => void;
  readonly #marks = new Map<string, Mark>();
  /** Guests whose last write failed. It may have reached the disk all the same. */
  readonly #doubtful = new Set<string>();

  /** @param onChange gets each new mark */
  constructor(host: MarkHost, namespace: string, onChange: (mark?: Mark) => void) {
    this.#host = host;
    this.#prefix = `${namespace}.`;
    this.#onChange = onChange;
  }

  /** Throws for an unreadable mark: without it, a guest that was handed over could run twice. */
  async load(): Promise<void> {
    for (const file of await this.#host.folders.list(FOLDER)) {
      if (!file.startsWith(this.#prefix) || !file.endsWith(".json")) continue;
      const path = `${FOLDER}/${file}`;
      this.#keep(parseMark(path, String(await this.#host.readFile(path))));
    }
  }

  get(guest: string): Mark | undefined {
    return this.#marks.get(guest);
  }

  all(): Mark[] {
    return [...this.#marks.values()];
  }

  async set(mark: Mark): Promise<void> {
    const { guest } = mark.move;
    this.#doubtful.add(guest);
    await this.#host.writeFileAtomic(this.#file(guest), JSON.stringify(mark), { mode: 0o600 });
    this.#doubtful.delete(guest);
    this.#keep(mark);
  }

  /** Undoes a write that failed. */
  async confirm(mark: Mark): Promise<void> {
    if (this.#doubtful.has(mark.move.guest)) await this.set(mark);
  }

  async remove(guest: string): Promise<void> {
    await this.#host.removeFile(this.#file(guest));
    this.#marks.delete(guest);
    this.#onChange();
  }

  #keep(mark: Mark): void {
    if (this.#marks.get(mark.move.guest) === mark) return;
    this.#marks.set(mark.move.guest, mark);
    this.#onChange(mark);
  }

  #file(guest: string): string {
    return `${FOLDER}/${this.#prefix}${guest}.json`;
  }
}

function parseMark(path: string, text: string): Mark {
  try {
    const mark = JSON.parse(text) as Mark;
    if (typeof mark.move.guest === "string" && typeof mark.phase === "string") return mark;
  } catch {
    // Reported below.
  }
  throw new QuorateError(
    "MigrationStateBroken",
    `${path} is no state of a live migration. If the guest runs on another host, end its process here. Then remove the file`,
  );
}
