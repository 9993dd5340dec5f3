import assert from "node:assert/strict";
import { test } from "node:test";
import type { Cluster, ClusterNode, ClusterNodeStatus, ClusterStatus } from "../crds/index.ts";
import { timingsInForce, tokenCoefficientOf } from "./timings-in-force.ts";

const cluster = (tokenMilliseconds: number, status: ClusterStatus = {}, qdevice?: object) =>
  ({
    spec: { tokenMilliseconds, tokenCoefficientMilliseconds: 650, ha: { watchdogTimeoutSeconds: 10 }, qdevice },
    status,
  }) as Cluster;
const nodes = (...statuses: (ClusterNodeStatus | undefined)[]) =>
  statuses.map((status, n) => ({ metadata: { name: `n${n + 1}` }, status })) as unknown as ClusterNode[];
const runs = (tokenMilliseconds: number): ClusterNodeStatus => ({
  corosync: { tokenMilliseconds, consensusMilliseconds: tokenMilliseconds * 1.2 },
});
const inForce = (of: Cluster, all: ClusterNode[]) => {
  const result = timingsInForce({ cluster: of, nodes: all });
  assert.ok(result.ok, JSON.stringify(result));
  return result.timings;
};
const t = (of: Cluster, all: ClusterNode[]) => inForce(of, all).membershipChange.milliseconds;

/** 2.2 times the token that corosync makes of the setting for three nodes. */
const SLOW = 23_430;
const FAST = 3_630;

test("the slowest of the configured, published and reported timings applies", () => {
  const fast = nodes(runs(1650), runs(1650), runs(1650));
  assert.equal(t(cluster(1000), fast), FAST);
  assert.equal(t(cluster(10_000), fast), SLOW, "a longer token, before any host has it");
  assert.equal(t(cluster(1000), nodes(runs(10_650), runs(1650), runs(1650))), SLOW, "one host has not loaded it");
  assert.equal(t(cluster(1000, { config: { membershipChangeMilliseconds: SLOW } }), fast), SLOW);
});

test("published timings apply to a host without a report, even if an older release recorded only the token", () => {
  const unknown = nodes(undefined, { corosync: { running: true } }, { corosync: { tokenMilliseconds: 1650 } });
  assert.equal(t(cluster(1000, { config: { membershipChangeMilliseconds: SLOW } }), unknown), SLOW);
  assert.equal(t(cluster(1000, { config: { tokenMilliseconds: 10_000 } }), unknown), SLOW);
  assert.equal(t(cluster(1000), unknown), FAST);
});

test("a node that was taken out leaves the members a longer token, until they load the shorter one", () => {
  const three = 3650 + 4380;
  assert.equal(t(cluster(3000), nodes(runs(3650), runs(3000))), three);
  assert.equal(t(cluster(3000), nodes(runs(3000), runs(3000))), 6600);
});

test("a device with a longer time-out, and a QDevice that still runs, are waited for", () => {
  const slow = nodes(runs(1650), { watchdog: { armed: true, identity: "IPMI", timeoutSeconds: 60 } }, undefined);
  assert.equal(inForce(cluster(1000), slow).watchdog.milliseconds, 61_200);
  const device = nodes({ corosync: { qdeviceFlags: "A,V,NMW" } }, undefined, undefined);
  assert.equal(t(cluster(1000), device), FAST + 4000);
});

test("the timeout counts twice for Intel's watchdog, and for an unidentified one that may be armed", () => {
  const w = (watchdog: ClusterNodeStatus["watchdog"] & {}) =>
    inForce(cluster(1000), nodes({ watchdog }, undefined)).watchdog.milliseconds;
  assert.equal(w({ identity: "iTCO_wdt", longestTimeoutSeconds: 0 }), 20_400, "before it is armed");
  assert.equal(w({ identity: "iTCO_wdt", timeoutSeconds: 300 }), 612_000);
  assert.equal(w({ summary: "no keeper", timeoutSeconds: 10 }), 20_400);
  assert.equal(w({ longestTimeoutSeconds: 10 }), 20_400, "about to be armed");
  assert.equal(w({ longestTimeoutSeconds: 0 }), 10_250);
  assert.equal(w({ identity: "Software Watchdog", timeoutSeconds: 10 }), 10_250);
});

test("a new cluster gets a small token coefficient, and a running one keeps its own", () => {
  const growth = (status: ClusterStatus, spec = {}) => tokenCoefficientOf({ spec, status } as Cluster);
  assert.equal(growth({}), 125);
  assert.equal(growth({ config: { version: 7, tokenMilliseconds: 3000 } }), 650, "published by an earlier version");
  assert.equal(growth({ config: { version: 7, tokenCoefficientMilliseconds: 300 } }), 300);
  assert.equal(growth({ config: { version: 7 } }, { tokenCoefficientMilliseconds: 200 }), 200);
});
