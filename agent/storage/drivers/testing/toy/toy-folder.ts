import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { markUpdates } from "../../base-tracker.ts";
import {
  type CopyMark,
  type JobId,
  jobOfSnapshot,
  type Snapshot,
  type Stamp,
  type VolumeId,
  volumeName,
} from "../../index.ts";

/** A volume's metadata, stored as `about.json` in its folder. */
export interface About {
  readonly incarnation: string;
  guest?: string | undefined;
  replicaOf?: JobId | undefined;
  tookOverAt?: number | undefined;
  stamp?: Stamp | undefined;
  /** The `order` to assign to the next snapshot. */
  next: number;
  versions: (Omit<Snapshot, "holds" | "job"> & { readonly heldBy: JobId[] })[];
}

export const HEAD_BYTES = 256;

/** The header of a snapshot file, which is also the header of its stream. */
export interface Head extends Pick<Snapshot, "id" | "name" | "createdAt"> {
  readonly bytes: number;
}

/** The folder of one volume: `disk.raw`, a file for each snapshot, and `about.json`. */
export class ToyFolder {
  readonly path: string;

  /** @param parent the storage's folder, or its staging folder */
  constructor(parent: string, id: VolumeId) {
    this.path = join(parent, volumeName(id));
  }

  get disk(): string {
    return join(this.path, "disk.raw");
  }

  /** Undefined when there is no such volume. */
  about(): About | undefined {
    const file = join(this.path, "about.json");
    return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as About) : undefined;
  }

  say(about: About): void {
    const file = join(this.path, "about.json");
    writeFileSync(`${file}.new`, JSON.stringify(about));
    renameSync(`${file}.new`, file);
  }

  make(): About {
    mkdirSync(this.path, { recursive: true });
    const about: About = { incarnation: randomUUID(), next: 1, versions: [] };
    this.say(about);
    return about;
  }

  fileOf(snapshot: Pick<Snapshot, "id">): string {
    return join(this.path, `${snapshot.id}.version`);
  }

  /** The disk's content in this snapshot. */
  contentOf(snapshot: Pick<Snapshot, "id">): Buffer {
    return readFileSync(this.fileOf(snapshot)).subarray(HEAD_BYTES);
  }

  /** Removes the snapshot files that the metadata does not list. */
  sweep({ versions }: About): void {
    const named = new Set(versions.map((snapshot) => this.fileOf(snapshot)));
    for (const file of readdirSync(this.path).map((name) => join(this.path, name)))
      if (file.endsWith(".version") && !named.has(file)) rmSync(file);
  }
}

export function snapshotsOf(id: VolumeId, { versions }: About): Snapshot[] {
  return versions.map(({ heldBy, ...snapshot }) => {
    const job = jobOfSnapshot(id, snapshot.name);
    return { ...snapshot, holds: heldBy.length, ...(job === undefined ? {} : { job }) };
  });
}

export function mark(id: VolumeId, about: About, marks: readonly CopyMark[]): void {
  for (const { version, newestOn } of markUpdates(snapshotsOf(id, about), marks))
    about.versions = about.versions.map((each) => (each.id === version.id ? { ...each, newestOn } : each));
}

export function headOf(of: Head): Buffer {
  return Buffer.from(JSON.stringify(of).padEnd(HEAD_BYTES, "\n"));
}

/** Parses a snapshot file's header. Undefined if it is malformed. */
export function readHead(bytes: Buffer): Head | undefined {
  try {
    return JSON.parse(bytes.subarray(0, HEAD_BYTES).toString("utf8")) as Head;
  } catch {
    return undefined;
  }
}

export function sizeOf(file: string): number {
  return existsSync(file) ? statSync(file).size : 0;
}
