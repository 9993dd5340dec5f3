import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Cluster, ClusterNode, ClusterStatus } from "../../crds/index.ts";
import { type LastQuorumEvent, quorumTransition } from "./quorum-events.ts";

const status = (reason: string): ClusterStatus => ({
  conditions: [{ type: "Quorate", status: "True", reason, message: `as ${reason}`, lastTransitionTime: "" }],
});
const cluster = (reason?: string, uid = "u1"): Cluster =>
  ({
    metadata: { name: "lab", namespace: "lab", uid },
    ...(reason === undefined ? {} : { status: status(reason) }),
  }) as Cluster;
const node = (name: string, quorate: boolean): ClusterNode =>
  ({ metadata: { name }, status: { corosync: { running: true, quorate } } }) as ClusterNode;
const alike = [node("n1", true), node("n2", true)];

class QuorumWatch {
  #told: LastQuorumEvent | undefined;

  observe(cluster: Cluster, status: ClusterStatus, nodes: readonly ClusterNode[]) {
    const { told, news } = quorumTransition(this.#told, cluster, status, nodes);
    this.#told = told;
    return news;
  }
}

/** The events of controllers that start with the condition `first` and then observe `seen`. */
const told = (first: string | undefined, seen: readonly string[], nodes = alike) => {
  const watch = new QuorumWatch();
  return seen.flatMap((reason) => watch.observe(cluster(first), status(reason), nodes)?.reason ?? []);
};

describe("quorum events are emitted", () => {
  test("when it is lost and when it is there again, once each, whatever the cache still shows", () => {
    assert.deepEqual(told("Quorate", ["Quorate", "NotQuorate", "NotQuorate", "NoReports", "Quorate", "Quorate"]), [
      "QuorumLost",
      "Quorate",
    ]);
  });

  test("not again by controllers that begin afterwards", () => {
    assert.deepEqual(told("NotQuorate", ["NotQuorate", "NotQuorate"]), []);
    assert.deepEqual(told("NotQuorate", ["NotQuorate", "Quorate"]), ["Quorate"]);
    assert.deepEqual(told("Quorate", ["Quorate"]), []);
  });

  test("not while a cluster is formed, and not on a minority's report", () => {
    assert.deepEqual(told(undefined, ["NotFormed", "NoReports", "NotQuorate", "Quorate"]), []);
    assert.deepEqual(told("Quorate", ["ReportsInMinority", "Quorate"]), []);
    assert.deepEqual(told("Quorate", ["NotQuorate", "ReportsInMinority", "Quorate"]), ["QuorumLost", "Quorate"]);
  });

  test("from corosync's last reports when all agents are silent", () => {
    assert.deepEqual(told("Quorate", ["NoReports", "NoReports", "Quorate"]), ["QuorumUnknown", "Quorate"]);
    assert.deepEqual(told("Quorate", ["NoReports"], [node("n2", false), node("n1", false)]), ["QuorumLost"]);
    const watch = new QuorumWatch();
    assert.equal(watch.observe(cluster("Quorate"), status("NoReports"), alike)?.reason, "QuorumUnknown");
    const news = watch.observe(cluster("Quorate"), status("NoReports"), [node("n2", false), node("n1", false)]);
    assert.match(news?.note ?? "", /^the cluster has lost its quorum \(corosync of n1, n2 last reported no quorum\)/);
  });

  test("separately for another Cluster object", () => {
    const watch = new QuorumWatch();
    assert.equal(watch.observe(cluster("Quorate"), status("Quorate"), alike), undefined);
    assert.equal(watch.observe(cluster(undefined, "u2"), status("NotQuorate"), alike), undefined);
  });
});
