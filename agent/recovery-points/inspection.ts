/** A person looks at a copy through a branch of it, so that nobody has to touch the copy. */

import { INSPECT_ANNOTATION, type ReplicationJob } from "../../crds/index.ts";
import { newestCompleteSet } from "../replication/index.ts";
import { jobVmid } from "../storage/index.ts";
import type { KeepingStorage } from "./point.ts";

/** An annotation that was left behind must not bring back a point that was discarded. */
const VALID_MS = 300_000;

interface Inspection {
  readonly vmid: number;
  /** Milliseconds since the epoch, in whole seconds. */
  readonly keptAt: number;
}

/** What people ask of this node now. */
export function inspections(jobs: readonly ReplicationJob[], node: string, wallMs: number): Inspection[] {
  return jobs.flatMap(({ metadata, status }) => {
    const keptAt = Math.floor(Date.parse(metadata.annotations?.[INSPECT_ANNOTATION] ?? "") / 1000) * 1000;
    const isAsked = status?.targetNodeName === node && Math.abs(wallMs - keptAt) < VALID_MS;
    return isAsked ? [{ vmid: jobVmid(status.jobId ?? ""), keptAt }] : [];
  });
}

/** Makes the branches that are still missing for it. All in this storage are of one run. */
export async function showCopies(storage: KeepingStorage, { vmid, keptAt }: Inspection): Promise<void> {
  const shown = (await storage.branches.list()).filter(
    (branch) => branch.volume.vmid === vmid && branch.keptAt === keptAt,
  );
  const ids = (await storage.list()).flatMap(({ id, replicaOf }) =>
    id.vmid === vmid && replicaOf !== undefined ? [id] : [],
  );
  const set = newestCompleteSet(await storage.inspect(ids));
  if (set === undefined) return;
  for (const id of ids)
    if (!shown.some(({ volume }) => volume.volume === id.volume)) await storage.branches.show(id, set.name, keptAt);
}
