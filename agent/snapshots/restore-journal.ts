/** A restore changes one volume after the other. While its journal is on the host, the disks may be a mixture, which nothing may start or copy. */
import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "../host/index.ts";
import type { GuestVolume } from "../storage/index.ts";

const FOLDER = "/var/lib/quorate/restores";

export interface RestoreJournal {
  readonly vmid: number;
  /** The name of the set. */
  readonly set: string;
  readonly volumes: readonly GuestVolume[];
  /** Names the branches that keep the earlier content. Milliseconds since the epoch. */
  readonly keptAt: number;
  /** The `spec.restoreRequest` that asked for it. */
  readonly request?: number;
  /** The guest has gone on elsewhere, so the restore is never completed. Disks with the stamp of this run are still the mixture. */
  readonly abandonedInRun?: number;
}

export function journalFile(vmid: number): string {
  return `${FOLDER}/${vmid}.json`;
}

export async function readJournal(host: Host, vmid: number): Promise<RestoreJournal | undefined> {
  const text = await host.readFile(journalFile(vmid));
  return text === undefined ? undefined : (JSON.parse(text.toString()) as RestoreJournal);
}

export async function writeJournal(host: Host, journal: RestoreJournal): Promise<void> {
  await host.writeFileAtomic(journalFile(journal.vmid), `${JSON.stringify(journal)}\n`, { mode: 0o600 });
}

/** @throws QuorateError Locked */
export async function requireNoRestore(host: Host, vmid: number): Promise<void> {
  if ((await host.readFile(journalFile(vmid))) !== undefined)
    throw new QuorateError("Locked", `the disks of guest ${vmid} are being restored; see kubectl get guestsnapshots`);
}
