/** State shared by simulated live migrations: each host's agent, and the faults scheduled for a protocol phase. */
import type { Move } from "../../agent/operations/migration/index.ts";
import type { Process } from "../process.ts";
import type { Op } from "../scenario.ts";

/**
 * The points of a live migration at which faults can be injected, in order.
 * - `complete`: the guest is paused, and the source has sent all its state.
 * - `flush`, `completed`: the target waits for the last bytes, and has confirmed their arrival.
 * - `handOver`: the source has durably recorded that the guest belongs to the target.
 * - `resume`: the target has recorded the handover too.
 * - `leave`: the guest runs on the target.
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
  /**
   * Whether the agent accepts migration requests for a guest: it has read the Guest, or is completing its migration.
   */
  readonly listens: (guest: string) => boolean;
  /** The guests whose migration streams the agent is receiving. */
  readonly receives: ReadonlySet<string>;
}

export class Migrations {
  /** By node: its most recently started agent, as a migration target. */
  readonly peers = new Map<string, Peer>();
  /** Injects a scenario operation after `afterMs`, unless `isOff` reports by then that it is cancelled. */
  inject: (op: Op, afterMs?: number, isOff?: () => boolean) => void = () => undefined;
  /**
   * Counts API writes and storage changes, so that the scenario operation `change.at` can inject a fault at the nth.
   */
  changes = 0;
  #waiting: Op[] = [];
  #repairs = 0;

  /** Queues a fault that triggers at a protocol phase, such as `migration.at`. @returns false for other operations */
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

  /** Injects the faults queued for the phase `step` of a migration or other protocol, and schedules their repair. */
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
