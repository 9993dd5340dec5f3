/** Runs a storage's trial under a host lock, and stores the result. Also used by the `check` command. */
import { createHash } from "node:crypto";
import type { ClusterStorage } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import { type Host, takeHostLock } from "../../host/index.ts";
import { optional, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import { STORAGE_DRIVERS } from "./registry.ts";
import { runTrial, type TrialOutcome } from "./trial-steps.ts";

/** Stored state of a storage's trial. Without `passedWith`, a test is due and scratch volumes may remain. */
export interface TrialRecord {
  readonly storage: ClusterStorage;
  /** A digest of the kernel, ZFS and agent versions with which the storage last passed its trial. */
  readonly passedWith?: string | undefined;
  /** Why the last conclusive trial failed. */
  readonly problem?: string | undefined;
}

export const TRIAL = new StateFile<TrialRecord>(
  record({ storage: record({ name: text, type: text }), passedWith: optional(text) }),
  { use: undefined },
);

export const TRIAL_REMEDY =
  "Snapshots and replication may fail on this host. Remove the cause, or return to the previous version of the kernel, ZFS or Quorate";

export function digest(...values: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(values)).digest("hex").slice(0, 16);
}

/** The file with a storage's trial result. Its name hashes the settings, so changing them causes a new test. */
export function recordPath({ type, dataset, path, volumeFormat = "File", keyFile }: ClusterStorage): string {
  return `${PATHS.storageTrials}/${digest(type, dataset, path, volumeFormat, keyFile)}.json`;
}

/**
 * Runs a storage's trial, and stores the result on the host.
 * @param versions a digest of the software versions, stored if the test passes. Default: the digest already stored
 * @returns undefined if the driver has no trial, or `Busy` while another trial runs on the host
 */
export async function tryStorage(
  host: Host,
  storage: ClusterStorage,
  { versions, signal }: { readonly versions?: string; readonly signal?: AbortSignal } = {},
): Promise<TrialOutcome | "Busy" | undefined> {
  const driver = open(host, storage);
  if (driver?.trialArea === undefined) return undefined;
  const lock = await takeLock(host);
  if (typeof lock === "string") return "Busy";
  await using _held = lock;
  const path = recordPath(storage);
  const before = await TRIAL.read(host, path);
  await TRIAL.write(host, path, { storage, problem: before?.problem });
  const outcome = await runTrial(host, driver, driver.trialArea, signal);
  const passedWith = versions ?? before?.passedWith;
  if (outcome.result === "Failed") await TRIAL.write(host, path, { storage, problem: outcome.message });
  if (outcome.result === "Passed")
    await (passedWith === undefined ? host.removeFile(path) : TRIAL.write(host, path, { storage, passedWith }));
  return outcome;
}

/** Removes the trial result file (`path`) and scratch volumes of a storage removed from `Cluster.spec.storages`. */
export async function forgetTrial(host: Host, path: string): Promise<void> {
  const lock = await takeLock(host);
  if (typeof lock === "string") return;
  await using _held = lock;
  const found = await TRIAL.read(host, path);
  try {
    if (found !== undefined && found.passedWith === undefined) await open(host, found.storage)?.trialArea?.remove();
  } finally {
    // Remove the trial's result file even if its scratch volumes remain: their pool may be permanently lost.
    await host.removeFile(path);
  }
}

function takeLock(host: Host) {
  return takeHostLock(host, PATHS.trialLock, "a trial of a storage");
}

/** Opens a driver without the change listener, so that the trial's volumes cause no DiskInventory update. */
function open(host: Host, storage: ClusterStorage) {
  return named(STORAGE_DRIVERS, storage.type)?.(host, storage, "");
}
