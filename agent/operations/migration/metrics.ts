/** Metrics for the rate and remaining time of outgoing live migrations. */
import type { MoveFigures } from "../../../crds/index.ts";
import { gauge } from "../../../lib/kube/index.ts";

const rate = gauge("quorate_migration_bytes_per_second", "The present rate of each live migration.", [
  "namespace",
  "guest",
]);
const remaining = gauge(
  "quorate_migration_remaining_seconds",
  "The time that each live migration still needs at its present rate.",
  ["namespace", "guest"],
);

/** Sets the rate and remaining-time gauges of a guest's migration. Without `bytesPerSecond`, removes them. */
export function setRateMetrics(
  namespace: string,
  guest: string,
  { bytes = 0, total = 0, bytesPerSecond }: MoveFigures,
): void {
  const labels = { namespace, guest };
  if (bytesPerSecond === undefined) rate.remove(labels);
  else rate.set(labels, bytesPerSecond);
  if (bytesPerSecond) remaining.set(labels, Math.ceil(Math.max(0, total - bytes) / bytesPerSecond));
  else remaining.remove(labels);
}
