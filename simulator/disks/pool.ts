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
  /** For a copy: the data that an incoming live migration has written alongside it. */
  incoming?: { readonly content: Content } | undefined;
  /** A QEMU mirror's writes, which snapshots include only after a flush. */
  cached?: { readonly content: Content } | undefined;
  /** When its last complete copy from another storage began, by `PoolContext.next`. */
  syncBegan?: number;
  /** The oldest first. */
  snapshots: StoredSnapshot[];
}

export interface PoolRecoveryPoint extends StoredRecoveryPoint {
  readonly kept: Volume;
}

/** What the pools of a world share. */
export interface PoolContext {
  /** Each call gives a higher number. */
  readonly next: () => number;
  readonly pool: (node: string, storage: string) => Pool;
  /** All snapshots, by id. A simulated stream carries only that id. */
  readonly snapshots: Map<string, PoolSnapshot>;
  /** What the image files of all hosts hold, see `images.ts`. */
  readonly images: Content[];
  /** A restore puts this content on the volume. @returns what the volume holds then */
  readonly onRestored: (node: string, volume: Volume, content: Content) => Content;
  /** An agent changes a pool. The change completes even if this call kills the agent. */
  readonly onChange: () => void;
  /** An agent has removed these data from a pool. */
  readonly onRemoved: (node: string, id: VolumeId, contents: readonly Content[]) => void;
}

/** A local storage of one host. It outlasts boots and agents. */
export class Pool {
  readonly node: string;
  readonly storage: string;
  readonly world: PoolContext;
  state: PoolState = "Available";
  /** By `volumeName`. */
  readonly volumes = new Map<string, Volume>();
  readonly recoveryPoints = new Map<string, PoolRecoveryPoint>();
  /** By the name of an open snapshot, a linked volume or a replaced disk: the id of the snapshot that it depends on. */
  readonly clones = new Map<string, string>();

  constructor(node: string, storage: string, world: PoolContext) {
    this.storage = storage;
    this.node = node;
    this.world = world;
  }

  find(id: VolumeId): Volume | undefined {
    return this.volumes.get(volumeName(id));
  }

  /** @throws QuorateError DataMissing */
  get(id: VolumeId): Volume {
    const volume = this.find(id);
    if (volume === undefined) throw new QuorateError("DataMissing", `${volumeName(id)} is not on ${this.node}`);
    return volume;
  }

  /** Puts a volume with a new identity under its name. */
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

/** The reverse of `pathOf`, for a volume. */
export function volumeAt(path: string): { readonly storage: string; readonly id: VolumeId } {
  const [, storage = "", name = ""] = path.split("/");
  const id = volumeOf(name);
  if (id === undefined) throw new QuorateError("DataMissing", `${path} is no volume`);
  return { storage, id };
}
