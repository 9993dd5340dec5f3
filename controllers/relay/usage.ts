/** The messages of a Usage session: each `UsageRequest` gets one JSON answer. Both are framed by `sendFrame`. */

/**
 * The `targetName` of each Usage session. No Guest can have this name, so an agent that does not know the type opens no
 * console.
 */
export const USAGE_TARGET = "node.usage";

export type UsageRange = "Hour" | "Day";

export type UsageRequest =
  /** Answered with the `UsageHistory` of the guest with this uid, or of the host if no uid is given. */
  | { readonly ask: "History"; readonly range: UsageRange; readonly guestUid?: string | undefined }
  /** Answered with a list of `PoolUsage`. */
  | { readonly ask: "Pools" };

/** The averages over one sampling step. The last four are in bytes per second. Null means not measured. */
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
  /** The samples, oldest first. They carry ages instead of timestamps, because the two ends' clocks may differ. */
  readonly points: readonly (readonly [ageSeconds: number, ...UsageValues])[];
}

/** The space usage of a storage pool, in bytes. */
export interface PoolSpace {
  readonly used: number;
  readonly free: number;
  /** The current data of each volume. A volume that cannot be measured cheaply is left out. */
  readonly volumes: readonly { readonly vmid: number; readonly isCopy: boolean; readonly bytes: number }[];
  /** The bytes used only by snapshots; absent if the storage cannot report them. */
  readonly snapshots?: number;
  readonly recoveryPoints: number;
}

/** With neither `space` nor `problem`, the first measurement is still running. */
export interface PoolUsage {
  readonly name: string;
  readonly space?: PoolSpace;
  readonly problem?: string;
}
