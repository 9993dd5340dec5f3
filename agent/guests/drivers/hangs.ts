/** Decides when a machine whose QEMU does not answer is killed, and reports it as crashed afterwards. */
import { type Cluster, type Guest, type HAResource, type StorageReport, volumesOf } from "../../../crds/index.ts";
import type { GuestFault, GuestStatus } from "./driver.ts";

export const UNRESPONSIVE = "Unresponsive";
export const HUNG = "Hung";

const LIMIT_MS = 180_000;
/** How long a migrating QEMU may hang before it is killed. Exceeds the migration's timeout, which may unblock it. */
const MIGRATION_LIMIT_MS = 600_000;
/** Caps the time between two polls that counts as a guest's hang, so that a stall of the agent kills no guest. */
const MAX_GAP_MS = 5_000;

const KILLED: GuestFault = { reason: HUNG, message: "its QEMU hung and was killed; see the kernel log of the host" };

export interface HangContext {
  /** Why the guest must not be killed even if its QEMU hangs, such as HA being disarmed. */
  readonly spared?: string | undefined;
  readonly isMigrating: boolean;
}

export class Hangs {
  /** How long each guest has been seen to hang, without an interruption. */
  readonly #hungMs = new Map<string, number>();
  readonly #killed = new Set<string>();
  #observedAt = Number.NEGATIVE_INFINITY;

  /** Updates the hang timers from a poll. @returns the states with hang faults added, and the guests to kill */
  observe(
    reported: ReadonlyMap<string, GuestStatus>,
    now: number,
    contextOf: (guest: string) => HangContext,
  ): { states: Map<string, GuestStatus>; overdue: string[] } {
    const gapMs = Math.min(now - this.#observedAt, MAX_GAP_MS);
    this.#observedAt = now;
    const before = new Map(this.#hungMs);
    this.#hungMs.clear();
    const states = new Map(reported);
    const overdue: string[] = [];
    for (const [name, status] of reported) {
      if (status.state === "Running" || status.state === "Paused") this.forget(name);
      if (status.unresponsive === undefined) continue;
      const { spared, isMigrating } = contextOf(name);
      const excuse = status.unresponsive === "Waits" ? "it is frozen, or waits for a disk or a CPU" : spared;
      const limitMs = isMigrating ? MIGRATION_LIMIT_MS : LIMIT_MS;
      const outlook = excuse === undefined ? `it is killed after ${limitMs / 1000} s` : `it is not killed: ${excuse}`;
      states.set(name, { ...status, fault: { reason: UNRESPONSIVE, message: `its QEMU does not answer; ${outlook}` } });
      if (excuse !== undefined) continue;
      const hungMs = (before.get(name) ?? -gapMs) + gapMs;
      this.#hungMs.set(name, hungMs);
      if (hungMs >= limitMs) overdue.push(name);
    }
    for (const name of overdue) this.#killed.add(name);
    for (const name of this.#killed)
      if ((reported.get(name)?.state ?? "Stopped") === "Stopped") states.set(name, { state: "Stopped", fault: KILLED });
    return { states, overdue };
  }

  /** Clears the `Hung` fault of a guest that starts again or has left this node. */
  forget(guest: string): void {
    this.#killed.delete(guest);
  }
}

/** Why a hung guest must not be killed: HA is disarmed, its HAResource is `Ignored`, or its storage has failed. */
export function whyHangIsSpared(
  guest: Guest,
  cluster: Cluster | undefined,
  resource: HAResource | undefined,
  storages: readonly StorageReport[],
): string | undefined {
  if (cluster === undefined || cluster.spec.ha.disarm !== undefined) return "HA is disarmed";
  if (resource?.spec.state === "Ignored") return "its HAResource is Ignored";
  const isUsed = (name: string) => volumesOf(guest).some(({ storageName }) => storageName === name);
  const failed = storages.find(({ name, state }) => isUsed(name) && (state === "Suspended" || state === "Missing"));
  return failed && `its storage "${failed.name}" has failed`;
}
