import { basename } from "node:path";
import type { Guest } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import { KeyedMutex } from "../../runtime/index.ts";
import {
  isUserId,
  type Snapshot,
  type Storages,
  type VolumeRef,
  type VolumeState,
} from "../../storage/drivers/index.ts";
import { forgetHandover, type HandoverRecord, rememberHandover } from "./handover-disks.ts";

/** The disks that a guest left on this node when it migrated live. */
export interface MigratedDisks {
  /** The node to which the guest has migrated. */
  readonly target: string;
  readonly run: number;
  readonly volumes: readonly VolumeRef[];
  /** The ids of the migration's snapshots, by volume. */
  readonly versions: Readonly<Record<string, string>>;
  /** Resolves when the guest's process on this node has exited after the live migration. */
  readonly left: () => Promise<void>;
}

interface Expected extends MigratedDisks {
  readonly guest: string;
  /** The names of the guest's volumes that its ReplicationJobs replicate. */
  readonly replicated: readonly string[];
}

interface Pending extends Expected {
  readonly recoveryPoints: HandoverRecord["volumes"][number][];
  readonly dataTime: string;
  areCopies?: true;
  /** The highest run number that the guest has reached by live migrations alone. A higher one implies a restart. */
  lastRun: number;
}

interface RunsBackOptions extends Pick<NodeContext, "host" | "clock" | "log"> {
  readonly storages: Pick<Storages, "of">;
  readonly guest: (name: string) => Guest | undefined;
  /** Lists the on-disk names of the recovery points with `expiry: Never`. */
  readonly pinned: () => Promise<readonly string[]>;
  readonly onRemoved: () => void;
  readonly report: () => Promise<void>;
}

/**
 * Turns the disks that a live migration leaves on this node into copies, by rolling them back to the migration's
 * snapshot. The rolled-back writes are kept as recovery points until the guest's new node has replicated here, in case
 * that node fails first. After an agent restart, they remain as ordinary recovery points.
 */
export class ReverseReplication {
  readonly #options: RunsBackOptions;
  /** The guests that have migrated live from this node and were not yet replicated back, by vmid. */
  readonly #pending = new Map<number, Pending>();
  readonly #mutex = new KeyedMutex();

  constructor(options: RunsBackOptions) {
    this.#options = options;
  }

  expect(vmid: number, expected: Expected): void {
    const dataTime = rfc3339(this.#options.clock.wallMs());
    this.#pending.set(vmid, { ...expected, dataTime, recoveryPoints: [], lastRun: expected.run });
  }

  /**
   * Updates `lastRun` for guests that have migrated live again since they left this node. Only a live migration makes
   * the run number equal `status.reservedRun`. Drops deleted guests. Call this whenever a Guest changes.
   */
  follow(): void {
    for (const [vmid, pending] of this.#pending) {
      const guest = this.#options.guest(pending.guest);
      if (guest === undefined) this.#pending.delete(vmid);
      const { run, reservedRun } = guest?.status ?? {};
      if (reservedRun === pending.lastRun + 1 && run?.number === reservedRun) pending.lastRun = reservedRun;
    }
  }

  /** Cancels the rollback of the disks that a live migration left here. Await it before the guest uses them again. */
  forget(vmid: number): Promise<void> {
    return this.#serialized(vmid, async () => void this.#pending.delete(vmid));
  }

  /**
   * Prepares for incoming replication by turning the disks that a live migration left here into copies. Does nothing if
   * the guest has since restarted: it may have started from an older copy, and lack data that these disks have.
   * @param mayChange whether node `from` may change the disks here
   */
  begins(vmid: number, from: string, mayChange: () => boolean): Promise<void> {
    return this.#serialized(vmid, async (pending) => {
      const run = this.#options.guest(pending.guest)?.status?.run?.number;
      if (pending.areCopies || run !== pending.lastRun || (run === pending.run && from !== pending.target)) return;
      await pending.left();
      if (mayChange()) await this.#rollBackWithRecoveryPoint(vmid, pending);
    });
  }

  /**
   * The source of a live migration keeps the guest's last writes as recovery points. This removes them once the new
   * host has replicated all disks back, which includes those writes. Call it after each received stream. Never throws.
   */
  received(vmid: number): Promise<void> {
    return this.#serialized(vmid, async ({ areCopies, volumes, replicated, run, lastRun, recoveryPoints }) => {
      if (!areCopies) return;
      const { host, storages, pinned, onRemoved } = this.#options;
      const sent = volumes.filter(({ volume }) => replicated.length === 0 || replicated.includes(volume));
      const isLater = ({ stamp }: Snapshot) => stamp !== undefined && stamp.run >= run && stamp.run <= lastRun;
      for (const ref of sent) if (!(await this.#inspect(ref))?.versions.some(isLater)) return;
      const wanted = await pinned();
      this.#pending.delete(vmid);
      await forgetHandover(host, vmid);
      for (const { ref, branch: name } of recoveryPoints.filter(({ branch }) => !wanted.includes(branch))) {
        const kept = storages.of(ref.storage)?.recoveryPoints;
        if ((await kept?.list())?.some((one) => one.name === name && !one.hasForeignData)) await kept?.destroy(name);
        onRemoved();
      }
    }).catch((error: unknown) =>
      this.#options.log.warn({ vmid }, `the disks from before a live migration are kept: ${classify(error).message}`),
    );
  }

  /**
   * Turns the disks that a live migration left here into copies. All are converted together, because a guest cannot
   * start from a mix of disks and copies. After a failure, the next call continues with the remaining disks.
   */
  async #rollBackWithRecoveryPoint(vmid: number, pending: Pending): Promise<void> {
    const { host, storages, clock } = this.#options;
    const disks = [];
    for (const ref of pending.volumes) {
      const state = await this.#inspect(ref);
      const base = state?.versions.find(({ id }) => id === pending.versions[ref.volume]);
      // Whether a snapshot predates the end of the live migration, during which jobs and mirrors still take snapshots.
      const isOfMigration = ({ order, job, stamp }: Snapshot) =>
        order <= (base?.order ?? 0) || (job !== undefined && !isUserId(job) && stamp?.run === base?.stamp?.run);
      // If a disk has changed since the guest migrated away, convert no disk to a copy. Leave that to replication runs.
      if (base?.job === undefined || !state?.versions.every(isOfMigration) || (state.stamp?.run ?? 0) >= pending.run)
        return void this.#pending.delete(vmid);
      if (state.replicaOf === undefined) disks.push({ ref, job: base.job, base });
    }
    for (const { ref, job, base } of disks) {
      const path = await storages
        .of(ref.storage)
        ?.replication?.rollBackWithRecoveryPoint(ref, job, base, clock.wallMs(), true);
      if (path !== undefined) pending.recoveryPoints.push({ ref, version: base.id, branch: basename(path) });
    }
    const { run, dataTime, recoveryPoints: volumes } = pending;
    if (volumes.length === pending.volumes.length) await rememberHandover(host, vmid, { run, dataTime, volumes });
    pending.areCopies = true;
    void this.#options.report();
  }

  async #inspect(ref: VolumeRef): Promise<VolumeState | undefined> {
    return (await this.#options.storages.of(ref.storage)?.inspect([ref]))?.[0];
  }

  async #serialized(vmid: number, work: (pending: Pending) => Promise<void>): Promise<void> {
    await this.#mutex.run(`${vmid}`, async () => {
      const pending = this.#pending.get(vmid);
      if (pending !== undefined) await work(pending);
    });
  }
}
