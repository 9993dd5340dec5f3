import { jobOfSnapshot, type Snapshot, type VolumeId } from "../index.ts";

/** Builds a snapshot as a driver would report it, with the job derived from its name. */
export function snapshotFixture(
  volume: VolumeId,
  { createdAt = 0, holds = 0, ...snapshot }: Pick<Snapshot, "id" | "name" | "order"> & Partial<Snapshot>,
): Snapshot {
  const job = jobOfSnapshot(volume, snapshot.name);
  return { createdAt, holds, ...snapshot, ...(job === undefined ? {} : { job }) };
}
