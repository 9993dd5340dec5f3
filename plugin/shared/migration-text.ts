import { findCondition, type Migration, type TransferProgress } from "../../crds/index.ts";
import { progressText } from "./age.ts";

const ENOUGH_FOR_A_RATE = 32 * 1024 * 1024;

/** The phase and progress of a migration that has not ended. */
export function migrationText(migration: Migration): string {
  const { phase, state = "Pending", progress } = migration.status ?? {};
  // The byte counts cover disks and memory together. Without this label, they would seem to cover only this phase.
  const scope = phase === "Disks" || phase === "Memory" ? " (disks and memory)" : "";
  const detail =
    progress === undefined
      ? findCondition(migration, "Succeeded")?.message
      : progressText(settled(progress, phase !== undefined)) + scope;
  return `${phase ?? state}${detail === undefined ? "" : `: ${detail}`}`;
}

/**
 * Omits the estimated time left until enough bytes are sent, since an early estimate could be days. A live migration
 * gets none: its total counts unused memory until QEMU has skipped it.
 */
function settled({ etaSeconds, ...progress }: TransferProgress, isLive: boolean): TransferProgress {
  const hasBegun = (progress.bytes ?? 0) >= Math.min(ENOUGH_FOR_A_RATE, (progress.total ?? 0) / 2);
  return hasBegun && !isLive && etaSeconds !== undefined ? { ...progress, etaSeconds } : progress;
}
