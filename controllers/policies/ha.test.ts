import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { HAResource } from "../../crds/index.ts";
import { World } from "./testing/world.ts";

const KIND = "HAPolicy";
const ready = {
  conditions: [{ type: "Ready", status: "True", reason: "R", message: "", lastTransitionTime: "2026-01-01T00:00:00Z" }],
};

function started(): World {
  const world = new World();
  world.guest("web1", "n1", { ha: "true" });
  world.guest("web2", "n2", { ha: "true" });
  world.apply(KIND, "default", { guestSelector: { matchLabels: { ha: "true" } }, maxRestarts: 3 });
  world.settle();
  return world;
}
const stateOf = (world: World, name: string) => world.get<HAResource>("HAResource", name).spec.state;

describe("an HAPolicy", () => {
  it("makes and owns an HAResource for each guest, and is Ready when all of them are", () => {
    const world = started();
    assert.deepEqual(world.names("HAResource"), ["web1", "web2"]);
    const { metadata, spec } = world.get<HAResource>("HAResource", "web1");
    assert.deepEqual(
      [metadata.labels, spec.maxRestarts, spec.state],
      [{ "quorate.dev/policy": "default" }, 3, "Started"],
    );
    world.status("HAResource", "web1", { state: "Started", ...ready });
    world.settle();
    assert.match(
      world.says(KIND, "default"),
      /^False GuestsNotReady: not in the requested state: 1 of 2 guests, "web2"/,
    );
    world.status("HAResource", "web2", { state: "Started", ...ready });
    world.settle();
    assert.match(world.says(KIND, "default"), /^True AllReady/);
  });

  it("leaves a guest stopped that somebody has stopped, and HAResources that were made by hand", () => {
    const world = started();
    world.guest("db1", "n3", { ha: "true" });
    world.apply("HAResource", "db1", { maxRestarts: 0 });
    world.apply("HAResource", "web1", { maxRestarts: 3, state: "Stopped" });
    world.settle();
    assert.deepEqual([stateOf(world, "web1"), stateOf(world, "web2")], ["Stopped", "Started"]);
    world.apply(KIND, "default", { guestSelector: {}, maxRestarts: 2, state: "Ignored" });
    world.settle();
    assert.deepEqual([stateOf(world, "web1"), stateOf(world, "web2")], ["Stopped", "Ignored"]);
    const restarts = ["web1", "web2", "db1"].map((name) => world.get<HAResource>("HAResource", name).spec.maxRestarts);
    assert.deepEqual(restarts, [2, 2, 0]);
  });

  it("does not start a guest that a Restore has made", () => {
    const world = started();
    world.guest("web3", "n3", { ha: "true" });
    Object.assign(world.get("Guest", "web3").metadata, { annotations: { "quorate.dev/restore": "uid" } });
    world.settle();
    assert.equal(stateOf(world, "web3"), "Stopped");
  });

  it("names a group that does not exist", () => {
    const world = started();
    const spec = { guestSelector: {}, groupName: "frist-two" };
    world.apply(KIND, "default", spec);
    world.settle();
    assert.match(world.says(KIND, "default"), /^False GroupNotFound: no HAGroup "frist-two" .* correct spec.groupName/);
    world.apply("HAGroup", "frist-two", { nodes: [{ name: "n1" }] });
    world.settle();
    assert.match(world.says(KIND, "default"), /^False GuestsNotReady/);
  });

  it("takes a guest out of HA when its labels change", () => {
    const world = started();
    world.guest("web1", "n1", {});
    world.settle();
    assert.deepEqual(world.names("HAResource"), ["web2"]);
  });

  it("keeps the record of a guest that may still run, though its Guest object is gone", () => {
    const world = started();
    world.status("HAResource", "web1", { state: "Started" });
    world.status("HAResource", "web2", { state: "Stopped" });
    for (const name of ["web1", "web2"]) world.delete("Guest", name);
    world.settle();
    assert.deepEqual(world.names("HAResource"), ["web1"]);
  });

  it("does nothing without a Cluster that has its hosts", () => {
    const world = new World();
    world.delete("Cluster", "lab");
    world.guest("web1", "n1");
    for (const kind of [KIND, "ReplicationPolicy"]) world.apply(kind, "default", { guestSelector: {} });
    world.settle();
    assert.deepEqual(world.written, ["applyStatus ReplicationPolicy default", "applyStatus HAPolicy default"]);
    assert.match(world.says(KIND, "default"), /^False ClusterNotFound/);
  });
});
