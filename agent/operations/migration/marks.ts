/** The durable state of this host's live migrations: one file ("mark") per guest, which survives a power cut. */

import type { Host } from "../../host/index.ts";
import { number, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { Move } from "./types.ts";

export interface MigrationMark {
  readonly move: Move;
  readonly guestUid: string;
  /** The migration's phase on this host: `Sending` or `HandedOver` on its source, one of the others on its target. */
  readonly phase: "Sending" | "HandedOver" | "Incoming" | "Complete" | "Resumed";
  /** The target's addresses, so that the migration can finish without the API server. Earlier releases omit them. */
  readonly addresses?: readonly string[];
  /** The migration target's disks have all guest writes up to this time. Set once the transfer is complete. */
  readonly dataTime?: string;
  /** The time from the migration's last snapshot until the guest was paused. */
  readonly seconds?: number | undefined;
}

export const MARK = new StateFile<MigrationMark>(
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

/** The cluster in which this host has an unfinished live migration. A host serves one cluster at a time. */
export async function namespaceWithMoves(host: MarkHost): Promise<string | undefined> {
  return (await host.folders.list(PATHS.migrations)).find((file) => file.endsWith(".json"))?.split(".")[0];
}

/** The stored state of each guest's live migration. Readers see a change only after it is on disk. */
export class MigrationMarks {
  readonly #host: MarkHost;
  readonly #namespace: string;
  readonly #listeners: ((mark?: MigrationMark) => void)[] = [];
  readonly #marks = new Map<string, MigrationMark>();
  /** Guests for which writing the migration's state file failed. The write may have reached the disk regardless. */
  readonly #failedWrites = new Set<string>();
  /**
   * Incoming migrations whose QEMU has exited, and whose cleanup fails with a storage error. They are tracked so that
   * they do not block the guest's start on another node.
   */
  readonly stuck = new WeakSet<MigrationMark>();

  constructor(host: MarkHost, namespace: string) {
    this.#host = host;
    this.#namespace = namespace;
  }

  /** Calls `onChange` whenever a migration's state is saved, and without an argument when one is removed. */
  subscribe(onChange: (mark?: MigrationMark) => void): void {
    this.#listeners.push(onChange);
  }

  /** Whether the guest is migrating from or to this node. It cannot be started here meanwhile. */
  has(guest: string): boolean {
    return this.#marks.has(guest);
  }

  /** Whether a live migration leaves open where the guest runs: it is arriving here, or was handed to the target. */
  isUnsettled(guest: string): boolean {
    const mark = this.#marks.get(guest);
    return mark !== undefined && mark.phase !== "Sending" && !this.stuck.has(mark);
  }

  /** Reads the saved migrations. Throws on an unreadable file: ignoring it could let a guest run on both hosts. */
  async load(): Promise<void> {
    for (const mark of await MARK.readAll(this.#host, PATHS.migrations, this.#namespace)) this.#keep(mark);
  }

  get(guest: string): MigrationMark | undefined {
    return this.#marks.get(guest);
  }

  all(): MigrationMark[] {
    return [...this.#marks.values()];
  }

  async set(mark: MigrationMark): Promise<void> {
    const { guest } = mark.move;
    this.#failedWrites.add(guest);
    await MARK.write(this.#host, this.#file(guest), mark);
    this.#failedWrites.delete(guest);
    this.#keep(mark);
  }

  /** Ensures that the migration's state file contains `mark`. A write that reported failure may have changed it. */
  async confirm(mark: MigrationMark): Promise<void> {
    if (this.#failedWrites.has(mark.move.guest)) await this.set(mark);
  }

  async remove(guest: string): Promise<void> {
    await this.#host.removeFile(this.#file(guest));
    this.#marks.delete(guest);
    for (const listener of this.#listeners) listener();
  }

  #keep(mark: MigrationMark): void {
    if (this.#marks.get(mark.move.guest) === mark) return;
    this.#marks.set(mark.move.guest, mark);
    for (const listener of this.#listeners) listener(mark);
  }

  #file(guest: string): string {
    return `${PATHS.migrations}/${this.#namespace}.${guest}.json`;
  }
}
