/** What the plugin sends on the socket `Usage/SECTION/NAME/RANGE`, whenever an agent has answered. */

export interface LoadView {
  readonly startMs: number;
  readonly endMs: number;
  readonly runs: readonly Run[];
  /** The host's total CPUs, or those in the guest's spec. */
  readonly cpus: number | undefined;
  readonly memoryBytes: number | undefined;
  /** Why samples are missing. */
  readonly notes: readonly string[];
  /** No agent has answered or failed yet. */
  readonly isWaiting: boolean;
  /** A host's storage pools, once its agent has answered. Undefined for a guest. */
  readonly pools: readonly Pool[] | undefined;
}

/** Samples of one host without a gap. The values of a point are `UsageValues`. */
export interface Run {
  readonly node: string;
  readonly points: readonly Point[];
}

export type Point = readonly [atMs: number, ...values: (number | null)[]];

export interface Pool {
  readonly name: string;
  /** The storage's type, and its dataset or path. */
  readonly place: string;
  readonly note: string | undefined;
  readonly usedBytes: number;
  readonly freeBytes: number;
  /** The used space by category; empty if the pool has not been measured. */
  readonly shares: readonly Share[];
  /** The guests and copies that use space, the largest first. */
  readonly holders: readonly Holder[];
}

export interface Share {
  readonly kind: "guests" | "copies" | "snapshots" | "points" | "other";
  readonly label: string;
  readonly bytes: number;
}

export interface Holder {
  readonly name: string;
  /** The path of the guest's view, if the Guest exists in this cluster. */
  readonly path: string | undefined;
  readonly isCopy: boolean;
  readonly bytes: number;
}
