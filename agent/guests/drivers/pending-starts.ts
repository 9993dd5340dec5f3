import { findCondition, type Guest, type GuestStatus, ROUTINE_WAIT_MS } from "../../../crds/index.ts";

const ON_THE_WAY: ReadonlySet<string | undefined> = new Set(["Stopped", "Starting"]);
const NOT_RUNNING: ReadonlySet<string | undefined> = new Set([...ON_THE_WAY, "Unknown", undefined]);

/** Defers routine status writes of a guest that is about to start, since the next write would replace them. */
export class PendingStarts {
  readonly #since = new Map<string, number>();

  /** Whether to briefly defer this status write. Never defers a fault, a stop or a new run number. */
  defers(guest: Guest, status: GuestStatus, now: number): boolean {
    const isRoutine = ON_THE_WAY.has(findCondition({ status }, "Ready")?.reason);
    if (!isRoutine || !NOT_RUNNING.has(guest.status?.state) || status.run?.number !== guest.status?.run?.number)
      return false;
    const since = this.#since.get(guest.metadata.name) ?? now;
    this.#since.set(guest.metadata.name, since);
    return now - since < ROUTINE_WAIT_MS;
  }

  forget(name: string): void {
    this.#since.delete(name);
  }
}
