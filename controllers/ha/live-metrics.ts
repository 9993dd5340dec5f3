/** Exports the progress and downtime of live migrations, as reported by their source nodes, as metrics. */
import { counter, gauge, histogram, type Lease } from "../../lib/kube/index.ts";
import { reportsIn } from "./live-moves.ts";

type Reports = ReturnType<typeof reportsIn>;

/** Namespace -> the live migration progress already added to the counters. */
const seen = new Map<string, Reports>();

/**
 * Adds the bytes and downtimes that live migrations have reported since the last call to the metrics. A new leader's
 * first call only sets the baseline.
 */
export function countLiveMigrations(namespace: string, leases: readonly Lease[]): void {
  const reports = reportsIn(leases).filter(({ node, source }) => node === source);
  const earlier = seen.get(namespace) ?? reports;
  seen.set(namespace, reports);
  for (const { guest, node, run, bytes = 0, downtimeMilliseconds: ms } of reports) {
    const before = earlier.find((other) => other.guest === guest && other.node === node && other.run === run);
    sent.inc({ namespace }, Math.max(0, bytes - (before?.bytes ?? 0)));
    if (ms !== undefined && before?.downtimeMilliseconds === undefined) downtime.observe({ namespace }, ms / 1000);
  }
}

export function forgetLiveMigrations(namespace: string): void {
  seen.delete(namespace);
}

function underWay(): (Reports[number] & { readonly namespace: string })[] {
  return [...seen].flatMap(([namespace, reports]) =>
    reports.filter(({ phase, isHeld }) => isHeld && phase !== "Ended").map((report) => ({ ...report, namespace })),
  );
}

const sent = counter("quorate_migration_sent_bytes_total", "Disks and memory that live migrations have sent.", [
  "namespace",
]);
const downtime = histogram(
  "quorate_migration_downtime_seconds",
  "Downtime of a guest in a live migration.",
  ["namespace"],
  [0.025, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10],
);
gauge("quorate_migration_phase", "1 for the phase of each live migration.", ["namespace", "guest", "phase"], (g) => {
  g.reset();
  for (const { namespace, guest, phase } of underWay()) g.set({ namespace, guest, phase }, 1);
});
gauge(
  "quorate_migration_remaining_bytes",
  "What each live migration has still to send.",
  ["namespace", "guest"],
  (g) => {
    g.reset();
    for (const { namespace, guest, bytes = 0, total = 0 } of underWay())
      g.set({ namespace, guest }, Math.max(0, total - bytes));
  },
);
