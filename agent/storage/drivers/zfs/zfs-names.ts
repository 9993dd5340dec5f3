import { QuorateError } from "../../../../lib/errors.ts";
import { type VolumeId, volumeName } from "../names.ts";
import { recoveryPointName } from "../recovery-points.ts";

/** The child of a storage's dataset in which full streams are received. It is never mounted or used by a guest. */
export const STAGING = ".quorate-recv";

/** ZFS's limit on the length of a full snapshot name, `dataset@snapshot`. */
const LIMIT = 255;
const LONGEST_SNAPSHOT = "@quorate-999999999-9999-20260101T000000Z".length;

export function datasetOf(parent: string, id: VolumeId): string {
  const dataset = `${parent}/${volumeName(id)}`;
  if (stagedUnchecked(parent, id).length + LONGEST_SNAPSHOT > LIMIT) {
    throw new QuorateError(
      "InvalidName",
      `${dataset} is too long to add snapshot names to it; shorten the volume's name or the storage's dataset`,
    );
  }
  return dataset;
}

/** The staging dataset in which a volume is built before it gets its final name. */
export function stagedOf(parent: string, id: VolumeId): string {
  datasetOf(parent, id);
  return stagedUnchecked(parent, id);
}

/** The dataset name of the volume's recovery point created at `wallMs`. */
export function recoveryPointDataset(parent: string, id: VolumeId, wallMs: number): string {
  return `${parent}/${recoveryPointName(id, wallMs)}`;
}

export function isRecoveryPointOf(parent: string, id: VolumeId, dataset: string): boolean {
  const prefix = `${parent}/kept-${volumeName(id)}-`;
  return dataset.startsWith(prefix) && /^[0-9]{8}T[0-9]{6}Z$/.test(dataset.slice(prefix.length));
}

function stagedUnchecked(parent: string, id: VolumeId): string {
  return `${parent}/${STAGING}/${volumeName(id)}`;
}
