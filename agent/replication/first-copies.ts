/**
 * Sends each pending volume to a copy that lacks it in a run of its own. That may take hours, and the job's runs
 * continue without the volume meanwhile. Nothing writes to it, so the first run that includes it is short.
 */
import { type Guest, pendingVolumes, type ReplicationJob } from "../../crds/index.ts";
import { TaskRunner } from "../../kube/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import type { GuestLocks, TransferSlots } from "../runtime/index.ts";
import type { GuestVolume } from "../storage/index.ts";
import { copyOnTarget, targetOf } from "./job-status.ts";
import type { ReplicationResult } from "./request.ts";

interface Options {
  readonly clock: Clock;
  readonly log: Logger;
  readonly locks: GuestLocks;
  readonly slots: TransferSlots;
}

/** A job of this node, with all volumes that it replicates. */
export interface Sender {
  readonly job: ReplicationJob;
  readonly guest: Guest;
  readonly volumes: readonly GuestVolume[];
}

type Send = (sender: Sender, signal: AbortSignal) => Promise<ReplicationResult>;

/** Only a run with all volumes can tell whether what is in the way is obsolete. */
const FOR_THE_JOB = ["NoCommonBase", "NameTaken"];

export class FirstCopies {
  readonly #options: Options;
  readonly #send: Send;
  readonly #tasks: TaskRunner;
  /** By `keyOf`, the result of the last attempt. */
  readonly #results = new Map<string, ReplicationResult>();
  /** The uids of the jobs that have not run since one of their first copies ended. */
  readonly #due = new Set<string | undefined>();

  constructor(options: Options, send: Send) {
    this.#options = options;
    this.#send = send;
    this.#tasks = new TaskRunner({ name: "first-copies", clock: options.clock });
  }

  /** Starts the copies that these jobs need, and cancels all others. */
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

  /** A run of the job begins. @returns its volumes, and log lines on the failed copies of those that it leaves out */
  begins(sender: Sender, isLast: boolean): { volumes: GuestVolume[]; notes: string[] } {
    const { job } = sender;
    this.#due.delete(job.metadata.uid);
    const notes: string[] = [];
    const leftOut = lacking(sender).filter((volume) => {
      const result = this.#results.get(keyOf(job, volume));
      if (result?.outcome !== "Failed") return result === undefined;
      notes.push(`${volume.volume}: its first copy failed: ${result.reason}: ${result.message}`);
      return isLast || !FOR_THE_JOB.includes(result.reason);
    });
    return { volumes: sender.volumes.filter((volume) => !leftOut.includes(volume)), notes };
  }

  /** Call it before another run sends these volumes to the job's target. */
  async makeWay(job: ReplicationJob, volumes: readonly GuestVolume[]): Promise<void> {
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
    // Another transfer to the target may include the volume. The lock names no target, which would exclude the job's
    // runs.
    const isBusy = locks.whyBusy(spec.guestName, { ...request, target: targetOf(sender.job) }) !== undefined;
    const lock = isBusy || !slots.isFree("Full") ? undefined : locks.tryAcquire(spec.guestName, request, signal);
    if (lock === undefined) return;
    const slot = slots.tryTake("Full");
    const work = async (stop: AbortSignal) => {
      const result = await this.#send(sender, AbortSignal.any([lock.signal, stop])).finally(lock.release);
      if (stop.aborted) return;
      const isOver = result.outcome === "Succeeded" || FOR_THE_JOB.includes(result.reason);
      // The job's log shows the first failure.
      if (isOver || !this.#results.has(key)) this.#due.add(metadata.uid);
      this.#results.set(key, result);
      if (result.outcome === "Succeeded") return;
      log.warn({ job: metadata.name, run: result.log, reason: result.reason }, result.message);
      if (!isOver) throw new QuorateError(result, result.message);
    };
    void this.#tasks.start(key, "", work).done.then(() => slot?.release());
  }
}

/** The pending volumes that the target's copy lacks, if it has others. */
function lacking({ job, guest, volumes }: Sender): GuestVolume[] {
  const [copy, pending] = [copyOnTarget(job), pendingVolumes(guest)];
  if (copy === undefined || volumes.every(({ volume }) => pending.has(volume))) return [];
  return volumes.filter(({ volume }) => pending.has(volume) && !copy.volumeNames?.includes(volume));
}

function keyOf(job: ReplicationJob, { volume }: GuestVolume): string {
  return `${job.metadata.uid} ${targetOf(job)} ${volume}`;
}
