/**
 * The lineage of data: which run of the guest wrote them, and how far into that run they reach. Drivers store stamps,
 * and never interpret them.
 */
import { rfc3339 } from "../../kube/index.ts";

export interface Stamp {
  /** `Guest.status.run.number`. */
  readonly run: number;
  /** Orders the snapshots of one run, from 1. A disk that the guest runs or ran with has 0. */
  readonly sequence: number;
  /** The data have all that the run wrote. */
  readonly final?: true;
  /** They have all that the guest wrote until this time. With sequence 0, it is the start of the run. */
  readonly dataTime: string;
  /** Of a disk that arrived by a live migration: it has all that this earlier run wrote. */
  readonly continues?: number;
  /** Of a mirror's snapshot: `GuestMirror.status.epoch` at the site that made it. */
  readonly epoch?: number;
  /** Of a mirror's snapshot: how many volumes have it when its run is complete. */
  readonly volumes?: number;
}

/** Placement puts the run and the sequence into one safe integer. */
const MAX_RUN = 2 ** 21 - 1;
const MAX_SEQUENCE = 2 ** 32 - 2;

/** The stamp of a disk that the guest is about to write to. */
export function stampOfRun(run: number, wallMs: number, continues?: number): Stamp {
  return { run, sequence: 0, dataTime: rfc3339(wallMs), ...(continues !== undefined && { continues }) };
}

/**
 * For disks that a live migration has completed, without a handover. Sequences count seconds, so they rank above the
 * snapshots that jobs took while the memory was copied.
 */
export function stampOfSalvaged({ run, sequence }: Stamp, dataTime: string, secondsSince = 0): Stamp {
  return { run, sequence: Math.min(sequence + secondsSince + 1, MAX_SEQUENCE), dataTime };
}

interface Stamped {
  readonly stamp?: Stamp | undefined;
}

/**
 * The stamp for snapshots that are taken next of a guest's own disks. Undefined if they do not record one run.
 * @param atRest the guest had no process and no start under way at some time after `disks` were read
 */
export function nextStamp(
  disks: readonly (Stamped & { readonly versions: readonly Stamped[] })[],
  { atRest, wallMs }: { readonly atRest: boolean; readonly wallMs: number },
): Stamp | undefined {
  const own = disks[0]?.stamp;
  if (own === undefined || disks.some(({ stamp }) => stamp?.run !== own.run || stamp.sequence !== own.sequence))
    return undefined;
  // The disks were taken over from a copy, and have nothing that it lacked.
  if (own.sequence > 0) return own;
  const { run } = own;
  const taken = disks.flatMap(({ versions }) => versions.map(({ stamp }) => (stamp?.run === run ? stamp.sequence : 0)));
  // The seconds keep the order when the newest snapshots were removed here with their job, and its copy was kept.
  const seconds = Math.floor((wallMs - Date.parse(own.dataTime)) / 1000);
  const sequence = Math.min(Math.max(Math.max(0, ...taken) + 1, seconds), MAX_SEQUENCE);
  return { run, sequence, ...(atRest && { final: true }), dataTime: rfc3339(wallMs) };
}

/** The stamp in a value from a disk or from another node. Undefined if it is none. */
export function asStamp(value: unknown): Stamp | undefined {
  const { run, sequence, final, dataTime, epoch, volumes, continues } = (value ?? {}) as Record<string, unknown>;
  const time = typeof dataTime === "string" && /^\d{4}-/.test(dataTime) ? Date.parse(dataTime) : Number.NaN;
  if (!isWithin(run, 1, MAX_RUN) || !isWithin(sequence, 0, MAX_SEQUENCE) || Number.isNaN(time)) return undefined;
  const ofMirror = isWithin(epoch, 1, Number.MAX_SAFE_INTEGER) && {
    epoch,
    ...(isWithin(volumes, 1, MAX_RUN) && { volumes }),
  };
  const ofMigration = isWithin(continues, 1, MAX_RUN) && { continues };
  return { run, sequence, ...(final === true && { final }), dataTime: rfc3339(time), ...ofMirror, ...ofMigration };
}

function isWithin(value: unknown, least: number, most: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= least && value <= most;
}
