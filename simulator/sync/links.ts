/** The sessions of synchronous replication in a world: what QEMU, the relays and the exports do without any agent. */

import type { Session, SyncTarget, TargetStatus } from "../../agent/replication/sync/index.ts";
import { type VolumeRef, volumeName } from "../../agent/storage/drivers/index.ts";
import type { Pool, Volume } from "../disks/pool.ts";
import { type Content, numberOf, TORN } from "../disks/records.ts";
import type { Process } from "../process.ts";

/** Fault points of a session. InSync is recorded between `joined` and `synced`, and OutOfSync before `leave`. */
export const SYNC_STEPS = ["replicate", "prepare", "copy", "joined", "synced", "leave", "left", "promote"] as const;

export interface Clones extends Session {
  readonly source: string;
  readonly node: string;
  /** The host boot that exports the clones. */
  machine: Process;
  state: TargetStatus["state"];
  /** The target has read that the clones were in sync, so discarding them is checked for data loss. */
  isKnownInSync?: boolean;
  /** Stands for the stamps in the journal of a promotion. */
  stampOf?: Parameters<SyncTarget["promote"]>[1];
  readonly disks: { readonly ref: VolumeRef; content: Content; flushed: Content }[];
  /** Volumes without clones, whose copies are promoted unchanged. */
  readonly others: readonly VolumeRef[];
}

export interface Link extends Session {
  /** Identifies the guest's process. */
  readonly open: object | undefined;
  readonly machine: Process;
  readonly sizes: Record<string, number>;
  /** The target's clones, set once the session has joined. */
  clones?: Clones;
  isBroken?: boolean;
  stalledAt?: number | undefined;
}

interface Disks {
  readonly transfers: { reaches(one: string, other: string): boolean };
  pool(node: string, storage?: string): Pool;
  openOn(guest: string, node: string): object | undefined;
}

/** A synchronous clone's key in `Pool.clones`. As on btrfs, it depends on no snapshot, and outlives its copy. */
export function cloneName(ref: VolumeRef): string {
  return `sync-${volumeName(ref)}`;
}

/** A guest flushes after every second record. */
export function isFlushed(content: Content): boolean {
  return numberOf(content) % 2 === 0;
}

export class SyncLinks {
  /** The source side of each session. Keyed, like `clones`, by `guest@node`. */
  readonly links = new Map<string, Link>();
  readonly clones = new Map<string, Clones>();
  readonly held = new WeakSet<object>();
  /** Nodes whose pools are not full, but lack the space for a promotion. */
  readonly nearlyFull = new Set<string>();
  /** By node: its last agent. */
  readonly peers = new Map<string, { agent: Process; prepare: (from: string, session: Session) => Promise<unknown> }>();
  defect: "resumes" | "reconnects" | "unflushed" | undefined;
  readonly #disks: Disks;

  constructor(disks: Disks) {
    this.#disks = disks;
  }

  /** A host that has rebooted has lost its links, its exports, and what was not flushed. */
  booted(node: string, machine: Process): void {
    for (const [key, link] of this.links)
      if (key.endsWith(`@${node}`) && link.machine !== machine) this.links.delete(key);
    for (const clones of this.clones.values()) {
      if (clones.node !== node || clones.machine === machine) continue;
      clones.machine = machine;
      if (clones.state === "Exported" && this.defect !== "reconnects") clones.state = "Closed";
      for (const disk of clones.disks) disk.content = disk.flushed;
    }
  }

  exist({ node, disks }: Clones): boolean {
    return disks.every(({ ref }) => this.#disks.pool(node, ref.storage).clones.has(cloneName(ref)));
  }

  /** Whether a write would reach the clones. */
  carries(link: Link, clones = link.clones): boolean {
    if (clones === undefined || !clones.machine.runs || !this.#disks.transfers.reaches(clones.source, clones.node))
      return false;
    const { state } = this.#disks.pool(clones.node);
    link.isBroken ||= clones.state !== "Exported" || state === "Full" || state === "Missing" || !this.exist(clones);
    return !link.isBroken && state === "Available";
  }

  blocks(guest: string, node: string): boolean {
    const [open, link] = [this.#disks.openOn(guest, node), this.#joined(guest, node)];
    if (open !== undefined && this.held.has(open)) return true;
    return link !== undefined && !this.carries(link) && this.defect !== "resumes";
  }

  /** The guest has written a record to these volumes. */
  wrote(guest: string, node: string, volumes: readonly Volume[]): void {
    const link = this.#joined(guest, node);
    for (const disk of link?.clones && this.carries(link) ? link.clones.disks : []) {
      const { content } = volumes.find(({ id }) => id.volume === disk.ref.volume) ?? {};
      if (content === undefined) continue;
      disk.content = disk.content === content.previous ? content : TORN;
      if (isFlushed(content) && this.defect !== "unflushed") disk.flushed = disk.content;
    }
  }

  #joined(guest: string, node: string): Link | undefined {
    const link = this.links.get(`${guest}@${node}`);
    // Keep the link without a process: a guest's shutdown write comes after it has stopped counting as running.
    return link?.clones && link.open === (this.#disks.openOn(guest, node) ?? link.open) ? link : undefined;
  }
}
