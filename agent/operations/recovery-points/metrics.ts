import { UNDECIDED_POINT_REASONS } from "../../../crds/index.ts";
import { gauge } from "../../../lib/kube/index.ts";
import { exemption, type Point } from "./point.ts";

const keptBytes = gauge("quorate_recovery_point_bytes", "Bytes that only the RecoveryPoints on this node use.", [
  "namespace",
  "storage",
]);
const expiringPoints = gauge(
  "quorate_recovery_points_expiring",
  "RecoveryPoints on this node that are discarded within a day.",
  ["namespace", "storage"],
);
const undecidedPoints = gauge(
  "quorate_recovery_points_undecided",
  "RecoveryPoints on this node that stay until a person discards or keeps them.",
  ["namespace", "storage"],
);

/** Sets the metrics of one storage's recovery points. */
export function measure(
  labels: { namespace: string; storage: string },
  points: readonly Point[],
  expiring: number,
): void {
  const isUndecided = (point: Point) => UNDECIDED_POINT_REASONS.some((reason) => reason === exemption(point)?.reason);
  keptBytes.set(
    labels,
    points.reduce((sum, { stored }) => sum + stored.bytes, 0),
  );
  expiringPoints.set(labels, expiring);
  undecidedPoints.set(labels, points.filter(isUndecided).length);
}
