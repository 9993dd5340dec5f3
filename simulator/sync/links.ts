/** Simulates the data path of synchronous replication: QEMU also writes to clones on the target, without any agent. */

import type { Session, SyncMechanics, SyncTarget, TargetStatus } from "../../agent/replication/sync/index.ts";
import { type VolumeRef, volumeName } from "../../agent/storage/drivers/index.ts";
import type { Pool, Volume } from "../disks/pool.ts";
import { type Content, numberOf, TORN } from "../disks/records.ts";
import type { Process } from "../process.ts";

/**
 * The steps of synchronous replication at which the simulator can inject a fault.
 * - `replicate`, `prepare`, `copy`: before a session's initial replication run, target setup, and copy of later writes.
 * - `joined`, `synced`: the target has all writes; the Guest's status has recorded that as InSync.
 * - `leave`, `left`: before and after the source ends the session.
 * - `promote`: a failover has applied one volume's clone to its copy.
 */
export const SYNC_STEPS = ["replicate", "prepare", "copy", "joined", "synced", "leave", "left", "promote"] as const;

export interface Clones extends Session {
  readonly source: string;
  readonly node: string;
  /** The simulated kernel of the target host. It is replaced at each boot, so comparing it detects a reboot. */
  machine: Process;
  state: TargetStatus["state"];
  /** Whether the Guest's status has shown this copy as InSync. Only then can discarding it count as data loss. */
  wasInSync?: boolean;
  /** Whether the source has reported the end of the join to the target. That precedes `wasInSync`. */
  isComplete?: boolean;
  /**
   * The stamps for the disks that a failover is making from this synchronous copy. They are kept so that a restarted
   * agent can finish the conversion.
   */
  stampOf?: Parameters<SyncTarget["applyClones"]>[1];
  readonly disks: { readonly ref: VolumeRef; content: Content; flushed: Content; dropped?: Content }[];
  /** The guest's volumes that are not replicated synchronously. A failover uses their ordinary copies. */
  others: readonly VolumeRef[];
}

export interface Link extends Session {
  /** Identifies the guest's process. */
  readonly open: object | undefined;
  readonly machine: Process;
  readonly sizes: Record<string, number>;
  /** The synchronous copy on the target node. Set once it has caught up and receives every write. */
  clones?: Clones;
  isBroken?: boolean;
  stalledAt?: number | undefined;
}

interface Disks {
  readonly transfers: { reaches(one: string, other: string): boolean };
  pool(node: string, storage?: string): Pool;
  openOn(guest: string, node: string): object | undefined;
}

/** The name of the simulated disk clone that receives a volume's synchronous writes. */
export function cloneName(ref: VolumeRef): string {
  return `sync-${volumeName(ref)}`;
}

/** Whether the guest flushed its disks after this write. Simulated guests flush after every second one. */
export function isFlushed(content: Content): boolean {
  return numberOf(content) % 2 === 0;
}

export class SyncLinks {
  /** The source side of each synchronous replication connection, by `guest@node`. */
  readonly links = new Map<string, Link>();
  readonly clones = new Map<string, Clones>();
  /** The unflushed writes that clones lost in a reboot before a failover used them, and their node. */
  readonly droppedOn = new Map<Content, string>();
  readonly held = new WeakSet<object>();
  /** Nodes whose pools are not full, but lack the space to turn a synchronous copy into a guest's disks. */
  readonly nearlyFull = new Set<string>();
  /** What every target reports about its storages. */
  usage: Awaited<ReturnType<SyncTarget["usage"]>> = { freeBytes: 2 ** 40, stagedBytes: 0 };
  /** By node: its most recently started agent, as a target of synchronous replication. */
  readonly peers = new Map<string, { agent: Process; answer: Parameters<SyncMechanics["serve"]>[0] }>();
  defect: "resumes" | "reconnects" | "unflushed" | undefined;
  readonly #disks: Disks;

  constructor(disks: Disks) {
    this.#disks = disks;
  }

  /** If the host has rebooted, closes its synchronous replication connections, and drops its unflushed writes. */
  booted(node: string, machine: Process): void {
    for (const [key, link] of this.links)
      if (key.endsWith(`@${node}`) && link.machine !== machine) this.links.delete(key);
    for (const clones of this.clones.values()) {
      if (clones.node !== node || clones.machine === machine) continue;
      clones.machine = machine;
      if (clones.state === "Exported" && this.defect !== "reconnects") clones.state = "Closed";
      for (const disk of clones.disks) {
        if (!isFlushed(disk.content)) disk.dropped = disk.content;
        disk.content = disk.flushed;
      }
    }
  }

  exist({ node, disks }: Clones): boolean {
    return disks.every(({ ref }) => this.#disks.pool(node, ref.storage).clones.has(cloneName(ref)));
  }

  /** Whether a guest's write would reach its synchronous copy on the target node. */
  carries(link: Link, clones = link.clones): boolean {
    if (clones === undefined || !clones.machine.runs || !this.#disks.transfers.reaches(clones.source, clones.node))
      return false;
    const { state } = this.#disks.pool(clones.node);
    link.isBroken ||= clones.state !== "Exported" || state === "Full" || state === "Missing" || !this.exist(clones);
    return !link.isBroken && state === "Available";
  }

  hold(guest: string, node: string): void {
    const open = this.#disks.openOn(guest, node);
    if (open !== undefined) this.held.add(open);
  }

  isHeld(guest: string, node: string): boolean {
    const open = this.#disks.openOn(guest, node);
    return open !== undefined && this.held.has(open);
  }

  blocks(guest: string, node: string): boolean {
    if (this.isHeld(guest, node)) return true;
    const link = this.#joined(guest, node);
    return link !== undefined && !this.carries(link) && this.defect !== "resumes";
  }

  /** Applies the guest's latest write to its synchronous copy, if the connection works. */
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
    // Keep replicating synchronously after the guest exits, because the simulator makes its last write only then.
    return link?.clones && link.open === (this.#disks.openOn(guest, node) ?? link.open) ? link : undefined;
  }
}
