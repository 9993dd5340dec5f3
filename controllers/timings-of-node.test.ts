import assert from "node:assert/strict";
import { test } from "node:test";
import type { Cluster, ClusterNode, ClusterNodeStatus } from "../crds/index.ts";
import { timingsInForce } from "./timings-in-force.ts";
import { timingsOfNode } from "./timings-of-node.ts";

const cluster = {
  spec: { tokenMilliseconds: 3000, ha: { watchdogTimeoutSeconds: 10 } },
  status: { config: { membershipChangeMilliseconds: 20_000 } },
} as Cluster;
const node = (name: string, status?: ClusterNodeStatus) => ({ metadata: { name }, status }) as ClusterNode;
const nodes = [
  node("n1"),
  node("n2", {
    watchdog: { identity: "IPMI" },
    corosync: { tokenMilliseconds: 3_600_000, consensusMilliseconds: 4_320_000 },
  }),
  node("n3", {
    watchdog: { identity: "iTCO_wdt", timeoutSeconds: 60 },
    corosync: { tokenMilliseconds: 3650, consensusMilliseconds: 4380 },
  }),
];

test("a host's reported timings affect only its own fence, and published timings affect all", () => {
  const of = (name?: string) => {
    const result = timingsOfNode(timingsInForce, { cluster, nodes }, name);
    assert.ok(result.ok);
    const { membershipChange, watchdog } = result.timings;
    return [membershipChange.milliseconds, watchdog.milliseconds];
  };
  assert.deepEqual(of(), [20_000, 10_250]);
  assert.deepEqual(of("n1"), [20_000, 20_400]);
  assert.deepEqual(of("n2"), [7_920_000, 10_250]);
  assert.deepEqual(of("n3"), [20_000, 122_400]);
});
