import { type FailoverTest, findCondition } from "../../crds/index.ts";
import { gauge } from "../../lib/kube/index.ts";

let shown: (() => readonly FailoverTest[]) | undefined;

/** Exports all FailoverTests as metrics, until the returned function is called. Only the leader calls this. */
export function showDrills(tests: () => readonly FailoverTest[]): () => void {
  shown = tests;
  return () => {
    if (shown === tests) shown = undefined;
  };
}

const LABELS = ["namespace", "failovertest"] as const;

/** Builds a collector that sets a gauge for each FailoverTest, skipping those for which `read` returns undefined. */
function ofTests(read: (test: FailoverTest) => number | undefined) {
  return (metric: ReturnType<typeof gauge<(typeof LABELS)[number]>>) => {
    metric.reset();
    for (const test of shown?.() ?? []) {
      const value = read(test);
      const { namespace = "", name: failovertest } = test.metadata;
      if (value !== undefined) metric.set({ namespace, failovertest }, value);
    }
  };
}

gauge(
  "quorate_failover_test_failed",
  "1 if the last drill failed, or the schedule is invalid.",
  LABELS,
  ofTests((test) => Number(findCondition(test, "Ready")?.status === "False")),
);
gauge(
  "quorate_failover_test_stale",
  "1 if no drill has passed within maxAgeDays.",
  LABELS,
  ofTests((test) => Number(findCondition(test, "Fresh")?.status === "False")),
);
gauge(
  "quorate_failover_test_last_success_timestamp_seconds",
  "When a drill passed last.",
  LABELS,
  ofTests(({ status }) =>
    status?.lastSuccessTime === undefined ? undefined : Date.parse(status.lastSuccessTime) / 1000,
  ),
);
gauge(
  "quorate_failover_test_duration_seconds",
  "How long the last drill took.",
  LABELS,
  ofTests(({ status }) => status?.lastRun?.seconds),
);
gauge(
  "quorate_failover_test_data_age_seconds",
  "Age of the copy or backup that the last drill used.",
  LABELS,
  ofTests(({ status }) => status?.lastRun?.dataAgeSeconds),
);
