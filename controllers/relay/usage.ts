/** The protocol for reading resource usage from an agent: each `UsageRequest` frame gets one JSON frame in reply. */

/** The `targetName` of a ConsoleSession that reads resource usage. No Guest can have this name. */
export const USAGE_TARGET = "node.usage";

export type UsageRange = "Hour" | "Day";

export type UsageRequest =
  /** Requests the `UsageHistory` of the Guest with `guestUid`, or of the agent's host if that is absent. */
  | { readonly ask: "History"; readonly range: UsageRange; readonly guestUid?: string | undefined }
  /** Requests a `PoolUsage` for each storage pool of the agent's host. */
  | { readonly ask: "Pools" };

/** Resource usage averaged over one sampling interval. I/O is in bytes per second. Null means not measured. */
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
  /** Usage samples, oldest first. They carry ages, because the agent's and the client's clocks may differ. */
  readonly points: readonly (readonly [ageSeconds: number, ...UsageValues])[];
}

/** The space usage of a storage pool, in bytes. */
export interface PoolSpace {
  readonly used: number;
  readonly free: number;
  /** The size of each volume without its snapshots. A volume that cannot be measured cheaply is left out. */
  readonly volumes: readonly { readonly vmid: number; readonly isCopy: boolean; readonly bytes: number }[];
  /** The bytes used only by snapshots; absent if the storage cannot report them. */
  readonly snapshots?: number;
  readonly recoveryPoints: number;
}

/** A storage pool's space usage. Both `space` and `problem` are absent until the agent's first measurement ends. */
export interface PoolUsage {
  readonly name: string;
  readonly space?: PoolSpace;
  readonly problem?: string;
}
