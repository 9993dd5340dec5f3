/** Our own scenarios, with the default timings: what must and must not happen, and that no guest ever runs twice. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { LONG } from "../lib/testing/long.ts";
import { readScenario } from "./scenario.ts";
import { verify } from "./testing/checks.ts";
import { simulateWithBound } from "./testing/runs.ts";

/** The maximum age of the corosync state in a host's last report, which the published bound excludes. */
const ANSWER_AGE_MS = 500;

/**
 * A scenario costs by its nodes and its seconds. `make test-long` runs the large and long ones, and each to its very
 * end.
 */
const MOST_NODE_SECONDS = LONG ? Number.POSITIVE_INFINITY : 800;
const AFTERMATH_SECONDS = 70;

/** Variants of a scenario that `make test` plays, which is named beside them. */
const VARIANTS = Object.values({
  "cut-node": ["cut-node-fast", "cut-node-of-5", "two-of-five-lost"],
  "volume-added-again-elsewhere": ["volume-added-again-at-failover"],
  "equal-halves": ["equal-halves-with-qdevice"],
  "leader-dies-after-take-lease": ["release-lease", "remove-lock", "set-node", "set-node-owner", "set-service"].map(
    (write) => `leader-dies-after-${write}`,
  ),
  "leader-dies-with-a-standby": ["leader-dies-while-waiting"],
  "keeper-restarts": ["keeper-restarts-without-power"],
  "ring-cut-api-reachable": ["ring-cut-guest-cannot-stop", "fenced-host-polls-late"],
  "never-joined": ["never-joined-votes-counted"],
  "quorum-override-ends": ["quorum-override-expires", "quorum-override-then-restart", "quorum-override-not-heard"],
  "together-follow-a-retry": [
    "partner-cannot-start",
    "moved-back",
    "starts-at-partner",
    "leave-a-preferred-node",
    "without-failback",
  ].map((variant) => `together-${variant}`),
  "failback-cannot-start": ["failback-waits-with-a-new-leader"],
  "host-frozen": ["host-frozen-briefly"],
  "override-end-missed": ["override-before-new-leader"],
  "unguarded-confirmed-late": ["fence-device-late"],
  "keeper-dead-before-arming": ["failover-to-silent-keeper"],
  "copies-reported-before-early-fence": ["new-timings-during-failover", "failover-as-a-restore-settles"],
  "target-fails-before-the-start": ["moved-before-failover-started", "pause-after-interrupted-failover"],
  "synchronous-copy-on-a-host-that-was-not-reset": ["copy-on-a-host-that-was-not-reset"],
  "restore-interrupted-then-pool-lost": ["restore-interrupted-then-pool-fails", "restore-interrupted-then-left"],
  "restore-during-shutdown": ["restore-ends-in-a-shutdown", "storage-move-aborts-final-sync"],
  "restore-on-isolated-host": ["restore-on-isolated-synchronous-host"],
  "restore-after-move-and-stop": ["restore-from-before-first-run", "restore-while-a-host-boots"],
  "restore-from-earlier-boots": ["restore-from-a-shutdown"],
  "restore-hides-unguarded-writes": [
    "restore-hides-guest-on-overridden-host",
    "pool-lost-during-restore",
    "erased-run-known-from-disks",
  ],
  "restore-repair-meets-an-unaware-host": ["restore-repair-meets-a-stale-host"],
  "restore-while-a-host-is-isolated": [
    "restore-while-an-isolated-host-reboots",
    "restore-with-a-flapping-isolated-host",
    "restore-binds-to-an-isolated-host",
    "short-restore-missed-by-a-rebooted-host",
    "fenced-host-sees-restore",
  ],
  "restore-while-guest-without-ha-is-cut-off": [
    "restore-erases-running-guest",
    "restore-erases-move-and-disarm",
    "restore-unbinds-guest",
  ],
}).flat();

const folder = fileURLToPath(new URL("./scenarios", import.meta.url));

for (const file of readdirSync(folder)
  .filter((name) => name.endsWith(".json"))
  .sort()) {
  const scenario = readScenario(join(folder, file));
  if (!LONG && VARIANTS.includes(scenario.name)) continue;
  const waits = scenario.checks.map(({ count, after = 0, before = after }) => (count === 0 ? before : after));
  const last = Math.max(0, ...scenario.batches.map(({ at }) => at), ...waits);
  if (Object.keys(scenario.nodes).length * (last + AFTERMATH_SECONDS) > MOST_NODE_SECONDS) continue;
  test(`${scenario.name}: ${scenario.description}`, async () => {
    const { events, recoveryBound } = await simulateWithBound({
      scenario,
      mayEndAfter: LONG ? scenario.endTime : last,
    });
    if (!scenario.checks.some((check) => check.match.class === "violation")) {
      assert.deepEqual(
        events.filter((event) => event.class === "violation"),
        [],
        "what must not happen did",
      );
    }
    for (const check of scenario.checks) verify(check, events, (recoveryBound + ANSWER_AGE_MS) / 1000);
    for (const [id, final] of Object.entries(scenario.final.services)) {
      const ended = events.find((event) => event.class === "final" && event.subject === id);
      for (const key of ["node", "running_on", "state"] as const)
        assert.equal(ended?.[key] ?? null, final[key] ?? null, `${id} ends with another ${key}`);
    }
  });
}
