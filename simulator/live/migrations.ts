/** State shared by simulated live migrations: each host's agent, and the faults that wait for a protocol step. */
import type { Move } from "../../agent/guests/migration/index.ts";
import type { Process } from "../process.ts";
import type { Op } from "../scenario.ts";

/**
 * The fault points of a live migration, in order. `complete`: the guest is paused and fully sent. `flush`: the target
 * waits for the last bytes. `completed`: the target has confirmed them. `handOver`: the source has recorded the
 * handover. `resume`: the target has recorded it. `leave`: the guest runs on the target.
 */
export const STEPS = [
  "check",
  "disks",
  "prepare",
  "memory",
  "paused",
  "complete",
  "flush",
  "completed",
  "handOver",
  "resume",
  "leave",
] as const;
export type Step = (typeof STEPS)[number];

/** A target agent, as seen by the source of a migration. */
export interface Peer {
  readonly agent: Process;
  readonly answer: (from: string, request: unknown) => Promise<void>;
  /** Whether the agent accepts requests for a guest. Without API objects, it does only for a pending handover. */
  readonly listens: (guest: string) => boolean;
  /** The guests whose migration streams the agent is receiving. */
  readonly receives: ReadonlySet<string>;
}

export class Migrations {
  /** By node: its last agent. */
  readonly peers = new Map<string, Peer>();
  /** Carries out an operation of a scenario after so many milliseconds, unless `isOff` by then. */
  inject: (op: Op, afterMs?: number, isOff?: () => boolean) => void = () => undefined;
  /** The API writes and storage calls since the last `change.at`. */
  changes = 0;
  #waiting: Op[] = [];
  #repairs = 0;

  /** @returns false when the operation waits for no step */
  operate(op: Op): boolean {
    if (op.op === "repair") [this.#waiting, this.#repairs] = [[], this.#repairs + 1];
    if (op.op === "change.at") this.changes = 0;
    const waits = /^(migration|volume|sync|change)\.at$/.test(op.op);
    if (waits) this.#waiting.push(op);
    return waits;
  }

  changed(): void {
    this.reached(++this.changes, { source: "", target: "" }, "change.at");
  }

  /** Injects the faults that wait for this step. */
  reached(step: string | number, { source, target }: Pick<Move, "source" | "target">, name = "migration.at"): void {
    const due = this.#waiting.filter((op) => op.op === name && op.step === step);
    this.#waiting = this.#waiting.filter((op) => !due.includes(op));
    const repairs = this.#repairs;
    const cast = (ops: unknown = []) =>
      JSON.parse(JSON.stringify(ops).replaceAll("$source", source).replaceAll("$target", target)) as Op[];
    for (const { ops, soon, ends, seconds = 0 } of due) {
      for (const op of cast(ops)) this.inject(op);
      for (const op of cast(soon)) this.inject(op, Math.round((Number(seconds) * 1000) / 3));
      for (const op of cast(ends)) this.inject(op, Number(seconds) * 1000, () => repairs !== this.#repairs);
    }
  }
}
