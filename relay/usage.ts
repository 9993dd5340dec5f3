/**
 * The messages of a Usage session. The user sends a `UsageRequest` as a piece, and the agent answers each with one
 * piece of JSON.
 */

/**
 * The `targetName` of each Usage session. No Guest can have this name, so an agent that does not know the type opens no
 * console.
 */
export const USAGE_TARGET = "node.usage";

export type UsageRange = "Hour" | "Day";

export type UsageRequest =
  /** Answered with a `UsageHistory` of the guest with this uid, or without one of the host. */
  | { readonly ask: "History"; readonly range: UsageRange; readonly guestUid?: string | undefined }
  /** Answered with a list of `PoolUsage`. */
  | { readonly ask: "Pools" };

/** Means over a step. The last four are bytes per second. Null: not measured. */
export type UsageValues = readonly [
  cpuMillicores: number | null,
  memoryBytes: number | null,
  read: number | null,
  written: number | null,
  received: number | null,
  sent: number | null,
];

export interface UsageHistory {
  readonly stepSeconds: number;
  /** The oldest first. They have ages, because the clocks of the two ends may differ. */
  readonly points: readonly (readonly [ageSeconds: number, ...UsageValues])[];
}

/** In bytes. */
export interface PoolSpace {
  readonly used: number;
  readonly free: number;
  /** The current data of each volume. A volume that cannot be measured cheaply is left out. */
  readonly volumes: readonly { readonly vmid: number; readonly isCopy: boolean; readonly bytes: number }[];
  /** What only the snapshots of volumes use. Absent: the storage cannot tell. */
  readonly snapshots?: number;
  readonly recoveryPoints: number;
}

/** With neither `space` nor `problem`, the first measurement is still running. */
export interface PoolUsage {
  readonly name: string;
  readonly space?: PoolSpace;
  readonly problem?: string;
}
