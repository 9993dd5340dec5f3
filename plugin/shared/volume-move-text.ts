import { findCondition, type Guest, placedVolumes, VOLUMES_MOVED, volumeMoves } from "../../crds/index.ts";
import { progressText } from "./age.ts";

/** The phase and progress of each pending storage move, by volume. */
export function moveTexts(guest: Guest): Map<string, string> {
  const texts = volumeMoves(guest).map(({ name, targetStorageName: target }): [string, string] => {
    const reported = guest.status?.volumeMoves?.find((each) => each.name === name && each.targetStorageName === target);
    const { phase = "Waiting", copiedBytes: bytes, totalBytes: total = 0 } = reported ?? {};
    return [name, `moves to ${target}: ${phase}${bytes === undefined ? "" : `: ${progressText({ bytes, total })}`}`];
  });
  return new Map(texts);
}

/** What blocks moving a guest's volumes to another storage. Ignores a VolumesMoved condition of an older generation. */
export function moveObstacle(guest: Guest): { reason: string; message: string } | undefined {
  const condition = findCondition(guest, VOLUMES_MOVED);
  const isCurrent = condition?.observedGeneration === guest.metadata.generation;
  return isCurrent && condition?.status === "False" && condition.reason !== "Moving" ? condition : undefined;
}

/** Describes the guest's volumes for display, one line each. */
export function volumesText(guest: Guest): string {
  const moves = moveTexts(guest);
  return placedVolumes(guest)
    .map(({ name, size, storageName }) =>
      [`${name}: ${size} on ${storageName}`, moves.get(name) ?? []].flat().join(", "),
    )
    .join("\n");
}
