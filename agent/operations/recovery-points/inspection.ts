/** Lets users inspect a copy through a recovery point created from it, so that the copy stays untouched. */

import { INSPECT_ANNOTATION, type ReplicationJob } from "../../../crds/index.ts";
import { jobVmid, newestRun } from "../../storage/drivers/index.ts";
import type { DriverWithRecoveryPoints } from "./point.ts";

/** A user's request to inspect a copy expires after this long, so that it cannot recreate a deleted recovery point. */
const VALID_MS = 300_000;

export interface Inspection {
  readonly vmid: number;
  /** When the user asked to inspect the copy, in Unix ms rounded down to a second. Used in recovery point names. */
  readonly keptAt: number;
}

/** Users' recent requests to inspect a copy on this node, read from the annotations of ReplicationJobs. */
export function inspections(jobs: readonly ReplicationJob[], node: string, wallMs: number): Inspection[] {
  return jobs.flatMap(({ metadata, status }) => {
    const keptAt = Math.floor(Date.parse(metadata.annotations?.[INSPECT_ANNOTATION] ?? "") / 1000) * 1000;
    const isAsked = status?.targetNodeName === node && Math.abs(wallMs - keptAt) < VALID_MS;
    return isAsked ? [{ vmid: jobVmid(status.jobId ?? ""), keptAt }] : [];
  });
}

/** Exposes a guest's copies for inspection, by creating recovery points from their newest complete run. */
export async function showCopies(storage: DriverWithRecoveryPoints, { vmid, keptAt }: Inspection): Promise<void> {
  const shown = (await storage.recoveryPoints.list()).filter(
    (point) => point.volume.vmid === vmid && point.keptAt === keptAt,
  );
  const ids = (await storage.list()).flatMap(({ id, replicaOf }) =>
    id.vmid === vmid && replicaOf !== undefined ? [id] : [],
  );
  const set = newestRun(await storage.inspect(ids));
  if (set === undefined) return;
  for (const { id } of set.volumes)
    if (!shown.some(({ volume }) => volume.volume === id.volume))
      await storage.recoveryPoints.show(id, set.name, keptAt);
}
