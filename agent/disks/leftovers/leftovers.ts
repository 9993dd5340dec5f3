import { createHash } from "node:crypto";
import { disksOf, isRemovedVolume, type LeftoverDisk, whyDiskIsNeeded } from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { expiryTimeMs } from "../../../lib/remote-clock.ts";
import type { Collaborators, NodeContext } from "../../context.ts";
import type { StorageDriver } from "../../storage/drivers/index.ts";
import { releaseBases } from "./bases.ts";
import { fingerprintOf, isHeldElsewhere, whyKept } from "./checks.ts";
import { forgetFormerTargets } from "./former-targets.ts";
import type { HeldDisk, Leftover, LeftoverParts } from "./parts.ts";

const DAY_MS = 86_400_000;
const UPKEEP_MS = 3_600_000;
const FORMER_TARGETS_MS = 20_000;

/**
 * Lists this node's leftovers in its DiskInventory, destroys the requested ones, and retires expired copies.
 *
 * A request names a leftover by an ID that exists only in this agent's memory. The ID ends with the first attempt, and
 * when the disk changes or is needed again. An outdated request therefore matches no other data.
 */
export class Leftovers {
  readonly #parts: LeftoverParts;
  /** The leftovers by `fingerprintOf`. */
  #found = new Map<string, Leftover>();
  #inputs: readonly unknown[] = [];
  #upkeepAt: number;
  #ids = 0;
  /** The copies on other nodes that the last upkeep found missing. */
  #gone = new Set<string>();
  #formerTargetsAt = 0;
  #missedOnFormerTargets = new Set<string>();

  constructor(context: NodeContext, collaborators: Collaborators<LeftoverParts>) {
    this.#parts = { ...context, ...collaborators };
    this.#upkeepAt = context.clock.elapsedMs() + UPKEEP_MS;
  }

  /** Called about once a second while the host has quorum. */
  async reconcile(): Promise<void> {
    const { caches, clock, inventory } = this.#parts;
    if (!caches.readable || !caches.isAdopted()) return;
    const inputs = [caches.cluster(), caches.guests(), caches.jobs(), inventory.disks];
    if (inputs.some((input, i) => input !== this.#inputs[i])) this.#update();
    this.#inputs = inputs;
    for (const leftover of [...this.#found.values()])
      if (inventory.requestedLeftovers.includes(leftover.shown.id)) await this.#destroy(leftover);
    if (clock.elapsedMs() >= this.#upkeepAt) await this.#upkeep();
    if (clock.elapsedMs() < this.#formerTargetsAt) return;
    this.#formerTargetsAt = clock.elapsedMs() + FORMER_TARGETS_MS;
    this.#missedOnFormerTargets = await forgetFormerTargets(this.#parts, this.#missedOnFormerTargets);
  }

  async #upkeep(): Promise<void> {
    const { clock, log } = this.#parts;
    const before = this.#gone;
    this.#gone = new Set();
    const wasGone = (copy: string) => {
      this.#gone.add(copy);
      return before.has(copy);
    };
    this.#upkeepAt = clock.elapsedMs() + UPKEEP_MS;
    for (const held of this.#held()) {
      const leftover = this.#found.get(fingerprintOf(held));
      await (leftover ? this.#expire(leftover) : releaseBases(this.#parts, held, wasGone)).catch((error: unknown) =>
        log.warn(held.state.id, `leftovers are not cleaned up: ${classify(error).message}`),
      );
    }
  }

  /** The disks and copies of all Guests. One without a uid counts only if its Guest had it on that storage. */
  #held(): HeldDisk[] {
    const { caches, inventory } = this.#parts;
    return caches.guests().flatMap((guest) =>
      disksOf(guest, inventory.disks).flatMap((disk) => {
        const state = inventory.stateOf(disk);
        const had = guest.status?.volumes?.find(({ name }) => name === disk.volume);
        return state && (disk.uid !== undefined || had?.storageName === disk.storageName) ? { guest, disk, state } : [];
      }),
    );
  }

  #update(): void {
    const { caches, clock, inventory, locks, node } = this.#parts;
    const jobs = Map.groupBy(caches.jobs(), ({ spec }) => spec.guestName);
    const found = new Map<string, Leftover>();
    for (const held of this.#held()) {
      const { name } = held.guest.metadata;
      const { vmid, volume, storageName } = held.disk;
      if (whyDiskIsNeeded(held.guest, volume, node, jobs.get(name) ?? [])) continue;
      if (caches.record(name)?.targetNodeName === node || locks.isHeld(name, "Standby")) continue;
      const key = fingerprintOf(held);
      const before = this.#found.get(key);
      const since = before?.since ?? { elapsedMs: clock.elapsedMs(), wallMs: clock.wallMs() };
      const { id = this.#newId(key), message } = before?.shown ?? {};
      const cause = isRemovedVolume(held.guest, volume) ? "VolumeRemoved" : "NoJob";
      const expiry = cause === "NoJob" && this.#expiryOf(held, since.wallMs);
      const shown: LeftoverDisk = { id, vmid, volume, storageName, cause, ...expiry, ...(message && { message }) };
      found.set(key, { ...held, since, shown });
    }
    this.#found = found;
    inventory.showLeftovers([...found.values()].map(({ shown }) => shown));
  }

  #newId(fingerprint: string): string {
    const { clock, node } = this.#parts;
    const unique = [node, fingerprint, clock.wallMs(), clock.elapsedMs(), this.#ids++];
    return createHash("sha256").update(unique.join()).digest("hex").slice(0, 32);
  }

  /** The copy of a deleted job or of a mirror does not expire, because a user chose to keep it. */
  #expiryOf({ disk, state: { replicaOf } }: HeldDisk, sinceMs: number): { expiryTime: string } | undefined {
    const { caches } = this.#parts;
    const owners = [undefined, `${disk.vmid}-0`, ...caches.jobs().map(({ status }) => status?.jobId)];
    const days = caches.cluster()?.spec.recoveryPoints.maxAgeDays;
    if (!owners.includes(replicaOf) || disk.run === undefined || !disk.dataTime || days === undefined) return;
    return { expiryTime: rfc3339(Math.max(Date.parse(disk.dataTime) + days * DAY_MS, sinceMs + DAY_MS)) };
  }

  async #destroy(leftover: Leftover): Promise<void> {
    const key = fingerprintOf(leftover);
    try {
      // An orderly move turns the disks that it leaves into copies, so only a failover leaves the guest's own.
      if (leftover.disk.role === "Own" && leftover.shown.cause === "NoJob")
        await this.#retire(leftover, "DiskRemoved", "it may hold the last writes before a failover");
      else {
        await this.#change(leftover, (driver) => driver.destroy?.(leftover.state.id));
        this.#announce(leftover, "DiskRemoved", "is destroyed, as requested");
      }
      this.#found.delete(key);
    } catch (error) {
      const shown = { ...leftover.shown, id: this.#newId(key), message: classify(error).message.slice(0, 1024) };
      this.#found.set(key, { ...leftover, shown });
    }
    // The plugin takes the end of the ID as the answer, so the list of disks must be up to date before.
    await this.#parts.inventory.flush();
    this.#update();
  }

  async #expire(leftover: Leftover): Promise<void> {
    const { clock } = this.#parts;
    const { guest, disk, shown, since } = leftover;
    const isDue = expiryTimeMs(clock) >= Date.parse(shown.expiryTime ?? "");
    if (!isDue || clock.elapsedMs() - since.elapsedMs < DAY_MS) return;
    if (!(await isHeldElsewhere(this.#parts, guest, disk.volume, disk))) return;
    await this.#retire(leftover, "CopyExpired", "no job updates it");
  }

  async #retire(leftover: Leftover, reason: string, cause: string): Promise<void> {
    const { clock, onRecoveryPoint } = this.#parts;
    await this.#change(leftover, (driver) => driver.recoveryPoints?.retire(leftover.state.id, clock.wallMs()));
    onRecoveryPoint();
    this.#announce(leftover, reason, `has become a recovery point, because ${cause}`);
  }

  /** Applies `change` under the guest's lock, if all checks pass. @throws QuorateError Locked, NotSupported */
  async #change(leftover: Leftover, change: (driver: StorageDriver) => Promise<void> | undefined): Promise<void> {
    const { locks, storages } = this.#parts;
    const { guest, disk } = leftover;
    const request = { operation: "DiskRemoval", name: disk.volume } as const;
    using lock = locks.tryAcquire(guest.metadata.name, request);
    if (lock === undefined)
      throw new QuorateError("Locked", `${locks.whyBusy(guest.metadata.name, request)}; wait until that has ended`);
    const driver = storages.of(disk.storageName);
    const obstacle = driver && (await whyKept(this.#parts, leftover, driver));
    if (obstacle !== undefined) throw new QuorateError("Locked", obstacle);
    const changed = driver && change(driver);
    if (changed === undefined)
      throw new QuorateError("NotSupported", `storage "${disk.storageName}" cannot remove it; do that on the host`);
    await changed;
  }

  #announce({ guest, disk }: Leftover, reason: string, outcome: string): void {
    const { events, log, node } = this.#parts;
    const note = `volume "${disk.volume}" in storage "${disk.storageName}" of ${node} ${outcome}`;
    log.info({ guest: guest.metadata.name, reason }, note);
    events.event({ regarding: guest, type: "Normal", reason, action: "Remove", note });
  }
}
