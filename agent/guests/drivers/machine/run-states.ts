import type { Clock } from "../../../../lib/clock.ts";
import { classify } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import type { GuestKey, GuestState, GuestStatus } from "../driver.ts";
import { guestId } from "../names.ts";
import { answerWithin } from "./answer-within.ts";
import type { Faults } from "./faults.ts";
import { migrationEnd } from "./migration-marks.ts";
import type { MonitorAccess } from "./monitors.ts";
import { waitsForHost } from "./process-waits.ts";

/** The timeout of one QEMU's state query. It is short, or the other guests' states would expire (`FRESH_MS`). */
const ANSWER_WITHIN_MS = 2_000;
/** How long QMP queries must keep failing before QEMU counts as unresponsive. They fail briefly at start and exit. */
const UNRESPONSIVE_AFTER_MS = 5_000;

const STATES: Readonly<Record<string, GuestState>> = {
  running: "Running",
  paused: "Paused",
  suspended: "Paused",
  prelaunch: "Starting",
  inmigrate: "Starting",
  "finish-migrate": "Paused",
  postmigrate: "Paused",
  shutdown: "Stopping",
};

interface RunStatesParts {
  readonly host: Host;
  readonly clock: Clock;
  readonly monitors: MonitorAccess;
  readonly faults: Faults;
  /** Why synchronous replication blocks the machine, if it does. */
  readonly whyHeld: (key: GuestKey) => Promise<string | undefined>;
}

/** Asks each virtual machine's QEMU process whether the machine is running or paused. */
export class RunStates {
  readonly #parts: RunStatesParts;
  readonly #pending = new Map<string, Promise<GuestStatus>>();
  /** The time since which each QEMU has failed all queries. Even a late response clears the entry. */
  readonly #silentSince = new Map<string, number>();

  constructor(parts: RunStatesParts) {
    this.#parts = parts;
  }

  /** Returns QEMU's run state, from `query-status`. */
  async query(key: GuestKey): Promise<string> {
    const { clock, monitors } = this.#parts;
    const askedAt = clock.elapsedMs();
    try {
      const answer = await monitors.command(key, "query-status");
      this.forget(key);
      return typeof answer === "object" && answer !== null && "status" in answer ? String(answer.status) : "nothing";
    } catch (error) {
      const isSilent = classify(error).reason === "NoAnswer" && (await monitors.isReachable(key).catch(() => false));
      if (isSilent) this.#silentSince.set(guestId(key), this.#silentSince.get(guestId(key)) ?? askedAt);
      else this.forget(key);
      throw error;
    }
  }

  async status(key: GuestKey): Promise<GuestStatus> {
    const runState = await this.query(key);
    // Report a live migration's target QEMU as Starting until it is resumed, even if it has all memory and disks.
    if (runState !== "running" && (await migrationEnd(this.#parts.host, key)) === "Target")
      return { state: "Starting" };
    const held = ["io-error", "paused", "prelaunch"].includes(runState) ? await this.#parts.whyHeld(key) : undefined;
    if (held !== undefined)
      return {
        state: "Paused",
        fault: {
          reason: "WaitingForCopy",
          message: `it is paused for synchronous replication (${held}). If this lasts, see the condition InSync of its ReplicationJob for the cause. With onTargetFailure: Pause, setting Continue resumes it`,
        },
      };
    const fault = await this.#parts.faults.of(key, runState);
    const state = STATES[runState] ?? (fault && "Paused");
    if (state === undefined) return { state: "Unknown", message: `QEMU says: ${runState}` };
    return { state, ...(fault && { fault }) };
  }

  /**
   * Queries a machine's state with `ask`, or joins its pending query. A timeout or error yields `Unknown`, so that one
   * hung QEMU cannot delay the poll of the other guests.
   */
  async bounded(
    key: GuestKey,
    ask: () => Promise<GuestStatus>,
    pidOf: () => Promise<number | undefined>,
  ): Promise<GuestStatus> {
    const { host, clock } = this.#parts;
    const id = guestId(key);
    const pending = this.#pending.getOrInsertComputed(id, () => ask().finally(() => this.#pending.delete(id)));
    try {
      return await answerWithin(clock, ANSWER_WITHIN_MS, `QEMU of ${id}`, pending);
    } catch (error) {
      const unknown: GuestStatus = { state: "Unknown", message: classify(error).message };
      if (clock.elapsedMs() - (this.#silentSince.get(id) ?? Infinity) < UNRESPONSIVE_AFTER_MS) return unknown;
      const waits = await pidOf()
        .then(async (pid) => !pid || (await this.#parts.whyHeld(key)) !== undefined || waitsForHost(host, pid))
        .catch(() => true);
      return { ...unknown, unresponsive: waits ? "Waits" : "Hangs" };
    }
  }

  forget(key: GuestKey): void {
    this.#silentSince.delete(guestId(key));
  }
}
