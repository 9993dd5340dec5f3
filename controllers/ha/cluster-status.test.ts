import assert from "node:assert/strict";
import { describe, it, test } from "node:test";
import type { Cluster, ClusterNode, ClusterStatus } from "../../crds/index.ts";
import type { ApplyWrite } from "../../lib/kube/write.ts";
import { clusterStatusWrite, disarmOf, unrecoverableNodes } from "./cluster-status.ts";

describe("the disarm that a leader finds", () => {
  const found = (status: ClusterStatus, disarm?: "Freeze" | "Ignore") =>
    disarmOf({
      metadata: { name: "lab" },
      spec: { ha: { ...(disarm === undefined ? {} : { disarm }) } },
      status,
    } as Cluster);
  const armed = (reason: string, message: string): ClusterStatus => ({
    conditions: [{ type: "Armed", status: "False", reason, message, lastTransitionTime: "" }],
  });

  it("is read from the status, whatever the condition's message", () => {
    const disarm = { mode: "Ignore", phase: "Disarming", agreed: true } as const;
    assert.deepEqual(found({ ...armed("DisarmAgreed", "in other words"), disarm }), disarm);
  });

  it("is known by the reason, and by the spec for its mode, where an earlier version began it", () => {
    const disarmed = armed("Disarmed", "no node is guarded");
    assert.deepEqual(found(disarmed, "Ignore"), { mode: "Ignore", phase: "Disarmed", agreed: true });
    assert.deepEqual(found(disarmed), { mode: "Freeze", phase: "Disarmed", agreed: true });
    assert.equal(found({ conditions: [] }, "Ignore"), undefined);
  });
});

test("nodes that require a broken fence device are reported as unrecoverable", () => {
  const node = (name: string, mode: string, works = "False") => {
    const conditions = [{ type: "FencingWorks", status: works }];
    return { metadata: { name }, spec: { fencing: { mode } }, status: { conditions } } as ClusterNode;
  };
  const nodes = [node("n1", "Watchdog"), node("n2", "Hardware"), node("n3", "Both"), node("n4", "Hardware", "True")];
  assert.deepEqual(unrecoverableNodes(nodes), ["n2"]);
});

test("the cluster is reported as armed from its first quorum on, even while quorum is lost", () => {
  const word = { leader: "a", disarm: undefined, awaited: undefined, unrecoverable: [] };
  const armed = (quorate: boolean, status: ClusterStatus = {}) => {
    const cluster = { metadata: { name: "lab" }, spec: { ha: {} }, status } as unknown as Cluster;
    const write = clusterStatusWrite(cluster, { ...word, quorate }, "2026-01-01T00:00:00Z") as ApplyWrite<Cluster>;
    return write.object.status as ClusterStatus;
  };
  const [never] = armed(false).conditions ?? [];
  assert.deepEqual([never?.status, never?.reason], ["Unknown", "NotQuorate"]);
  assert.equal(disarmOf({ spec: { ha: {} }, status: armed(false) } as Cluster), undefined, "nobody lets go for that");
  const once = armed(true, armed(false));
  assert.equal(once.conditions?.[0]?.status, "True");
  assert.equal(armed(false, { ...once, leader: "another" }).conditions?.[0]?.status, "True");
});
