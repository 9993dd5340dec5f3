import {
  type JobId,
  type Snapshot,
  type Stamp,
  type StoredRecoveryPoint,
  type VolumeId,
  volumeName,
  volumeOf,
} from "../../agent/storage/drivers/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { Content } from "./records.ts";

/** The storage on which all volumes begin. */
export const STORAGE = "tank";

export type PoolState = "Available" | "Missing" | "Suspended" | "Full";

/** The properties of a snapshot that are the same on every host. */
export interface PoolSnapshot extends Pick<Snapshot, "id" | "name" | "createdAt"> {
  readonly content: Content;
  readonly sizeBytes: number;
}

export interface StoredSnapshot extends PoolSnapshot {
  readonly order: number;
  readonly heldBy: Set<JobId>;
  newestOn: readonly string[];
  stamp?: Stamp | undefined;
}

export interface Volume {
  readonly id: VolumeId;
  readonly incarnation: string;
  guest?: string | undefined;
  replicaOf?: JobId | undefined;
  tookOverAt?: number | undefined;
  stamp?: Stamp | undefined;
  content: Content;
  sizeBytes: number;
  /** Disk content received from an unfinished live migration. It replaces the copy's content when the guest resumes. */
  incoming?: { readonly content: Content } | undefined;
  /** Writes that a QEMU block mirror has not flushed to this volume yet. Snapshots do not include them. */
  cached?: { readonly content: Content } | undefined;
  /** For a storage move's target: when the last completed transfer into it began, as a `PoolContext.next` value. */
  syncBegan?: number;
  /** The volume's snapshots, oldest first. */
  snapshots: StoredSnapshot[];
}

export interface PoolRecoveryPoint extends StoredRecoveryPoint {
  readonly kept: Volume;
}

/** The state and callbacks that all simulated pools share. */
export interface PoolContext {
  /** A counter for unique IDs and for ordering events. Each call returns a higher number. */
  readonly next: () => number;
  readonly pool: (node: string, storage: string) => Pool;
  /** All snapshots, by id. A simulated stream carries only that id. */
  readonly snapshots: Map<string, PoolSnapshot>;
  /** The contents of all simulated disk image files. Each file stores only an index into this list. */
  readonly images: Content[];
  /** Called when a snapshot or backup is restored onto a volume. @returns the volume's new content */
  readonly onRestored: (node: string, volume: Volume, content: Content) => Content;
  /** Called at each change to a pool, to inject faults. The change completes even if a fault kills the agent. */
  readonly onChange: () => void;
  /** Called when an agent has deleted a volume's data from a pool, to check that it was not the only copy. */
  readonly onRemoved: (node: string, id: VolumeId, contents: readonly Content[]) => void;
}

/** A local storage of one host. It outlasts boots and agents. */
export class Pool {
  readonly node: string;
  readonly storage: string;
  readonly world: PoolContext;
  state: PoolState = "Available";
  readonly volumes = new Map<string, Volume>();
  readonly recoveryPoints = new Map<string, PoolRecoveryPoint>();
  /**
   * Clone name -> the ID of its origin snapshot. As on ZFS, that snapshot cannot be destroyed while the clone exists.
   */
  readonly clones = new Map<string, string>();

  constructor(node: string, storage: string, world: PoolContext) {
    this.storage = storage;
    this.node = node;
    this.world = world;
  }

  find(id: VolumeId): Volume | undefined {
    return this.volumes.get(volumeName(id));
  }

  /** Looks up a volume that must be in this pool. @throws QuorateError DataMissing */
  get(id: VolumeId): Volume {
    const volume = this.find(id);
    if (volume === undefined) throw new QuorateError("DataMissing", `${volumeName(id)} is not on ${this.node}`);
    return volume;
  }

  /** Creates or replaces a volume. It gets a unique `incarnation`, like the GUID of a new ZFS dataset. */
  put(volume: Omit<Volume, "incarnation">): Volume {
    const made = { ...volume, incarnation: `${this.world.next()}` };
    this.volumes.set(volumeName(volume.id), made);
    return made;
  }

  /** All states of this volume that can be read here: from its disk, its snapshots and its recovery points. */
  contents(id: VolumeId): Content[] {
    const kept = [...this.recoveryPoints.values()].map(({ kept }) => kept);
    const volumes = [this.find(id), ...kept.filter((volume) => volumeName(volume.id) === volumeName(id))];
    return volumes.flatMap((volume) => (volume === undefined ? [] : contentsOf(volume)));
  }
}

export function contentsOf({ content, incoming, snapshots }: Volume): Content[] {
  return [content, incoming?.content, ...snapshots.map((snapshot) => snapshot.content)];
}

export function pathOf(storage: string, name: string): string {
  return `/${storage}/${name}`;
}

/** Parses a simulated volume's path, `/<storage>/<volume name>`. */
export function volumeAt(path: string): { readonly storage: string; readonly id: VolumeId } {
  const [, storage = "", name = ""] = path.split("/");
  const id = volumeOf(name);
  if (id === undefined) throw new QuorateError("DataMissing", `${path} is no volume`);
  return { storage, id };
}
