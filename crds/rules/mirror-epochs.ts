/**
 * Orders a guest's copies across a promotion. While an etcd restore hides a promotion, the former primary can send to
 * another node of the promoted site. That copy gets a higher run number than the promoted disks, but lacks their writes.
 */
import type { DiskReport } from "../types.ts";

export interface PromotionSides {
  /** The nodes with copies from before the promotion. */
  readonly before: readonly string[];
  /** The nodes with the promoted disks, or copies of them. */
  readonly since: readonly string[];
}

/** Divides the nodes by the promotion that produced the guest's disks on `lastNode`. Both lists are empty without one. */
export function promotionSides(disks: ReadonlyMap<string, readonly DiskReport[]>, lastNode = ""): PromotionSides {
  const epochOf = (some: readonly DiskReport[]) => Math.max(0, ...some.map(({ mirrorEpoch = 0 }) => mirrorEpoch));
  const epoch = epochOf(disks.get(lastNode)?.filter(({ role }) => role === "Own") ?? []);
  if (epoch < 2) return { before: [], since: [] };
  const nodesWith = (test: (held: readonly DiskReport[]) => boolean) =>
    [...disks].flatMap(([node, held]) => (test(held) ? node : []));
  return {
    before: nodesWith((held) => epochOf(held) > 0 && epochOf(held) < epoch && held.every(({ role }) => role !== "Own")),
    since: nodesWith((held) => epochOf(held) === epoch),
  };
}
