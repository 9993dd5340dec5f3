/** The data that the plugin sends to the browser for the resource usage graphs of a host or a guest. */

export interface LoadView {
  readonly startMs: number;
  readonly endMs: number;
  readonly runs: readonly Run[];
  /** The number of CPUs of the host or guest that the graphs show. */
  readonly cpus: number | undefined;
  readonly memoryBytes: number | undefined;
  /** The errors from querying agents, shown to explain why the usage graphs lack data. */
  readonly notes: readonly string[];
  /** The usage graphs are still loading: there are no samples, and the agent has neither answered nor failed. */
  readonly isWaiting: boolean;
  /** A host's storage pools, once its agent has answered. Undefined for a guest. */
  readonly pools: readonly Pool[] | undefined;
}

/** An unbroken series of resource usage samples from one host. Each point is a time, followed by `UsageValues`. */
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
  /** The guests and replicated copies that use space in this pool, the largest first. */
  readonly holders: readonly Holder[];
}

export interface Share {
  readonly kind: "guests" | "copies" | "snapshots" | "points" | "other";
  readonly label: string;
  readonly bytes: number;
}

export interface Holder {
  readonly name: string;
  /** The link to the guest's page in the web UI, if the Guest exists in this cluster. */
  readonly path: string | undefined;
  readonly isCopy: boolean;
  readonly bytes: number;
}
