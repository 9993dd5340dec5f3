/** When a job runs apart from its schedule, and how often a job with an interval is heard of. */
import { type Guest, type ReplicationJob, SHOWN_EVERY_SECONDS, unusedVolumes } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import type { VolumeRef } from "../storage/index.ts";
import { Survey } from "./survey.ts";

/** Jobs are looked at once a second. Half of that keeps a late look from adding a whole one to each interval. */
const EARLY_MS = 500;
/** A job that is overdue by this has been suspended, or its guest has left. Surveys leave out its volumes. */
const SURVEYED_FOR_MS = 60_000;

interface Last {
  /** On the clock's elapsedMs. */
  readonly beganAt: number;
  readonly shownAt: number;
  readonly hasFailed: boolean;
  /** The start or stop of the guest that came before it. */
  readonly after: number;
  /** See `disksOf`. */
  readonly volumes: readonly string[];
  /** Its last complete run found that nothing was written to these volumes. */
  readonly idle?: { readonly intervalSeconds: number; readonly volumes: readonly VolumeRef[] } | undefined;
}

/** The idle jobs of one interval become due together, so that they can share one observation of each storage. */
interface Round {
  /** On the clock's elapsedMs. */
  readonly beganAt: number;
  readonly survey?: Survey;
}

export class Pace {
  readonly #clock: Clock;
  /** By the job's uid. */
  readonly #last = new Map<string | undefined, Last>();
  /** By `intervalSeconds`. */
  readonly #rounds = new Map<number, Round>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Its interval is over, or its guest has started, stopped, moved or got a volume since its last run. */
  isDue({ metadata, spec, status }: ReplicationJob, guest: Guest | undefined): boolean {
    if (spec.suspend || status?.lastAttemptTime === undefined) return false;
    const last = this.#last.get(metadata.uid);
    if (hasNewVolume(guest, last)) return true;
    const changedAt = lastChange(guest);
    if (last === undefined ? changedAt >= Date.parse(status.lastAttemptTime) : changedAt !== last.after) return true;
    if (spec.intervalSeconds === undefined) return false;
    if (last?.idle !== undefined) return last.beganAt < this.#round(spec.intervalSeconds).beganAt;
    // The controller plans earlier retries, but only for a failure that reached the API server.
    const pauseMs = Math.max(spec.intervalSeconds, last?.hasFailed ? SHOWN_EVERY_SECONDS : 0) * 1000;
    return this.#clock.elapsedMs() - (last?.beganAt ?? -Infinity) >= pauseMs - EARLY_MS;
  }

  /**
   * Since when a job is due, in milliseconds since the epoch. The status of one with an interval is too old to tell.
   */
  dueSince({ metadata, spec, status }: ReplicationJob): number {
    const last = this.#last.get(metadata.uid);
    if (last === undefined || spec.intervalSeconds === undefined) return Date.parse(status?.nextSyncTime ?? "") || 0;
    return this.#clock.wallMs() - (this.#clock.elapsedMs() - last.beganAt) + spec.intervalSeconds * 1000;
  }

  /** A run begins. @returns whether nobody needs to hear of its success, and the survey that it may use */
  begins(
    { metadata, spec }: ReplicationJob,
    guest: Guest,
    isAwaited: boolean,
  ): { isQuiet: boolean; survey: Survey | undefined } {
    const now = this.#clock.elapsedMs();
    const last = this.#last.get(metadata.uid);
    const after = lastChange(guest);
    const isRoutine =
      spec.intervalSeconds !== undefined &&
      !isAwaited &&
      last?.hasFailed === false &&
      last.after === after &&
      !hasNewVolume(guest, last);
    const isQuiet = isRoutine && now - last.shownAt < SHOWN_EVERY_SECONDS * 1000;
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
    return { isQuiet, survey: round?.survey };
  }

  /** @param unchanged its volumes, if it had nothing to send */
  succeeded({ metadata: { uid }, spec: { intervalSeconds } }: ReplicationJob, unchanged?: readonly VolumeRef[]): void {
    const last = this.#last.get(uid);
    if (last === undefined) return;
    const idle = intervalSeconds === undefined ? undefined : unchanged && { intervalSeconds, volumes: unchanged };
    this.#last.set(uid, { ...last, idle });
    // The first idle job keeps its own time, and later ones join it.
    if (idle !== undefined && this.#roundAt(idle.intervalSeconds, last.beganAt) === undefined)
      this.#rounds.set(idle.intervalSeconds, { beganAt: last.beganAt });
  }

  failed({ metadata: { uid } }: ReplicationJob): void {
    const last = this.#last.get(uid);
    if (last !== undefined) this.#last.set(uid, { ...last, hasFailed: true, idle: undefined });
  }

  /** The round of this interval that had not ended at that time. */
  #roundAt(intervalSeconds: number, at: number): Round | undefined {
    const round = this.#rounds.get(intervalSeconds);
    return round !== undefined && at - round.beganAt < intervalSeconds * 1000 - EARLY_MS ? round : undefined;
  }

  /** Begins the next round if the last one has ended. */
  #round(intervalSeconds: number): Round {
    const now = this.#clock.elapsedMs();
    const current = this.#roundAt(intervalSeconds, now);
    if (current !== undefined) return current;
    const since = now - intervalSeconds * 1000 - SURVEYED_FOR_MS;
    const volumes = [...this.#last.values()].flatMap(({ idle, beganAt }) =>
      idle?.intervalSeconds === intervalSeconds && beganAt > since ? idle.volumes : [],
    );
    const round = { beganAt: now, survey: new Survey(this.#clock, volumes) };
    this.#rounds.set(intervalSeconds, round);
    return round;
  }

  /** Forgets all other jobs. */
  keep(jobs: readonly ReplicationJob[]): void {
    if (this.#last.size <= jobs.length) return;
    const uids = new Set(jobs.map(({ metadata }) => metadata.uid));
    for (const uid of this.#last.keys()) if (!uids.has(uid)) this.#last.delete(uid);
  }
}

function hasNewVolume(guest: Guest | undefined, last: Last | undefined): boolean {
  if (guest === undefined) return false;
  if (last === undefined) return unusedVolumes(guest).size > 0;
  return disksOf(guest).some((volume) => !last.volumes.includes(volume));
}

/** The volumes of the spec that have a disk where the guest runs. */
function disksOf({ spec, status }: Guest): string[] {
  const isHere = (name: string) => status?.volumes?.some((it) => it.name === name && it.lastNodeName === undefined);
  return (spec.volumes ?? []).flatMap(({ name, replicate }) => (replicate && isHere(name) ? name : []));
}

/**
 * When the guest last started or stopped, in milliseconds since the epoch. A start that is under way does not count
 * yet.
 */
function lastChange(guest: Guest | undefined): number {
  const { state, startTime, conditions } = guest?.status ?? {};
  const ready = conditions?.find(({ type }) => type === "Ready");
  return Date.parse((state === "Stopped" ? ready?.lastTransitionTime : startTime) ?? "") || 0;
}
