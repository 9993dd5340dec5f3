import { basename } from "node:path";
import type { Guest } from "../../crds/index.ts";
import { rfc3339 } from "../../kube/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { classify } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import type { Host } from "../host/index.ts";
import { KeyedMutex } from "../runtime/index.ts";
import { isUserId, type Storages, type Version, type VolumeRef, type VolumeState } from "../storage/index.ts";
import { forgetHandover, type HandoverRecord, rememberHandover } from "./handover-disks.ts";

/** What a guest has left on this node when it migrated live. */
export interface LeftBehind {
  /** The guest's new node, and the run that it began there. */
  readonly target: string;
  readonly run: number;
  readonly volumes: readonly VolumeRef[];
  /** The ids of the migration's snapshots, by volume. */
  readonly versions: Readonly<Record<string, string>>;
  /** Resolves when the migration has ended the guest's process here. */
  readonly left: () => Promise<void>;
}

interface Expected extends LeftBehind {
  readonly guest: string;
  /** The volumes that a job sends. */
  readonly replicated: readonly string[];
}

interface Pending extends Expected {
  readonly branches: HandoverRecord["volumes"][number][];
  readonly dataTime: string;
  areCopies?: true;
  /** The last run that is known to have gone on from `run`, by further live migrations. */
  lastRun: number;
}

interface RunsBackOptions {
  readonly host: Host;
  readonly clock: Clock;
  readonly log: Logger;
  readonly storages: Pick<Storages, "of">;
  readonly guest: (name: string) => Guest | undefined;
  /** The branches of this node that a person wants to keep. */
  readonly pinned: () => Promise<readonly string[]>;
  readonly onRemoved: () => void;
  readonly report: () => Promise<void>;
}

/**
 * The disks that a live migration has left must go back to its snapshot before the first run comes back. Their last
 * state stays as branches until that run has arrived, and a failover gets it back from there. After a restart of the
 * agent, they remain as recovery points.
 */
export class RunsBack {
  readonly #options: RunsBackOptions;
  /** By vmid. */
  readonly #pending = new Map<number, Pending>();
  readonly #turns = new KeyedMutex();

  constructor(options: RunsBackOptions) {
    this.#options = options;
  }

  expect(vmid: number, expected: Expected): void {
    const dataTime = rfc3339(this.#options.clock.wallMs());
    this.#pending.set(vmid, { ...expected, dataTime, branches: [], lastRun: expected.run });
  }

  /** Call it whenever a Guest has changed. Only a live migration begins a run with the number that was reserved. */
  follow(): void {
    for (const pending of this.#pending.values()) {
      const { run, reservedRun } = this.#options.guest(pending.guest)?.status ?? {};
      if (reservedRun === pending.lastRun + 1 && run?.number === reservedRun) pending.lastRun = reservedRun;
    }
  }

  /** The disks are about to be used here. Resolves when nothing changes them any more. */
  forget(vmid: number): Promise<void> {
    return this.#inTurn(vmid, async () => void this.#pending.delete(vmid));
  }

  /**
   * The guest's owner asks what this node has. After a new start, it may have gone on from an older copy, so nothing is
   * done then.
   * @param mayChange whether the owner may change the disks here
   */
  begins(vmid: number, from: string, mayChange: () => boolean): Promise<void> {
    return this.#inTurn(vmid, async (pending) => {
      const run = this.#options.guest(pending.guest)?.status?.run?.number;
      if (pending.areCopies || run !== pending.lastRun || (run === pending.run && from !== pending.target)) return;
      await pending.left();
      if (mayChange()) await this.#branchOff(vmid, pending);
    });
  }

  /**
   * A node has sent something. Removes the branches when all copies have data of the migration's run or its successors,
   * which include theirs. Never throws.
   */
  received(vmid: number): Promise<void> {
    return this.#inTurn(vmid, async ({ areCopies, volumes, replicated, run, lastRun, branches }) => {
      if (!areCopies) return;
      const { host, storages, pinned, onRemoved } = this.#options;
      const sent = volumes.filter(({ volume }) => replicated.length === 0 || replicated.includes(volume));
      const isLater = ({ stamp }: Version) => stamp !== undefined && stamp.run >= run && stamp.run <= lastRun;
      for (const ref of sent) if (!(await this.#inspect(ref))?.versions.some(isLater)) return;
      const wanted = await pinned();
      this.#pending.delete(vmid);
      await forgetHandover(host, vmid);
      for (const { ref, branch: name } of branches.filter(({ branch }) => !wanted.includes(branch))) {
        const kept = storages.of(ref.storage)?.branches;
        if ((await kept?.list())?.some((one) => one.name === name && !one.hasForeignData)) await kept?.destroy(name);
        onRemoved();
      }
    }).catch((error: unknown) =>
      this.#options.log.warn({ vmid }, `the disks from before a live migration are kept: ${classify(error).message}`),
    );
  }

  /**
   * All before the first stream: no guest starts from disks beside copies. After a failure, the next request goes on
   * with the rest.
   */
  async #branchOff(vmid: number, pending: Pending): Promise<void> {
    const { host, storages, clock } = this.#options;
    const disks = [];
    for (const ref of pending.volumes) {
      const state = await this.#inspect(ref);
      const base = state?.versions.find(({ id }) => id === pending.versions[ref.volume]);
      // Jobs and the mirror take snapshots while the memory is copied.
      const isOfMigration = ({ order, job, stamp }: Version) =>
        order <= (base?.order ?? 0) || (job !== undefined && !isUserId(job) && stamp?.run === base?.stamp?.run);
      // Something has happened to the disks since. The run decides on them as on any others.
      if (base?.job === undefined || !state?.versions.every(isOfMigration) || (state.stamp?.run ?? 0) >= pending.run)
        return void this.#pending.delete(vmid);
      if (state.replicaOf === undefined) disks.push({ ref, job: base.job, base });
    }
    for (const { ref, job, base } of disks) {
      const path = await storages.of(ref.storage)?.replication?.branchOff(ref, job, base, clock.wallMs(), true);
      if (path !== undefined) pending.branches.push({ ref, version: base.id, branch: basename(path) });
    }
    const { run, dataTime, branches: volumes } = pending;
    if (volumes.length === pending.volumes.length) await rememberHandover(host, vmid, { run, dataTime, volumes });
    pending.areCopies = true;
    void this.#options.report();
  }

  async #inspect(ref: VolumeRef): Promise<VolumeState | undefined> {
    return (await this.#options.storages.of(ref.storage)?.inspect([ref]))?.[0];
  }

  async #inTurn(vmid: number, work: (pending: Pending) => Promise<void>): Promise<void> {
    await this.#turns.run(`${vmid}`, async () => {
      const pending = this.#pending.get(vmid);
      if (pending !== undefined) await work(pending);
    });
  }
}
