/**
 * The durable state of this host's live migrations: one file for each guest, which outlives the agent and a power cut.
 */

import type { Host } from "../host/index.ts";
import { number, PATHS, record, StateFile, text } from "../runtime/index.ts";
import type { Move } from "./types.ts";

export interface Mark {
  readonly move: Move;
  readonly guestUid: string;
  /** The first two are a source's. */
  readonly phase: "Sending" | "HandedOver" | "Incoming" | "Complete" | "Resumed";
  /** The target's, so that the handover needs no API server, also after a restart. Earlier releases wrote none. */
  readonly addresses?: readonly string[];
  /** From `Complete` on: the disks have all that was written until then. */
  readonly dataTime?: string;
  /** See the request `complete`. */
  readonly seconds?: number | undefined;
}

export const MARK = new StateFile<Mark>(
  record({
    move: record({ guest: text, uid: text, source: text, target: text, run: number }),
    guestUid: text,
    phase: text,
  }),
  {
    reason: "MigrationStateBroken",
    remedy: "If the guest runs on another host, end its process here. Then remove the file",
  },
);

export type MarkHost = Pick<Host, "folders" | "readFile" | "removeFile" | "writeFileAtomic">;

/** The cluster in which this host has a live migration that is not settled. A host serves one at a time. */
export async function namespaceWithMoves(host: MarkHost): Promise<string | undefined> {
  return (await host.folders.list(PATHS.migrations)).find((file) => file.endsWith(".json"))?.split(".")[0];
}

/** What is read here is on disk. */
export class Marks {
  readonly #host: MarkHost;
  readonly #namespace: string;
  readonly #listeners: ((mark?: Mark) => void)[] = [];
  readonly #marks = new Map<string, Mark>();
  /** Guests whose last write failed. It may have reached the disk all the same. */
  readonly #doubtful = new Set<string>();
  /**
   * Their guest has no process here, and only its disks could not be settled. That must not keep it from starting
   * elsewhere.
   */
  readonly stuck = new WeakSet<Mark>();

  constructor(host: MarkHost, namespace: string) {
    this.#host = host;
    this.#namespace = namespace;
  }

  /** @param onChange gets each new mark */
  subscribe(onChange: (mark?: Mark) => void): void {
    this.#listeners.push(onChange);
  }

  /** The guest is on its way from or to this node. No run of it begins here meanwhile. */
  has(guest: string): boolean {
    return this.#marks.has(guest);
  }

  /** Whether the guest must not be taken for running here, whatever its process does. */
  isUnsettled(guest: string): boolean {
    const mark = this.#marks.get(guest);
    return mark !== undefined && mark.phase !== "Sending" && !this.stuck.has(mark);
  }

  /** Throws for an unreadable mark: without it, a guest that was handed over could run twice. */
  async load(): Promise<void> {
    for (const mark of await MARK.readAll(this.#host, PATHS.migrations, this.#namespace)) this.#keep(mark);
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
    await MARK.write(this.#host, this.#file(guest), mark);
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
    for (const listener of this.#listeners) listener();
  }

  #keep(mark: Mark): void {
    if (this.#marks.get(mark.move.guest) === mark) return;
    this.#marks.set(mark.move.guest, mark);
    for (const listener of this.#listeners) listener(mark);
  }

  #file(guest: string): string {
    return `${PATHS.migrations}/${this.#namespace}.${guest}.json`;
  }
}
