/** Caches the contents and health of one local storage, and rereads only what has changed. */
import type { DiskReport, StorageReport, StorageState } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import type { FoundVolume, StorageDriver, VolumeState } from "../../storage/drivers/index.ts";

/** Grace period before a storage is reported as failed. A pool may be imported late after a boot, or briefly full. */
const FAILS_AFTER_MS = 60_000;
const HEALTH_EVERY_MS = 20_000;
const WHILE_UNWELL_MS = 3_000;
/** How often the storage is checked for changes made outside the agent. */
const LIST_EVERY_MS = 120_000;
/** A storage that takes this long to read is reported as Suspended: commands on a suspended pool may never return. */
const HANGS_AFTER_MS = 20_000;

export class StorageObserver {
  /** The storage's volumes, by vmid. */
  volumes = new Map<number, VolumeState[]>();
  recoveryPoints: DiskReport[] = [];
  recoveryPointNames: readonly string[] = [];
  /** Free space at the last health check. */
  freeBytes: number | undefined;
  /** The cause and remedy of a failure at the last health check, if the driver knows them. */
  problem: string | undefined;
  readonly #name: string;
  readonly #clock: Clock;
  /** The vmids whose volumes must be reread from the storage. */
  #stale: Set<number> | "All" = "All";
  #areRecoveryPointsStale = true;
  #isListed = true;
  #found: StorageState | undefined;
  #unwellSince: number | undefined;
  /**
   * The storage's last health result and when it first appeared, for the DiskInventory's `failureTime`. Unset if the
   * check threw or hung, which does not prove that guests can no longer write.
   */
  #answer: { readonly state: StorageState; readonly time: string } | undefined;
  #checkedAt = -Infinity;
  #listedAt = -Infinity;
  /** `StorageDriver.revision` before the last full listing. Unset after a partial failure, to force a new listing. */
  #revision: string | undefined;
  readonly #closed = new AbortController();
  #reading: Promise<void> | undefined;

  constructor(name: string, clock: Clock) {
    this.#name = name;
    this.#clock = clock;
  }

  /** Whether the last read found the storage available and could list its volumes, so that `volumes` is reliable. */
  get isWell(): boolean {
    return this.#found === "Available" && this.#isListed;
  }

  /** Like `isWell`, but also true for a full storage. */
  get isReadable(): boolean {
    return (this.#found === "Available" || this.#found === "Full") && this.#isListed;
  }

  get hasNoRecoveryPoints(): boolean {
    return (
      this.isWell && this.#revision !== undefined && !this.#areRecoveryPointsStale && this.recoveryPoints.length === 0
    );
  }

  /** The storage's health for the DiskInventory. It stays Available until a failure has lasted `FAILS_AFTER_MS`. */
  get state(): StorageState {
    const hasFailed = this.#clock.elapsedMs() - (this.#unwellSince ?? Infinity) >= FAILS_AFTER_MS;
    return hasFailed ? (this.#found ?? "Suspended") : "Available";
  }

  get report(): StorageReport {
    const { state } = this;
    const failureTime = state !== "Available" && this.#answer?.state === state ? this.#answer.time : undefined;
    return { name: this.#name, state, ...(failureTime !== undefined && { failureTime }) };
  }

  get isCheckDue(): boolean {
    return this.#clock.elapsedMs() - this.#checkedAt >= (this.isWell ? HEALTH_EVERY_MS : WHILE_UNWELL_MS);
  }

  /** Marks a guest's volumes for rereading or, without `vmid`, the whole storage. */
  changed(vmid?: number): void {
    if (vmid === undefined) this.#stale = "All";
    else if (this.#stale !== "All") this.#stale.add(vmid);
  }

  recoveryPointsChanged(): void {
    this.#areRecoveryPointsStale = true;
  }

  close(): void {
    this.#closed.abort();
  }

  /** Rereads everything that was marked as changed. Never throws, and times out if the storage hangs. */
  async read(driver: StorageDriver, checksHealth: boolean): Promise<void> {
    const over = new AbortController();
    const began = this.#clock.elapsedMs();
    const turn = async () => {
      while (this.#reading !== undefined)
        await Promise.race([this.#reading, hung]).then(() => over.signal.throwIfAborted());
      this.#reading = this.#read(driver, checksHealth || this.isCheckDue).finally(() => {
        this.#reading = undefined;
      });
      await this.#reading;
    };
    const hung = this.#clock.sleep(HANGS_AFTER_MS, over.signal).then(
      () => {
        this.#answer = undefined;
        this.#isFound("Suspended", began);
        over.abort();
      },
      () => undefined,
    );
    await Promise.race([turn().catch(() => undefined), hung]);
    over.abort();
  }

  async #read(driver: StorageDriver, checksHealth: boolean): Promise<void> {
    const began = this.#clock.elapsedMs();
    const isListDue = began - this.#listedAt >= LIST_EVERY_MS;
    let stale = !this.isWell ? "All" : this.#stale;
    this.#stale = new Set();
    const noteFree = (bytes: number) => {
      this.freeBytes = bytes;
    };
    const noteProblem = (message: string) => {
      problem = message;
    };
    let problem: string | undefined;
    try {
      const state = checksHealth
        ? ((await driver.health?.(noteFree, noteProblem)) ?? "Available")
        : (this.#found ?? "Available");
      if (checksHealth) [this.#checkedAt, this.problem] = [began, problem];
      if (checksHealth && this.#answer?.state !== state) this.#answer = { state, time: rfc3339(this.#clock.wallMs()) };
      if (state === "Missing" || state === "Suspended") return this.#isFound(state, began);
      if (isListDue || stale === "All") {
        const revision = await driver.revision?.(this.#closed.signal).catch(() => undefined);
        if (revision === undefined || revision !== this.#revision) stale = "All";
        this.#revision = revision;
        this.#listedAt = began;
      }
      try {
        if (stale === "All" || stale.size > 0) await this.#list(driver, stale);
        this.#isListed = true;
      } catch (error) {
        // Tolerate a failed volume listing: the pool may just be busy, and reporting it as failed would stop guests.
        if (driver.health === undefined || classify(error).reason === "StorageMissing") throw error;
        this.#isListed = false;
      }
      this.#isFound(state, began);
    } catch (error) {
      this.#answer = undefined;
      this.#checkedAt = began;
      this.#isFound(classify(error).reason === "StorageMissing" ? "Missing" : "Suspended", began);
    }
  }

  async #list(driver: StorageDriver, stale: Set<number> | "All"): Promise<void> {
    const isStale = (vmid: number) => stale === "All" || stale.has(vmid);
    const found = (await driver.list()).filter(({ id }) => isStale(id.vmid));
    const listAgain = (): undefined => {
      this.#revision = undefined;
    };
    const states = found.length === 0 ? [] : await inspectAll(driver, found, listAgain);
    const listsRecoveryPoints = stale === "All" || this.#areRecoveryPointsStale;
    this.#areRecoveryPointsStale = false;
    // Ignore errors here: no guest starts from a recovery point, so a damaged one must not mark the storage as failed.
    const recoveryPoints = listsRecoveryPoints ? await driver.recoveryPoints?.list().catch(listAgain) : undefined;
    const owned = states.map((state, i) => ({ ...found[i], ...state })).filter(({ exists }) => exists);
    const kept = [...this.volumes].filter(([vmid]) => !isStale(vmid));
    this.volumes = new Map([...kept, ...Map.groupBy(owned, ({ id }) => id.vmid)]);
    if (recoveryPoints === undefined) return;
    this.recoveryPointNames = recoveryPoints.map(({ name }) => name);
    this.recoveryPoints = recoveryPoints.map(({ volume: { vmid, volume }, guest: uid }) => {
      return { vmid, volume, storageName: this.#name, role: "Branch", ...(uid !== undefined && { uid }) };
    });
  }

  #isFound(state: StorageState, since: number): void {
    this.#found = state;
    this.#unwellSince = state === "Available" ? undefined : (this.#unwellSince ?? since);
  }
}

/**
 * Inspects volumes, isolating damaged ones: failing the whole pool would stop all its guests. A damaged volume is
 * reported without a run number, so that it is never chosen for a start.
 */
async function inspectAll(
  driver: StorageDriver,
  found: readonly FoundVolume[],
  onDamage: () => void,
): Promise<VolumeState[]> {
  try {
    return await driver.inspect(found.map(({ id }) => id));
  } catch (error) {
    if (!["StorageFailed", "UnreadableGuid"].includes(classify(error).reason)) throw error;
    onDamage();
    if (found.length === 1) return found.map(({ id }) => ({ id, exists: true, versions: [] }));
    const states: VolumeState[] = [];
    for (const volume of found) states.push(...(await inspectAll(driver, [volume], onDamage)));
    return states;
  }
}
