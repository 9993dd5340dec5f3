/**
 * The host file (journal) that marks an unfinished restore from a snapshot or backup. Volumes are restored one by one,
 * so while the file exists, the guest must not be started, nor its disks copied.
 */
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { count, list, number, optional, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { GuestVolume } from "../../storage/drivers/index.ts";

export interface RestoreJournal {
  readonly vmid: number;
  /** The on-disk name of the snapshot being restored. */
  readonly set: string;
  readonly volumes: readonly GuestVolume[];
  /** When the snapshot restore began, in Unix milliseconds. It names the recovery points of the overwritten data. */
  readonly keptAt: number;
  /** The GuestSnapshot's `spec.restoreRequest` that started the restore. */
  readonly request?: number;
  /**
   * Set if the guest ran on another node while its disks here were half restored. The value is these disks' run number.
   * They are unusable until that number changes, which shows that replication has replaced them.
   */
  readonly abandonedInRun?: number;
}

/** Marks a guest's disks as partly replaced by an in-place Restore from a backup, until a restore succeeds. */
interface BackupJournal extends Pick<RestoreJournal, "vmid" | "abandonedInRun"> {
  /** The uid of the Restore. */
  readonly restore: string;
  readonly volumes: readonly Pick<GuestVolume, "volume">[];
  readonly set?: undefined;
}

export type AnyJournal = RestoreJournal | BackupJournal;

const JOURNAL = new StateFile<AnyJournal>(
  record({
    vmid: count,
    set: optional(text),
    volumes: list(record({ volume: text })),
    abandonedInRun: optional(number),
  }),
  {
    remedy: "The guest's disks may be partly restored. Remove the file, and restore again before you start the guest",
  },
);

export function journalFile(vmid: number): string {
  return `${PATHS.restores}/${vmid}.json`;
}

export async function readJournal(host: Host, vmid: number): Promise<AnyJournal | undefined> {
  return JOURNAL.read(host, journalFile(vmid));
}

export async function writeJournal(host: Host, journal: AnyJournal): Promise<void> {
  await JOURNAL.write(host, journalFile(journal.vmid), journal);
}

/** @throws QuorateError Locked if the guest's disks on this host are partly restored from a snapshot or backup */
export async function requireNoRestore(host: Host, vmid: number): Promise<void> {
  const journal = await readJournal(host, vmid);
  if (journal === undefined) return;
  const remedy =
    journal.set === undefined
      ? `restores. If that has failed, restore again, or accept mixed disks by removing ${journalFile(vmid)}`
      : "guestsnapshots";
  throw new QuorateError("Locked", `the disks of guest ${vmid} are being restored; see kubectl get ${remedy}`);
}
