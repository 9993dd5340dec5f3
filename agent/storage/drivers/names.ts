import { QuorateError } from "../../../lib/errors.ts";

/** Identifies a guest's volume within one storage. */
export interface VolumeId {
  readonly vmid: number;
  /** The volume's name in the Guest's spec, such as `root` or `data-1`. */
  readonly volume: string;
}

/** A volume and the storage (by its name in the Cluster) that holds it. The same on every node. */
export interface VolumeRef extends VolumeId {
  readonly storage: string;
}

/** A volume as agents identify it to each other: by its name and its Guest's uid, which each maps to a vmid. */
export interface GuestVolume extends VolumeRef {
  /** The uid of the Guest that owns the volume. */
  readonly guest?: string;
}

/**
 * A replication job's id, `<vmid>-<target node id>`, unique in its cluster. `<vmid>-0` stands for a transfer without a
 * job. `ownerId` creates the ids for user, backup and mirror snapshots.
 */
export type JobId = string;

const LABEL = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;
const JOB = /^([1-9][0-9]{0,8})-(0|[1-9][0-9]{0,3}|user|backup|mirror)$/;
const SNAPSHOT = /^quorate-([1-9][0-9]{0,8}-(?:0|[1-9][0-9]{0,3}|user|backup|mirror))-([0-9]{8}T[0-9]{6}Z)$/;
const UID = /^[A-Za-z0-9]([-A-Za-z0-9]{0,62}[A-Za-z0-9])?$/;
const VMID_MAX = 999_999_999;

/** Name of the trial area directly below a storage. It is not a valid name for a volume or ZFS storage. */
export const TRIAL_AREA = ".quorate-trial";

/** A volume's on-disk name, such as `vm-100-root`. Throws `InvalidName` for an invalid vmid or name. */
export function volumeName(id: VolumeId): string {
  if (!Number.isInteger(id.vmid) || id.vmid < 1 || id.vmid > VMID_MAX) {
    throw invalid(`vmid ${id.vmid} is not a whole number from 1 to ${VMID_MAX}`);
  }
  return `vm-${id.vmid}-${checkedLabel("volume name", id.volume)}`;
}

/** The inverse of `volumeName`. Undefined if the name is not a volume name. */
export function volumeOf(name: string): VolumeId | undefined {
  const [, vmid, volume = ""] = /^vm-([1-9][0-9]{0,8})-(.+)$/.exec(name) ?? [];
  return vmid !== undefined && LABEL.test(volume) ? { vmid: Number(vmid), volume } : undefined;
}

/** Returns `name` if it is a DNS label, else throws `InvalidName`. `what` describes it in the error message. */
export function checkedLabel(what: string, name: string): string {
  if (!LABEL.test(name)) {
    throw invalid(
      `${what} ${JSON.stringify(name)} is not 1 to 63 characters of a-z, 0-9 and "-" with no "-" at its ends`,
    );
  }
  return name;
}

export function checkedUid(uid: string): string {
  if (!UID.test(uid)) throw invalid(`${JSON.stringify(uid)} is no uid of a Guest object`);
  return uid;
}

/** Returns `job` if it is a valid job id for this vmid, else throws `InvalidName`. */
export function checkedJob(job: JobId, vmid: number): JobId {
  if (Number(JOB.exec(job)?.[1]) !== vmid) {
    throw invalid(`replication job ${JSON.stringify(job)} is not of the form ${vmid}-<n>`);
  }
  return job;
}

/**
 * Builds the name `quorate-<job>-<UTC>`. A volume's snapshots are not ordered by this time. If the name is taken (two
 * runs within a second, or a clock that stepped back), the time advances by a second.
 */
export function snapshotName(job: JobId, wallMs: number, taken: ReadonlySet<string>): string {
  for (let ms = wallMs; ; ms += 1000) {
    const name = `quorate-${job}-${compactTime(ms)}`;
    if (!taken.has(name)) return name;
  }
}

/** Formats a time for use in a name: `20261121T000000Z`. */
export function compactTime(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, 19).replaceAll(/[-:]/g, "")}Z`;
}

/** Parses a time like `20261121T000000Z` at the end of a name into Unix milliseconds. NaN if there is none. */
export function timeInName(name: string): number {
  const [, ...parts] = /(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(name) ?? [];
  return Date.parse(`${parts.slice(0, 3).join("-")}T${parts.slice(3).join(":")}Z`);
}

/** The job id in a snapshot name of the form `quorate-<job>-<time>`. Undefined for any other name. */
export function snapshotJob(name: string): JobId | undefined {
  return SNAPSHOT.exec(name)?.[1];
}

/** The job that took the snapshot, from its name. Undefined if it was taken outside Quorate, or for another guest. */
export function jobOfSnapshot({ vmid }: VolumeId, name: string): JobId | undefined {
  const job = snapshotJob(name);
  return job !== undefined && jobVmid(job) === vmid ? job : undefined;
}

/** The job that took the snapshot. @throws QuorateError NotOurs if Quorate did not take it for this guest */
export function checkedJobOfSnapshot(id: VolumeId, name: string): JobId {
  const maker = jobOfSnapshot(id, name);
  if (maker !== undefined) return maker;
  throw new QuorateError(
    "NotOurs",
    `snapshot ${JSON.stringify(name)} was not made by a replication job of guest ${id.vmid}`,
  );
}

/** Returns a storage's path if it is absolute and free of `..`, else throws `InvalidPath`. */
export function checkedPath(storage: string, path: string): string {
  if (/^\/[^\0\n]*[^/\0\n]$/.test(path) && !path.split("/").includes("..")) return path;
  throw new QuorateError("InvalidPath", `storage "${storage}": path ${JSON.stringify(path)} is not absolute`);
}

/** The features that own snapshots, other than replication jobs. */
export type SnapshotOwner = "user" | "backup" | "mirror";

/** A pseudo job id, such as `100-backup`, for naming the snapshots that no ReplicationJob owns. */
export function ownerId(vmid: number, owner: SnapshotOwner): JobId {
  return `${vmid}-${owner}`;
}

/** Whether the id is for user, backup or mirror snapshots, which replication never prunes from a guest's disks. */
export function isRetainedId(job: JobId | undefined): boolean {
  return job !== undefined && /[a-z]$/.test(job);
}

/**
 * Whether the job id in a snapshot's name is `<vmid>-user`. That id marks a snapshot as belonging to a GuestSnapshot
 * object rather than to a replication job, so it must be kept until that object is deleted.
 */
export function isUserId(job: JobId | undefined): boolean {
  return job?.endsWith("-user") === true;
}

export function jobVmid(job: JobId): number {
  return Number(JOB.exec(job)?.[1]);
}

function invalid(message: string): QuorateError {
  return new QuorateError("InvalidName", message);
}
