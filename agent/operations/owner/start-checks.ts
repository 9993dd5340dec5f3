/**
 * The checks of a guest's start, in the order in which `GuestOwner.start` runs them:
 *
 * 1. `StartChecks.beforeRead`: the Cluster object is the one that configured this host.
 * 2. `StartPermit.confirm`, by uncached reads in `StartGate.confirm`:
 *    - this agent holds its Lease;
 *    - the command is current, the guest is bound here, and no other node runs it (`mayStart`);
 *    - no host's ledger has a run or a mirror that the Guest lacks;
 *    - for a start from a copy that had to wait for the ledgers, the guest's last node has not returned;
 *    - for a mirrored guest, this site is the primary.
 * 3. `StartChecks.beforeRecords`: no older Guest has the same vmid.
 * 4. `StartChecks.beforeDisks`: the disks are not being cloned or restored, and this site may write to them.
 * 5. `StartChecks.beforeTakeOver`: the disks hold the data that the command names.
 * 6. `StartPermit.announce`, `confirm` and `recordStart`: the start is recorded, and check 2 still holds.
 * 7. `StartChecks.beforeLaunch`: checks 1 and 3 still hold.
 */
import { type ChosenData, type Guest, vmidNotUnique } from "../../../crds/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import { StartRefused } from "../../guests/drivers/index.ts";
import { type LocalInventory, requireChosen } from "./wrong-data.ts";

/** The API reads and writes that authorize and record a guest's start. They throw StartRefused to prevent it. */
export interface StartPermit {
  /**
   * Confirms by uncached API reads that the CRM's command still allows this node to start the guest.
   * @param before the Guest that an earlier `confirm` of the same start returned
   * @param assumed used instead of reading the Guest. Safe only if `recordStart` follows, which fails if it is stale
   * @returns the current Guest
   */
  confirm(guest: string, command: string, before?: Guest, assumed?: Guest): Promise<Guest>;
  /** Lists the guest as running in this node's Lease, so that other nodes see the start before it happens. */
  announce(guest: string, signal: AbortSignal): Promise<void>;
  /**
   * Records the start's node, time and volumes in Guest.status. Fails if the Guest has changed since it was read.
   * @returns the guest's new run number
   */
  recordStart(guest: Guest): Promise<number | undefined>;
  /** Call when a start has succeeded or failed, so that the Lease lists the guest only if it really runs. */
  ended(guest: string): void;
}

interface DiskGuard {
  /** @throws StartRefused while the guest must not use its disks, as during a clone or on a mirror's standby */
  requireDisks(guest: Guest): Promise<void>;
}

interface StartChecksOptions {
  readonly caches: Pick<NodeContext["caches"], "isAdopted" | "twinsOf">;
  readonly storages: Pick<NodeContext["storages"], "of" | "localVolumes">;
  readonly sources: DiskGuard;
  /** Refuses a start if a mirror forbids this site to write. Undefined only on a simulated host with no peer. */
  readonly mirrors: (DiskGuard & { isStandby(name: string): boolean | undefined }) | undefined;
  readonly inventory: LocalInventory;
}

/** Checks that this host may start a guest, with one method per stage of the start. A failed check throws. */
export class StartChecks {
  readonly #options: StartChecksOptions;

  constructor(context: ContextOf<StartChecksOptions>, collaborators: Collaborators<StartChecksOptions>) {
    this.#options = { ...context, ...collaborators };
  }

  beforeRead(name: string): void {
    this.#requireAdopted(name);
  }

  beforeRecords(name: string): void {
    this.#requireOwnVmid(name);
  }

  async beforeDisks(guest: Guest): Promise<void> {
    await this.#options.sources.requireDisks(guest);
    await this.#options.mirrors?.requireDisks(guest);
  }

  beforeTakeOver(guest: Guest, chosen: ChosenData): Promise<void> {
    return requireChosen(guest, chosen, this.#options.inventory, this.#options.storages);
  }

  /** Whether only a promotion may turn the guest's copies into disks. Undefined if its mirror's role is not known. */
  isStandby(name: string): boolean | undefined {
    const { mirrors } = this.#options;
    return mirrors === undefined ? false : mirrors.isStandby(name);
  }

  beforeLaunch(name: string): void {
    this.#requireAdopted(name);
    this.#requireOwnVmid(name);
  }

  /** Refuses guest starts under a recreated Cluster object until an administrator runs `kubectl quorate adopt`. */
  #requireAdopted(name: string): void {
    if (this.#options.caches.isAdopted()) return;
    throw new StartRefused(
      "NotAdopted",
      `Guest "${name}" is not started: its Cluster object has not taken over what the hosts run; see its condition Adopted, and kubectl quorate adopt`,
    );
  }

  /**
   * If several Guests have the same vmid, only the oldest one starts. Disks are named after the vmid, so the others
   * would use its disks.
   */
  #requireOwnVmid(name: string): void {
    const twins = this.#options.caches.twinsOf(name);
    if (twins === undefined || twins.oldest === name) return;
    throw new StartRefused("VmidNotUnique", vmidNotUnique(name, twins));
  }
}
