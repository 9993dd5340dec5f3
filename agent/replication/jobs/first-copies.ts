/**
 * Sends the initial full copy of a new volume in the background, before it is hot-plugged into the guest. That may take
 * hours, so the job's regular replication runs continue without the volume.
 */
import { type Guest, pendingVolumes, type ReplicationJob } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { TaskRunner } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import type { TransferSlots } from "../../runtime/index.ts";
import type { GuestVolume } from "../../storage/drivers/index.ts";
import { copyOnTarget, targetOf } from "./job-status.ts";
import type { ReplicationResult } from "./request.ts";

interface Options extends Pick<NodeContext, "clock" | "log" | "locks"> {
  readonly slots: TransferSlots;
}

/** A job whose source is this node, with all volumes that it replicates. */
export interface Sender {
  readonly job: ReplicationJob;
  readonly guest: Guest;
  readonly volumes: readonly GuestVolume[];
}

type Send = (sender: Sender, signal: AbortSignal) => Promise<ReplicationResult>;

/** Failures of a new volume's first copy that only a replication run of all the guest's volumes can resolve. */
const FOR_THE_JOB = ["NoCommonBase", "NameTaken"];

export class FirstCopies {
  readonly #options: Options;
  readonly #send: Send;
  readonly #tasks: TaskRunner;
  /** The result of the last attempt to send each new volume, by job uid, target node and volume name. */
  readonly #results = new Map<string, ReplicationResult>();
  /** The uids of the jobs that must run now, because the first transfer of a new volume has succeeded or failed. */
  readonly #due = new Set<string | undefined>();

  constructor(options: Options, send: Send) {
    this.#options = options;
    this.#send = send;
    this.#tasks = new TaskRunner({ name: "first-copies", clock: options.clock });
  }

  /** Starts sending the new volumes that these jobs' targets lack, and cancels transfers that are no longer needed. */
  tick(senders: readonly Sender[], signal: AbortSignal): void {
    const wanted = new Set<string>();
    for (const sender of senders)
      for (const volume of lacking(sender)) {
        const key = keyOf(sender.job, volume);
        wanted.add(key);
        if (this.#tasks.isDue(key, "")) this.#start(key, { ...sender, volumes: [volume] }, signal);
      }
    for (const key of this.#tasks.keys()) if (!wanted.has(key)) void this.#tasks.cancel(key);
    for (const key of this.#results.keys()) if (!wanted.has(key)) this.#results.delete(key);
  }

  isDue(job: ReplicationJob): boolean {
    return this.#due.has(job.metadata.uid);
  }

  /**
   * Selects the volumes for a regular replication run, omitting new volumes that are being sent in the background.
   * `notes` has the errors of those background transfers.
   */
  begins(sender: Sender, isFinalSync: boolean): { volumes: GuestVolume[]; notes: string[] } {
    const { job } = sender;
    this.#due.delete(job.metadata.uid);
    const notes: string[] = [];
    const leftOut = lacking(sender).filter((volume) => {
      const result = this.#results.get(keyOf(job, volume));
      if (result?.outcome !== "Failed") return result === undefined;
      notes.push(`${volume.volume}: its first copy failed: ${result.reason}: ${result.message}`);
      return isFinalSync || !FOR_THE_JOB.includes(result.reason);
    });
    return { volumes: sender.volumes.filter((volume) => !leftOut.includes(volume)), notes };
  }

  /** Cancels the background transfers of these new volumes, so that the caller can send them to the job's target. */
  async cancelFor(job: ReplicationJob, volumes: readonly GuestVolume[]): Promise<void> {
    for (const key of volumes.map((volume) => keyOf(job, volume)))
      if (this.#tasks.isRunning(key)) await this.#tasks.cancel(key);
  }

  idle(): Promise<void> {
    return this.#tasks.idle();
  }

  #start(key: string, sender: Sender, signal: AbortSignal): void {
    const { locks, slots, log } = this.#options;
    const { metadata, spec } = sender.job;
    const request = { operation: "Replication", name: metadata.name } as const;
    // Wait for any other transfer of this guest to the target, which may include the new volume. Only this check names
    // the target: holding a lock on it would block the job's regular replication runs.
    const isBusy = locks.whyBusy(spec.guestName, { ...request, target: targetOf(sender.job) }) !== undefined;
    const lock = isBusy || !slots.isFree("Full") ? undefined : locks.tryAcquire(spec.guestName, request, signal);
    if (lock === undefined) return;
    const slot = slots.tryTake("Full");
    const work = async (stop: AbortSignal) => {
      const result = await this.#send(sender, AbortSignal.any([lock.signal, stop])).finally(lock.release);
      if (stop.aborted) return;
      const isOver = result.outcome === "Succeeded" || FOR_THE_JOB.includes(result.reason);
      // Trigger a replication run, which reports the new volume's transfer in the job's status. Skip repeated failures.
      if (isOver || !this.#results.has(key)) this.#due.add(metadata.uid);
      this.#results.set(key, result);
      if (result.outcome === "Succeeded") return;
      log.warn({ job: metadata.name, run: result.log, reason: result.reason }, result.message);
      if (!isOver) throw new QuorateError(result, result.message);
    };
    void this.#tasks.start(key, "", work).done.then(() => slot?.release());
  }
}

/** The volumes awaiting hot-plug that the target lacks. Empty if the target has no copy of the guest at all. */
function lacking({ job, guest, volumes }: Sender): GuestVolume[] {
  const [copy, pending] = [copyOnTarget(job), pendingVolumes(guest)];
  if (copy === undefined || volumes.every(({ volume }) => pending.has(volume))) return [];
  return volumes.filter(({ volume }) => pending.has(volume) && !copy.volumeNames?.includes(volume));
}

function keyOf(job: ReplicationJob, { volume }: GuestVolume): string {
  return `${job.metadata.uid} ${targetOf(job)} ${volume}`;
}
