import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  BEAT_ANNOTATION,
  CRM_HOLDER,
  formatVanished,
  GUESTS_ANNOTATION,
  nodeLeaseName,
  UNSEEN_ANNOTATION,
  VANISHED_ANNOTATION,
} from "../../crds/index.ts";
import { absentSinceColdStart, runEndOf } from "./run-ends.ts";

const lease = (node, annotations, holderIdentity = `${node}/boot`) => ({
  metadata: { name: nodeLeaseName(node), annotations: { [BEAT_ANNOTATION]: "boot:1000", ...annotations } },
  spec: { holderIdentity },
});
const taken = ({ metadata: { annotations } }) =>
  lease("n1", { [GUESTS_ANNOTATION]: "{}", [VANISHED_ANNOTATION]: formatVanished(annotations) }, CRM_HOLDER);

describe("the end of a guest's run", () => {
  const held = lease("n1", { [GUESTS_ANNOTATION]: '{"web":""}' });
  const ends = (one, coldStart) => ["web", "db"].map((guest) => runEndOf(guest, "n1", [one], coldStart));

  it("follows from the last list of its agent, however often the Lease is taken", () => {
    assert.deepEqual(ends(held), ["Running", "Stopped"]);
    for (const each of [taken(held), taken(taken(held))]) assert.deepEqual(ends(each), ["Vanished", "Stopped"]);
    assert.equal(runEndOf("web", "n1", []), "Stopped");
  });

  it("is no longer a vanishing once the agent has renewed its Lease", () => {
    const renewed = lease("n1", { ...taken(held).metadata.annotations, [BEAT_ANNOTATION]: "next:5" }, "");
    assert.deepEqual(ends(renewed), ["Stopped", "Stopped"]);
  });

  it("is unknown if the other hosts were shut down meanwhile", () => {
    assert.equal(ends(taken(held), { followsShutdown: true })[0], "Unobserved");
    assert.equal(ends(taken(held), { followsShutdown: false })[0], "Vanished");
  });
});

describe("a host that is absent since a cold start", () => {
  const reporting = (node, more) =>
    lease(node, {
      [UNSEEN_ANNOTATION]: JSON.stringify({ bootId: "boot", waitsUntil: 1001, sinceBoot: ["n1"], ...more }),
    });
  const n1 = (leases, live = ["n2", "n3"]) => absentSinceColdStart(leases, (node) => live.includes(node)).get("n1");

  it("is one that no running host has seen in its boot", () => {
    assert.deepEqual(n1([reporting("n2"), reporting("n3")]), { isAwaited: true, followsShutdown: false });
    for (const witness of [lease("n3"), reporting("n3", { sinceBoot: [] }), reporting("n3", { bootId: "earlier" })])
      assert.equal(n1([reporting("n2"), witness]), undefined);
  });

  it("is awaited until the last host to boot has waited", () => {
    const waited = (node) => reporting(node, { waitsUntil: 1000 });
    assert.equal(n1([waited("n2"), reporting("n3")]).isAwaited, true);
    assert.equal(n1([waited("n2"), waited("n3")]).isAwaited, false);
  });

  it("follows a shutdown that any host reports, even one whose agent is restarting", () => {
    assert.equal(n1([reporting("n2"), reporting("n3", { sinceShutdown: ["n1"] })], ["n2"]).followsShutdown, true);
  });
});
