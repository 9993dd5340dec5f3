import { findCondition, type Guest, type GuestStatus, ROUTINE_WAIT_MS } from "../../../crds/index.ts";

const ON_THE_WAY: ReadonlySet<string | undefined> = new Set(["Stopped", "Starting"]);
const NOT_RUNNING: ReadonlySet<string | undefined> = new Set([...ON_THE_WAY, "Unknown", undefined]);

/** Saves API writes: briefly defers a Guest.status of Stopped or Starting while the guest is about to run. */
export class PendingStarts {
  readonly #since = new Map<string, number>();

  /** Whether writing `status` to the Guest can wait, because it shows only a routine step towards a start. */
  defers(guest: Guest, status: GuestStatus, now: number): boolean {
    const isRoutine = ON_THE_WAY.has(findCondition({ status }, "Ready")?.reason);
    if (!isRoutine || !NOT_RUNNING.has(guest.status?.state) || status.run?.number !== guest.status?.run?.number)
      return false;
    const since = this.#since.getOrInsert(guest.metadata.name, now);
    return now - since < ROUTINE_WAIT_MS;
  }

  forget(name: string): void {
    this.#since.delete(name);
  }
}
