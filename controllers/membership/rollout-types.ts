/** Input and memory of the rollout plan. */
import type { WantedKey } from "../../crds/index.ts";
import type { CorosyncConfig } from "./corosync-config.ts";
import type { DesiredQDevice } from "./qdevice.ts";

/** The published configuration, and what must survive a restart of the controllers. */
export interface Published {
  /** The uid of its Cluster object. Absent when an earlier version published it. */
  readonly cluster?: string;
  readonly version: number;
  readonly config: CorosyncConfig;
  /** Nodes whose corosync may run, by name. */
  readonly admitted: readonly string[];
  /** The cluster has been quorate before. Until then there is nothing to protect. */
  readonly formed: boolean;
  /** The previous configuration. The rollout goes back to it when a member does not load the change. */
  readonly before?: CorosyncConfig;
  /** Links that the change added. The change is complete when they are up on all members. */
  readonly addedLinks?: readonly number[];
  /** A change that was reverted. It is tried again when the settings change, or after a while. */
  readonly refused?: { readonly config: CorosyncConfig; readonly node: string; readonly reason: string };
  /** Absent until the key of the cluster is known, and when an earlier version published it. */
  readonly key?: PublishedKey;
}

/** The key that hosts are to have, and the state of its rotation (`rollout-key.ts`). */
export interface PublishedKey extends WantedKey {
  /** The `spec.crypto.keyGeneration` that the running key was made for. */
  readonly generation: number;
  /** The generation of the new key, while hosts replace the running one. */
  readonly rotatesTo?: number;
  /** A rotation that was taken back. It is tried again for another generation, or after a while. */
  readonly refused?: { readonly generation: number; readonly node: string; readonly reason: string };
}

/** The configuration that the objects ask for, with names and addresses resolved. */
export interface Desired {
  readonly clusterName: string;
  readonly cipher: CorosyncConfig["cipher"];
  readonly hash: CorosyncConfig["hash"];
  readonly tokenMilliseconds: number;
  readonly tokenCoefficientMilliseconds: number;
  readonly realtime: boolean;
  /** The settings that were kept when the cluster was taken over are to go. */
  readonly dropsTuning?: true;
  readonly links: readonly DesiredLink[];
  /** In the order in which they shall join. */
  readonly nodes: readonly DesiredNode[];
  /** A ClusterNode that has no id yet, so that it is not among the nodes. */
  readonly unnumbered?: string;
  readonly qdevice?: DesiredQDevice;
  readonly override?: { readonly expectedVotes: number };
  /** Why the settings of the whole cluster cannot be rolled out. Nodes can still join and leave. */
  readonly settingsHeld?: string;
  /**
   * Why cipher and hash must stay as they are. While one member has changed them and another has not, the two do not
   * hear each other: that costs quorum for a moment, which an armed watchdog does not forgive.
   */
  readonly cryptoHeld?: string;
  /** `next` is the fingerprint of the new key, when one has been made for this generation. */
  readonly key?: { readonly generation: number; readonly next?: string };
}

export interface DesiredLink {
  readonly number: number;
  readonly priority: number;
  /** It may be down, and nothing waits for it. */
  readonly optional?: true;
  /** By node name, for the nodes that have one. */
  readonly addresses: ReadonlyMap<string, { readonly address: string; readonly hostName?: string }>;
}

export interface DesiredNode {
  readonly name: string;
  readonly nodeId: number;
  readonly votes: number;
  /** Why the node cannot join yet. Undefined: it may join. */
  readonly notReady?: string;
  /** The node shall leave. */
  readonly leaving?: {
    /** What still needs the node (guests, jobs). Undefined: nothing. */
    readonly neededBy?: string;
    /** Why its corosync may still run. Undefined: it is certainly off. */
    readonly notOff?: string;
  };
}

/** What the agents say. */
export interface Observed {
  readonly nodes: ReadonlyMap<string, NodeObserved>;
  /** Ids of the quorate membership that a majority agrees on; undefined when there is none. */
  readonly membership: ReadonlySet<number> | undefined;
  /** How long this controller has seen the published configuration unchanged. */
  readonly publishedForMs: number;
  /**
   * How long this controller has waited for members to load it. A host that returns after a change may be behind for
   * seconds.
   */
  readonly behindForMs: number;
  /** How long the first agent has been there, as this controller saw it; for forming a cluster. */
  readonly agentsForMs: number;
  /** How long the same ClusterNodes have been declared, as this controller saw it; for forming a cluster. */
  readonly declaredForMs: number;
}

export interface NodeObserved {
  /** Its agent renews its Lease. */
  readonly alive: boolean;
  readonly running: boolean;
  /** Version of the configuration that its corosync runs; 0 when unknown. */
  readonly version: number;
  /** Of the key in its file, after it followed the published key of this revision. */
  readonly keyFingerprint?: string;
  readonly keyRevision?: number;
  /** The error of its last attempt to load a configuration. */
  readonly loadProblem?: { readonly version: number; readonly message: string };
  /**
   * Links over which it reaches all other members, whatever of the nodes that are off, with the address they are bound
   * to.
   */
  readonly linksUp: ReadonlyMap<number, string>;
}

export interface Step {
  /** CamelCase; `Stable` when nothing is to be done. */
  readonly step: string;
  readonly node?: string;
  readonly reason: string;
}

/** A change is reverted when members have been behind for this long. */
export const LOAD_DEADLINE_MS = 30_000;
/** A reverted change is tried once more after this long. */
export const REFUSED_FOR_MS = 600_000;
/**
 * How long the ClusterNodes must have been the same when a cluster forms: those of one `kubectl apply` come one after
 * the other.
 */
export const FORMING_SETTLE_MS = 1_000;
/** How long the forming of a cluster waits for the agents of all its nodes. */
export const FORMING_PATIENCE_MS = 20_000;
