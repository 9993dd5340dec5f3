/**
 * A restore changes one volume after the other. While its journal is on the host, the disks may be a mixture, which
 * nothing may start or copy.
 */
import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "../host/index.ts";
import { count, list, number, optional, PATHS, record, StateFile, text } from "../runtime/index.ts";
import type { GuestVolume } from "../storage/index.ts";

export interface RestoreJournal {
  readonly vmid: number;
  /** The name of the set. */
  readonly set: string;
  readonly volumes: readonly GuestVolume[];
  /** Names the branches that keep the earlier content. Milliseconds since the epoch. */
  readonly keptAt: number;
  /** The `spec.restoreRequest` that asked for it. */
  readonly request?: number;
  /**
   * The guest has gone on elsewhere, so the restore is never completed. Disks with the stamp of this run are still the
   * mixture.
   */
  readonly abandonedInRun?: number;
}

/** Of a Restore in place. Only a restore that succeeds ends it. */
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

/** @throws QuorateError Locked */
export async function requireNoRestore(host: Host, vmid: number): Promise<void> {
  const journal = await readJournal(host, vmid);
  if (journal === undefined) return;
  const remedy =
    journal.set === undefined
      ? `restores. If that has failed, restore again, or accept mixed disks by removing ${journalFile(vmid)}`
      : "guestsnapshots";
  throw new QuorateError("Locked", `the disks of guest ${vmid} are being restored; see kubectl get ${remedy}`);
}
