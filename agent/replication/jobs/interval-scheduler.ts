/** Triggers replication by `spec.intervalSeconds` and by guest starts and stops, and throttles its status writes. */
import { type Guest, type ReplicationJob, SHOWN_EVERY_SECONDS, unusedVolumes } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { VolumeRef } from "../../storage/drivers/index.ts";
import { ChangeCheck } from "./change-check.ts";

/** A job may start this much early. Jobs are polled once a second, so jitter could add a second to each interval. */
const EARLY_MS = 500;
/** Stop checking a job's volumes for writes once it is this overdue. It is probably suspended, or on another node. */
const SURVEYED_FOR_MS = 60_000;

interface Last {
  /** When the job's last replication run started, on the monotonic clock. */
  readonly beganAt: number;
  readonly shownAt: number;
  readonly hasFailed: boolean;
  /** When the guest had last started or stopped, as of the job's last replication run. In Unix milliseconds. */
  readonly after: number;
  /** The guest's replicated volumes at the job's last replication run, to detect added ones. */
  readonly volumes: readonly string[];
  /** Set if the job's last complete replication run had nothing to send for `volumes`. */
  readonly idle?: { readonly intervalSeconds: number; readonly volumes: readonly VolumeRef[] } | undefined;
}

/**
 * A batch of replication jobs that have the same `intervalSeconds`, and had nothing to send last time. They become due
 * together, so that one storage query can check all their disks for writes.
 */
interface Round {
  /** When the idle replication jobs of this interval became due together, on the monotonic clock. */
  readonly beganAt: number;
  readonly survey?: ChangeCheck;
}

export class IntervalScheduler {
  readonly #clock: Clock;
  /** The last replication run of each job, by job uid. */
  readonly #last = new Map<string | undefined, Last>();
  /** The latest batch of idle replication jobs, which share one check for disk writes, by `intervalSeconds`. */
  readonly #rounds = new Map<number, Round>();
  /** The uids of the jobs that must run once, regardless of their schedule. */
  readonly #requested = new Set<string | undefined>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Makes the job due once. A failing job keeps its backoff. */
  request({ metadata, status }: ReplicationJob): void {
    if (!status?.failCount) this.#requested.add(metadata.uid);
  }

  /** Whether the interval has passed, or the guest has started, stopped, moved or gained a volume since the job ran. */
  isDue({ metadata, spec, status }: ReplicationJob, guest: Guest | undefined): boolean {
    if (spec.suspend || status?.lastAttemptTime === undefined) return false;
    const last = this.#last.get(metadata.uid);
    if (hasNewVolume(guest, last) || this.#requested.has(metadata.uid)) return true;
    const changedAt = lastChange(guest);
    if (last === undefined ? changedAt >= Date.parse(status.lastAttemptTime) : changedAt !== last.after) return true;
    const sinceMs = this.#clock.elapsedMs() - (last?.beganAt ?? -Infinity);
    // The move of a stopped guest turns its job toward a node on which the job has no copy yet.
    if (spec.intervalSeconds === undefined)
      return status.lastSyncTime === undefined && status.failCount === 0 && sinceMs >= SHOWN_EVERY_SECONDS * 1000;
    if (last?.idle !== undefined) return last.beganAt < this.#round(spec.intervalSeconds).beganAt;
    // Back off after a failed replication run. The controller can request an earlier retry with `status.nextSyncTime`.
    const pauseMs = Math.max(spec.intervalSeconds, last?.hasFailed ? SHOWN_EVERY_SECONDS : 0) * 1000;
    return sinceMs >= pauseMs - EARLY_MS;
  }

  /** When the job became due, in Unix milliseconds. Computed locally for `intervalSeconds`, as the status lags. */
  dueSince({ metadata, spec, status }: ReplicationJob): number {
    const last = this.#last.get(metadata.uid);
    if (last === undefined || spec.intervalSeconds === undefined) return Date.parse(status?.nextSyncTime ?? "") || 0;
    return this.#clock.wallMs() - (this.#clock.elapsedMs() - last.beganAt) + spec.intervalSeconds * 1000;
  }

  /**
   * Records the start of a replication run. In the result, `isRoutine` means that only the interval caused it, and
   * `isQuiet` that a success need not be written to the job's status. `survey` checks the disks of several idle jobs
   * for writes in one query.
   */
  begins(
    { metadata, spec }: ReplicationJob,
    guest: Guest,
    isAwaited: boolean,
  ): { isRoutine: boolean; isQuiet: boolean; survey: ChangeCheck | undefined } {
    const now = this.#clock.elapsedMs();
    const last = this.#last.get(metadata.uid);
    const after = lastChange(guest);
    this.#requested.delete(metadata.uid);
    const isRoutine =
      spec.intervalSeconds !== undefined &&
      !isAwaited &&
      last?.hasFailed === false &&
      last.after === after &&
      !hasNewVolume(guest, last);
    // A job with an interval of a minute reports each run, including one that starts early.
    const isQuiet = isRoutine && now - last.shownAt < SHOWN_EVERY_SECONDS * 1000 - EARLY_MS;
    const shownAt = isQuiet ? last.shownAt : now;
    const round = isRoutine && last.idle !== undefined ? this.#round(spec.intervalSeconds ?? 0) : undefined;
    this.#last.set(metadata.uid, {
      beganAt: now,
      shownAt,
      hasFailed: false,
      after,
      idle: last?.idle,
      volumes: disksOf(guest),
    });
    return { isRoutine, isQuiet, survey: round?.survey };
  }

  /** Notes a successful replication run. @param unchanged the job's volumes, if there was nothing to send */
  succeeded({ metadata: { uid }, spec: { intervalSeconds } }: ReplicationJob, unchanged?: readonly VolumeRef[]): void {
    const last = this.#last.get(uid);
    if (last === undefined) return;
    const idle = intervalSeconds === undefined ? undefined : unchanged && { intervalSeconds, volumes: unchanged };
    this.#last.set(uid, { ...last, idle });
    // Idle jobs with the same interval check for changes together. The first job to become idle sets their schedule.
    if (idle !== undefined && this.#roundAt(idle.intervalSeconds, last.beganAt) === undefined)
      this.#rounds.set(idle.intervalSeconds, { beganAt: last.beganAt });
  }

  failed({ metadata: { uid } }: ReplicationJob): void {
    const last = this.#last.get(uid);
    if (last !== undefined) this.#last.set(uid, { ...last, hasFailed: true, idle: undefined });
  }

  /**
   * Idle jobs with the same interval are checked for changes together. Returns their current batch, or undefined if its
   * interval has elapsed by the time `at`.
   */
  #roundAt(intervalSeconds: number, at: number): Round | undefined {
    const round = this.#rounds.get(intervalSeconds);
    return round !== undefined && at - round.beganAt < intervalSeconds * 1000 - EARLY_MS ? round : undefined;
  }

  /** The current batch of idle replication jobs with this interval. Starts a new one once the interval has elapsed. */
  #round(intervalSeconds: number): Round {
    const now = this.#clock.elapsedMs();
    const current = this.#roundAt(intervalSeconds, now);
    if (current !== undefined) return current;
    const since = now - intervalSeconds * 1000 - SURVEYED_FOR_MS;
    const volumes = [...this.#last.values()].flatMap(({ idle, beganAt }) =>
      idle?.intervalSeconds === intervalSeconds && beganAt > since ? idle.volumes : [],
    );
    const round = { beganAt: now, survey: new ChangeCheck(this.#clock, volumes) };
    this.#rounds.set(intervalSeconds, round);
    return round;
  }

  /** Drops the state of jobs that are not in the list. */
  keep(jobs: readonly ReplicationJob[]): void {
    if (Math.max(this.#last.size, this.#requested.size) <= jobs.length) return;
    const uids = new Set(jobs.map(({ metadata }) => metadata.uid));
    for (const kept of [this.#last, this.#requested])
      for (const uid of kept.keys()) if (!uids.has(uid)) kept.delete(uid);
  }
}

function hasNewVolume(guest: Guest | undefined, last: Last | undefined): boolean {
  if (guest === undefined) return false;
  if (last === undefined) return unusedVolumes(guest).size > 0;
  return disksOf(guest).some((volume) => !last.volumes.includes(volume));
}

/** The names of the replicated volumes that have a disk on the guest's node. */
function disksOf({ spec, status }: Guest): string[] {
  const isHere = (name: string) => status?.volumes?.some((it) => it.name === name && it.lastNodeName === undefined);
  return (spec.volumes ?? []).flatMap(({ name, replicate }) => (replicate && isHere(name) ? name : []));
}

/** When the guest last started or stopped, in Unix milliseconds. A start in progress does not count. */
function lastChange(guest: Guest | undefined): number {
  const { state, startTime, conditions } = guest?.status ?? {};
  const ready = conditions?.find(({ type }) => type === "Ready");
  return Date.parse((state === "Stopped" ? ready?.lastTransitionTime : startTime) ?? "") || 0;
}
