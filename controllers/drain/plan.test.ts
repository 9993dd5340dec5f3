// biome-ignore-all lint/suspicious/noExplicitAny: the tests edit objects freely
import assert from "node:assert/strict";
import { test } from "node:test";
import { findCondition } from "../../crds/index.ts";
import { condition, labView } from "../../plugin/testing/lab.ts";
import type { Work } from "../runtime/index.ts";
import { planDrain } from "./plan.ts";
import { podFor } from "./pod.ts";

const flat = (work: Work): any[] => ("work" in work ? work.work.flatMap(flat) : [work]);

/** n1 is being drained, with web1 under HA on it. @returns its condition Drained, and whether its pod is released */
function drain(change: (view: any) => void = () => {}): string {
  const view: any = structuredClone(labView(0));
  const [n1] = view.nodes;
  n1.status.state = "Maintenance";
  n1.status.conditions.push(condition("Drained", "False", "Before"));
  change(view);
  const labels = { "quorate.dev/cluster-namespace": "lab" };
  const drainView = {
    kubeNode: { metadata: { name: "n1", labels }, spec: { unschedulable: true } },
    pod: { metadata: { name: "quorate-drain-n1", deletionTimestamp: "now", finalizers: ["quorate.dev/drain"] } },
    nodes: [n1],
    objectsOf: () => view,
    drained: new Set(view.drained),
    wallMs: 0,
  };
  const writes = flat(planDrain(drainView as never, { releaseNamespace: "quorate-system", drainImage: "image" }).work);
  const { reason, message } = findCondition(writes[0].object, "Drained") ?? {};
  return `${writes.some(({ verb }) => verb === "patch") ? "released" : "held"}, ${reason}: ${message}`;
}

function web1Left(view: any): void {
  for (const { status } of [view.guests[0], view.resources[0]]) status.nodeName = "n2";
}

test("a drain waits for each guest, and distinguishes moving guests from ones that need manual action", () => {
  const web1 = (status: object) => (view: any) => Object.assign(view.resources[0].status, status);
  assert.match(drain(), /^held, GuestsLeaving: .* web1 waits for its turn$/);
  assert.match(drain(web1({ state: "Migrate", targetNodeName: "n2" })), /^held, GuestsLeaving: .* web1 moves to n2$/);
  assert.match(drain(web1({ state: "Error" })), /^held, GuestsCannotLeave: .* web1 is in the HA state Error/);
  assert.match(
    drain((view) =>
      Object.assign(view.groups[0].spec, { enforcement: "Required", nodes: [{ name: "n1", priority: 1 }] }),
    ),
    /^held, GuestsCannotLeave: .* web1 has no other node/,
  );
  assert.match(
    drain((view) => Object.assign(view.cluster.spec.ha, { disarm: "Freeze" })),
    /^held, GuestsCannotLeave: .* disarmed/,
  );
  assert.match(
    drain(web1({ moveBlockedBy: "it cannot migrate live to n2: no such CPU" })),
    /^held, GuestsCannotLeave: .* web1 has the migrationPolicy LiveOnly, and it cannot migrate live to n2: no such CPU/,
  );
  assert.match(drain(web1Left), /^released, Drained/);
});

test("an empty host waits for maintenance mode, for its last process, and while quorum depends on it", () => {
  const empty = (change: (view: any) => void) =>
    drain((view) => {
      web1Left(view);
      change(view);
    });
  const votes = (quorum: object) => (view: any) => Object.assign(view.cluster.status.quorum, quorum);
  const annotations = { "quorate.dev/guests": '{"web1":"2026-01-01T00:00:00Z"}' };
  assert.match(
    empty((view) => Object.assign(view.nodes[0].status, { state: "Online" })),
    /^held, MaintenancePending/,
  );
  assert.match(
    empty((view) => Object.assign(view.leases[0].metadata, { annotations })),
    /^held, .* still has a process/,
  );
  const stray = { annotations: { "quorate.dev/guests": '{"old":"2026-01-01T00:00:00Z"}' } };
  const withStray = (view: any) => Object.assign(view.leases[0].metadata, stray) && view;
  assert.match(empty(withStray), /^held, GuestsCannotLeave: .* old runs without a Guest/);
  assert.match(
    empty((view) => delete withStray(view).cluster),
    /^held, .* old runs without a Cluster/,
  );
  const isDrained = condition("Drained", "True", "Drained");
  assert.match(
    empty((view) => view.nodes[1].status.conditions.push(isDrained)),
    /^held, QuorumAtRisk: .* n2 is drained/,
  );
  assert.match(
    empty((view) => Object.assign(view, { drained: ["n2"] })),
    /^held, QuorumAtRisk: .* n2 is drained/,
  );
  assert.match(
    empty((view) => Object.assign(view, { drained: ["n1", "n2"] })),
    /^released/,
    "it has ended before",
  );
  assert.match(empty(votes({ totalVotes: 2 })), /^held, QuorumAtRisk/);
  assert.match(empty(votes({ expectedVotes: 2, totalVotes: 2 })), /^released/, "it would wait for ever");
});

test("an empty host waits while etcd would have no majority without it", () => {
  const withEtcd = (ready: Record<string, boolean>, drained: string[] = []) =>
    drain((view) => {
      web1Left(view);
      view.drained = drained;
      Object.assign(view.cluster.status.quorum, { expectedVotes: 5, totalVotes: 5, neededVotes: 3 });
      view.cluster.status.controlPlaneNodes = Object.entries(ready).map(([name, ready]) => ({ name, ready }));
    });
  assert.match(withEtcd({ n1: true, n2: true, n3: true }), /^released/);
  assert.match(withEtcd({ n1: true, n2: true, small: false }), /^held, EtcdAtRisk: .* 1 of the 2 .* down on small$/);
  assert.match(withEtcd({ n1: true, n2: true, n3: true }, ["n2"]), /^held, EtcdAtRisk: .* n2 is drained/);
  assert.match(withEtcd({ n2: true, n3: true, small: false }), /^released/, "it has no member");
  assert.match(withEtcd({ n1: true, n2: false }), /^released/, "it would wait for ever");
});

test("the pod asks deschedulers to spare it", () => {
  const { annotations } = podFor({ metadata: { name: "n1" } }, "quorate-system", "image").metadata;
  assert.equal(annotations["descheduler.alpha.kubernetes.io/prefer-no-eviction"], "true");
});
