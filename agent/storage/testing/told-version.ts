import { makerOf, type Version, type VolumeId } from "../index.ts";

/** Builds a snapshot as a driver would report it, with the job derived from its name. */
export function toldVersion(
  volume: VolumeId,
  { createdAt = 0, holds = 0, ...version }: Pick<Version, "id" | "name" | "order"> & Partial<Version>,
): Version {
  const job = makerOf(volume, version.name);
  return { createdAt, holds, ...version, ...(job === undefined ? {} : { job }) };
}
