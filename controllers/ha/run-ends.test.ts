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
import { awaitedHosts, reportedItsEnd, runEndOf } from "./run-ends.ts";

const lease = (node, annotations, holderIdentity = `${node}/boot`) => ({
  metadata: { name: nodeLeaseName(node), annotations: { [BEAT_ANNOTATION]: "boot:1000", ...annotations } },
  spec: { holderIdentity },
});
const taken = ({ metadata: { annotations } }, isCurrent = true) =>
  lease("n1", { [GUESTS_ANNOTATION]: "{}", [VANISHED_ANNOTATION]: formatVanished(annotations, isCurrent) }, CRM_HOLDER);

describe("the end of a guest's run", () => {
  const held = lease("n1", { [GUESTS_ANNOTATION]: '{"web":""}' });
  const ends = (one) => ["web", "db"].map((guest) => runEndOf(guest, "n1", [one]));

  it("follows from the last list of its agent, however often the Lease is taken", () => {
    assert.deepEqual(ends(held), ["Running", "Stopped"]);
    for (const each of [taken(held), taken(taken(held))]) assert.deepEqual(ends(each), ["Vanished", "Stopped"]);
    assert.equal(runEndOf("web", "n1", []), "Stopped");
  });

  it("is no longer a vanishing once the agent has renewed its Lease", () => {
    const renewed = lease("n1", { ...taken(held).metadata.annotations, [BEAT_ANNOTATION]: "next:5" }, "");
    assert.deepEqual(ends(renewed), ["Stopped", "Stopped"]);
  });

  it("is no vanishing if that list was outdated", () => {
    assert.deepEqual(ends(taken(held, false)), ["Stopped", "Stopped"]);
  });
});

const booted = (node, more) =>
  lease(node, {
    [UNSEEN_ANNOTATION]: JSON.stringify({ bootId: "boot", waitsUntil: 1001, sinceBoot: ["n1"], ...more }),
  });
const isLive = (node) => node !== "n1";

describe("a host is awaited", () => {
  it("if no running host has seen it in its boot", () => {
    assert.deepEqual(awaitedHosts([booted("n2"), booted("n3")], isLive), ["n1"]);
    for (const witness of [lease("n3"), booted("n3", { sinceBoot: [] }), booted("n3", { bootId: "earlier" })])
      assert.deepEqual(awaitedHosts([booted("n2"), witness], isLive), []);
  });

  it("until the last host to boot has waited", () => {
    const waited = (node) => booted(node, { waitsUntil: 1000 });
    assert.deepEqual(awaitedHosts([waited("n2"), booted("n3")], isLive), ["n1"]);
    assert.deepEqual(awaitedHosts([waited("n2"), waited("n3")], isLive), []);
  });
});

describe("a lost host has reported its end", () => {
  const renewed = (one, seconds) => ({ ...one, spec: { renewTime: new Date(seconds * 1000).toISOString() } });
  const heardUntil = (node, seconds) => booted(node, { sinceBoot: [], heardAt: { n1: seconds * 1000 } });
  const judged = (...others) => reportedItsEnd("n1", [renewed(lease("n1"), 100), ...others], isLive);

  it("unless a witness heard it long after its last renewal", () => {
    assert.equal(judged(heardUntil("n2", 50), heardUntil("n3", 115), booted("n4")), true);
    assert.equal(judged(heardUntil("n2", 50), heardUntil("n3", 116)), false);
  });

  it("unless it has no witness, and another host was shut down in order", () => {
    const afterShutdown = booted("n3", { sinceShutdown: ["n1"] });
    assert.equal(judged(booted("n2"), booted("n3")), true);
    assert.equal(judged(booted("n2"), afterShutdown), false);
    assert.equal(judged(heardUntil("n2", 100), afterShutdown), true);
  });
});
