import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterNode } from "../../../crds/index.ts";
import { ManualClock } from "../../../lib/kube/testing/manual-clock.ts";
import type { NodeCaches } from "../../caches.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import type { CorosyncObserver } from "../corosync/index.ts";
import { Prechecks } from "./prechecks.ts";

const n1 = { metadata: { name: "n1", uid: "1" }, spec: {}, status: {} } as unknown as ClusterNode;

/** The checks of n1 in a cluster with these members. */
function of(given: {
  members?: readonly string[];
  running?: string;
  self?: object;
  guests?: object[];
  remaining?: string[];
}) {
  const host = new FakeHost().on(["corosync", "-v"], "version '3.1.7'");
  const members = given.members && JSON.stringify(given.members.map((name) => ({ name, nodeId: 1 })));
  const self = { ...n1, ...given.self };
  const caches = {
    self: () => self,
    nodes: () => [self],
    guests: () => given.guests ?? [],
    corosyncConfig: () => members && { metadata: {}, data: { members } },
    claimant: () => ({ metadata: { name: "lab" }, spec: {} }),
  } as unknown as NodeCaches;
  const running = given.running === undefined ? {} : { running: { clusterName: given.running } };
  const status = { quorum: { state: given.running ? "Running" : "Stopped" }, ...running };
  const corosync = { status } as unknown as CorosyncObserver;
  let told = 0;
  const prechecks = new Prechecks(
    { node: "n1", namespace: "lab", host, clock: new ManualClock(), caches },
    {
      corosync,
      guests: { remaining: async () => given.remaining ?? [] },
      addresses: () => [],
      onChange: async () => void told++,
    },
  );
  return { prechecks, told: () => told, [Symbol.dispose]: () => host[Symbol.dispose]() };
}
const failing = ({ results }: Prechecks) => results?.filter(({ passed }) => !passed).map(({ name }) => name);

test("a host that is to join is held from its first report on, until all is known", async () => {
  using checks = of({});
  assert.deepEqual(failing(checks.prechecks), ["Ports"]);
  await checks.prechecks.reconcile();
  await checks.prechecks.reconcile();
  assert.deepEqual(failing(checks.prechecks), ["Ports"], "it has no addresses on the links yet");
  assert.deepEqual([checks.prechecks.results?.length, checks.told()], [5, 1], "told once");
});

test("a running service fails the check for stray guests only if it is bound to another node", async () => {
  for (const nodeName of ["n1", "n2"]) {
    const guest = { metadata: { name: "dns" }, spec: { service: { unit: "named.service" } }, status: { nodeName } };
    using checks = of({ members: ["n2"], guests: [guest], remaining: ["lab.dns"] });
    await checks.prechecks.reconcile();
    assert.equal(failing(checks.prechecks).includes("NoGuests"), nodeName === "n2");
  }
});

test("a host that is to join a running cluster, and runs its corosync already, is refused", async () => {
  using checks = of({ members: ["n2"], running: "lab" });
  await checks.prechecks.reconcile();
  assert.deepEqual(failing(checks.prechecks), ["ForeignCluster", "Ports"]);
});

test("a host that is a member, leaves, or has lost only its published configuration is not checked", async () => {
  const deleted = { metadata: { ...n1.metadata, deletionTimestamp: "2026-11-21T01:00:00Z" } };
  for (const given of [{ members: ["n1"] }, { self: deleted }, { running: "lab" }]) {
    using checks = of(given);
    await checks.prechecks.reconcile();
    assert.deepEqual([checks.prechecks.results, checks.told()], [undefined, 0]);
  }
});
