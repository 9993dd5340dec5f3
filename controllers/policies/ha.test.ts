import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ADOPT_ANNOTATION, GUESTS_ANNOTATION, type HAResource, startAsNew } from "../../crds/index.ts";
import { World } from "./testing/world.ts";

const KIND = "HAPolicy";
const DAY_MS = 86_400_000;
const HA = { matchLabels: { ha: "true" } };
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
  it("makes an HAResource for each guest, and is Ready when all of them are", () => {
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

  it("keeps the record of a deleted Guest for a day, and longer if it may still run", () => {
    const world = started();
    world.status("HAResource", "web1", { state: "Started", nodeName: "n1" });
    world.status("HAResource", "web2", { state: "Stopped", nodeName: "n2" });
    for (const name of ["web1", "web2"]) world.delete("Guest", name);
    world.settle();
    assert.deepEqual(world.names("HAResource"), ["web1", "web2"]);
    world.wallMs += DAY_MS;
    world.settle();
    assert.deepEqual(world.names("HAResource"), ["web1"]);
  });

  it("gives a guest that starts as new nothing of the deleted one", () => {
    const world = started();
    world.apply("HAResource", "web1", { state: "Stopped" });
    world.status("HAResource", "web1", { state: "Stopped", nodeName: "n1" });
    world.status("Guest", "web1", { nodeName: undefined });
    const { metadata } = world.get("Guest", "web1");
    metadata.annotations = { [ADOPT_ANNOTATION]: startAsNew(metadata.uid ?? "") };
    world.settle();
    assert.equal(stateOf(world, "web1"), "Started");
  });

  /** Deletes the stopped web1, and applies a Guest of that name an hour later. */
  const recreated = (status: object, slip = (_: World) => {}) => {
    const world = started();
    world.apply("HAResource", "web1", { state: "Stopped" });
    world.status("HAResource", "web1", { state: "Stopped", nodeName: "n1" });
    world.delete("Guest", "web1");
    slip(world);
    world.settle();
    world.wallMs += DAY_MS / 24;
    world.guest("web1", "n1", { ha: "true" });
    world.status("Guest", "web1", { ...status });
    return world;
  };

  it("starts a guest that gets new disks under the name of a stopped one, but not one that adopts its disks", () => {
    const states = [{}, { adoptedFrom: ["u"] }].map((status) => {
      const world = recreated(status);
      world.settle();
      return stateOf(world, "web1");
    });
    assert.deepEqual(states, ["Started", "Stopped"]);
  });

  it("lets a guest start as new even if the policy of the deleted one is gone", () => {
    const world = recreated({ nodeName: undefined }, (each) => each.delete(KIND, "default"));
    const { metadata } = world.get("Guest", "web1");
    metadata.annotations = { [ADOPT_ANNOTATION]: startAsNew(metadata.uid ?? "") };
    world.settle();
    assert.deepEqual(world.names("HAResource"), ["web2"]);
  });

  it("neither starts nor stops a guest that passes to another policy, and back", () => {
    const world = started();
    world.apply("HAResource", "web1", { state: "Stopped" });
    for (const priority of [1, -1]) {
      world.apply(KIND, "parked", { guestSelector: {}, state: "Stopped", priority });
      world.settle();
      assert.deepEqual([stateOf(world, "web1"), stateOf(world, "web2")], ["Stopped", "Started"]);
    }
    assert.match(world.says(KIND, "parked"), /^False Outranked: it is ignored for "web1", "web2", because "default"/);
  });

  it("stops and starts its guests, except one that was stopped before", () => {
    const world = started();
    world.apply("HAResource", "web1", { state: "Stopped" });
    for (const state of ["Stopped", "Started"]) {
      world.apply(KIND, "default", { guestSelector: HA, state });
      world.settle();
      assert.deepEqual([stateOf(world, "web1"), stateOf(world, "web2")], ["Stopped", state]);
    }
  });

  it("removes the owner reference of an earlier release, and leaves an orphan alone", () => {
    const world = started();
    for (const name of ["web1", "web2"]) {
      delete world.get("HAResource", name).metadata.annotations?.["quorate.dev/removal-delay-seconds"];
      world.guest(name, "n1", {});
    }
    const ownerReferences = [{ apiVersion: "quorate.dev/v1alpha1", kind: KIND, name: "default", uid: "u" }];
    Object.assign(world.get("HAResource", "web1").metadata, { ownerReferences });
    world.settle();
    assert.equal(world.get("HAResource", "web1").metadata.ownerReferences, undefined);
    world.wallMs += DAY_MS;
    world.settle();
    assert.deepEqual(world.names("HAResource"), ["web2"]);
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

describe("a guest that loses its HAPolicy", () => {
  const slips: Record<string, (world: World) => void> = {
    "by its label": (world) => world.guest("web1", "n1", { ha: "ture" }),
    "by a selector": (world) => world.apply(KIND, "default", { guestSelector: { matchLabels: { ah: "true" } } }),
    "by a deletion": (world) => world.delete(KIND, "default"),
  };
  for (const [name, slip] of Object.entries(slips))
    it(`${name} keeps its HAResource for a day, which is a problem`, () => {
      const world = started();
      world.apply("HAResource", "web1", { state: "Stopped", maxDataAgeSeconds: 60 });
      const { spec } = world.get<HAResource>("HAResource", "web1");
      slip(world);
      world.settle();
      world.wallMs += DAY_MS - 1000;
      world.settle();
      assert.match(
        world.problems().join("\n"),
        /HAPolicy default GuestsUnselected: .*: web1.* From 2026-01-02T00:00:00Z on, they leave HA.* kubectl delete haresource web1/,
      );
      world.guest("web1", "n1", { ha: "true" });
      world.apply(KIND, "default", { guestSelector: HA });
      world.settle();
      assert.deepEqual([world.get<HAResource>("HAResource", "web1").spec, world.problems()], [spec, []]);
      slip(world);
      world.settle();
      world.wallMs += DAY_MS;
      world.settle();
      assert.ok(!world.names("HAResource").includes("web1"));
    });

  it("keeps it beyond the day if its runStrategy would start it, or during a failover", () => {
    const world = started();
    world.apply("HAResource", "web1", { state: "Stopped" });
    Object.assign(world.get<HAResource>("Guest", "web1").spec, { runStrategy: "Always" });
    world.status("HAResource", "web2", { state: "Recovery" });
    world.delete(KIND, "default");
    world.settle();
    world.wallMs += DAY_MS;
    world.settle();
    assert.deepEqual(world.names("HAResource"), ["web1", "web2"]);
  });
});

describe("a generated HAResource", () => {
  const ran = { startTime: "2025-01-01T00:00:00Z" };
  const lost = (state: string) => {
    const conditions = [
      { type: "Ready", status: "Unknown", reason: "NotConfirmed", message: `it was ${state} on n1,` },
    ];
    return { ...ran, state: "Unknown", conditions };
  };
  const cases: [string, object, string | undefined, boolean?][] = [
    ["has never run", { state: "Stopped" }, "Started"],
    ["runs", { ...ran, state: "Running" }, "Started"],
    ["has crashed", { ...ran, state: "Failed" }, "Started"],
    ["waits for a start", { ...ran, state: "Stopped", lifecycle: { requestedState: "Started" } }, "Started"],
    ["ran on a lost host", lost("Running"), "Started"],
    ["was stopped on a lost host", lost("Stopped"), "Stopped"],
    ["was stopped", { ...ran, state: "Stopped" }, "Stopped"],
    ["is adopted and stopped", { adoptedFrom: ["u"], state: "Stopped" }, "Stopped"],
    ["is adopted and not reported yet", { adoptedFrom: ["u"] }, undefined],
    ["is reported as stopped, but has a process", { adoptedFrom: ["u"], state: "Stopped" }, undefined, true],
    ["has no node, and may have disks", { nodeName: undefined }, undefined],
  ];
  const generated = (prepare: (world: World) => void) => {
    const world = new World();
    world.guest("web1", "n1");
    prepare(world);
    world.apply(KIND, "all", { guestSelector: {} });
    world.settle();
    return world.names("HAResource").length === 0 ? undefined : stateOf(world, "web1");
  };
  for (const [name, status, state, hasProcess] of cases)
    it(`is ${state ?? "not made yet"} for a guest that ${name}`, () => {
      const lease = { metadata: { annotations: { [GUESTS_ANNOTATION]: '{"web1":""}' } } };
      const prepare = (world: World) => {
        world.status("Guest", "web1", { ...status });
        if (hasProcess) world.leases = [lease as never];
      };
      assert.equal(generated(prepare), state);
    });

  it("of a guest without disks or a node follows what the hosts remember", () => {
    const stateWith = (...guests: object[]) =>
      generated((world) => {
        world.apply("Guest", "web1", { service: { unit: "web1.service" } });
        world.status("Guest", "web1", { nodeName: undefined });
        const guestUids = [world.get("Guest", "web1").metadata.uid];
        for (const node of ["n1", "n2", "n3"]) world.status("ClusterNode", node, { sought: { guestUids, guests } });
      });
    const states = [stateWith(), stateWith({ name: "web1", running: true }), stateWith({ name: "web1" })];
    assert.deepEqual(states, ["Started", "Started", "Stopped"]);
  });
});
