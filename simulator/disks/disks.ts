import type { VolumeId } from "../../agent/storage/index.ts";
import type { Guests } from "../guests.ts";
import { Migrations } from "../live/migrations.ts";
import type { Scenario } from "../scenario.ts";
import type { VirtualTime } from "../virtual-time.ts";
import { volumeIds } from "./objects.ts";
import { Pool, type PoolState, type PoolSurroundings } from "./pool.ts";
import { type Content, numberOf } from "./records.ts";
import { Transfers } from "./transfers.ts";

/** A guest with local disks. */
export interface Writer {
  readonly name: string;
  readonly volumes: readonly VolumeId[];
  readonly everyMs: number;
  /** The last record that it wrote, on any host. */
  newest: Content;
}

/** Told of what happens to data. */
export interface DiskObserver {
  /** It has opened its disks there, and has not written yet. */
  starts(guest: Writer, node: string): void;
  /** A live migration lets it go on there. It has not written yet. */
  resumes(guest: Writer, node: string): void;
  /** Its agent has stopped it. */
  stopped(guest: Writer, node: string): void;
  /** It runs there, but not with disks of its own that show one moment. */
  lacksDisks(guest: Writer, node: string): void;
  removed: PoolSurroundings["onRemoved"];
  /** A fault is about to take the data of this pool away. */
  loses(pool: Pool): void;
}

export interface DisksParts {
  readonly scenario: Scenario;
  readonly time: VirtualTime;
  readonly guests: Guests;
  readonly isFrozen: (node: string) => boolean;
  /** The cables for copies between two hosts work. */
  readonly linked: (one: string, other: string) => boolean;
}

/** The pools of all hosts, and the guests that write numbered records to them. */
export class Disks {
  readonly writers = new Map<string, Writer>();
  readonly transfers: Transfers;
  readonly migrations = new Migrations();
  observer: DiskObserver | undefined;
  readonly #parts: DisksParts;
  readonly #pools = new Map<string, Pool>();
  readonly #surroundings: PoolSurroundings;

  constructor(parts: DisksParts) {
    this.#parts = parts;
    this.transfers = new Transfers(parts.linked);
    let last = 0;
    const onRemoved: PoolSurroundings["onRemoved"] = (...removal) => this.observer?.removed(...removal);
    this.#surroundings = { next: () => ++last, snapshots: new Map(), onRemoved };
    for (const [name, service] of Object.entries(parts.scenario.services)) {
      const volumes = volumeIds(name, service);
      const everyMs = service.writes_every * 1000;
      if (volumes.length > 0) this.writers.set(name, { name, volumes, everyMs, newest: undefined });
    }
  }

  get pools(): Pool[] {
    return [...this.#pools.values()];
  }

  /** No pool and no network for copies has a fault. */
  get isWhole(): boolean {
    const { cut, slow } = this.transfers;
    return cut.size + slow.size === 0 && this.pools.every(({ state }) => state === "Available");
  }

  pool(node: string): Pool {
    const pool = this.#pools.get(node) ?? new Pool(node, this.#surroundings);
    this.#pools.set(node, pool);
    return pool;
  }

  /** How many kept branches the guest has on all hosts. */
  branchesOf(name: string): number {
    const vmid = this.writers.get(name)?.volumes[0]?.vmid;
    return this.pools.flatMap(({ branches }) => [...branches.values()]).filter(({ volume }) => volume.vmid === vmid)
      .length;
  }

  /** Guests end with a pool that goes missing. On one that is full or suspended they stand still. */
  setPool(node: string, state: PoolState, { isEmpty = false } = {}): void {
    const pool = this.pool(node);
    const { guests } = this.#parts;
    if (state === "Missing" || isEmpty) {
      this.observer?.loses(pool);
      for (const name of guests.runningOn(node)) if (this.writers.has(name)) guests.panic(name, node);
      for (const name of guests.heldOn(node).keys()) if (this.writers.has(name)) guests.dismiss(name, node);
    }
    if (isEmpty) for (const held of [pool.volumes, pool.branches]) held.clear();
    pool.state = state;
  }

  /** Whether a process of the guest can open its disks there. */
  canOpen(name: string, node: string): boolean {
    const pool = this.pool(node);
    const volumes = this.writers.get(name)?.volumes ?? [];
    return volumes.every((id) => pool.state !== "Missing" && pool.state !== "Suspended" && pool.find(id) !== undefined);
  }

  /** A process that waits for a suspended pool cannot be ended. */
  isStuck(name: string, node: string): boolean {
    return this.writers.has(name) && this.pool(node).state === "Suspended";
  }

  /** A guest that writes to a full pool is paused. */
  lacksRoom(name: string, node: string): boolean {
    return this.writers.has(name) && this.pool(node).state === "Full";
  }

  started(name: string, node: string): void {
    const guest = this.writers.get(name);
    if (guest === undefined) return;
    this.observer?.starts(guest, node);
    this.#write(guest, node);
  }

  resumed(name: string, node: string): void {
    const guest = this.writers.get(name);
    if (guest === undefined) return;
    this.observer?.resumes(guest, node);
    this.#write(guest, node);
  }

  /** A guest writes once more while it shuts down. */
  stopped(name: string, node: string): void {
    const guest = this.writers.get(name);
    if (guest === undefined) return;
    this.#write(guest, node);
    this.observer?.stopped(guest, node);
  }

  /** Lets the running guests write what is due. */
  tick(): void {
    const { guests, time, isFrozen } = this.#parts;
    for (const guest of this.writers.values()) {
      if (time.now - (guest.newest?.at ?? 0) < guest.everyMs) continue;
      for (const node of guests.nodesOf(guest.name)) if (!isFrozen(node)) this.#write(guest, node);
    }
  }

  #write(guest: Writer, node: string): void {
    const pool = this.pool(node);
    if (pool.state !== "Available") return;
    const volumes = guest.volumes.map((id) => pool.find(id));
    const previous = volumes[0]?.content;
    if (volumes.some((volume) => volume === undefined || volume.replicaOf !== undefined || volume.content !== previous))
      this.observer?.lacksDisks(guest, node);
    guest.newest = { number: numberOf(guest.newest) + 1, at: this.#parts.time.now, previous };
    for (const volume of volumes) if (volume !== undefined) volume.content = guest.newest;
  }
}
