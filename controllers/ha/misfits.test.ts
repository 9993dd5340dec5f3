import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Cluster, ClusterNode, Guest, HAResource } from "../../crds/index.ts";
import { withDefaults } from "../../crds/testing/validate.ts";
import { complaints } from "./complaints.ts";
import { misfits } from "./misfits.ts";
import type { ClusterObjects } from "./objects.ts";

const object = <T>(kind: string, name: string, spec: object, more: object = {}, day = 1) =>
  ({
    ...withDefaults(kind, {
      apiVersion: "quorate.dev/v1alpha1",
      kind,
      metadata: { name, namespace: "lab", creationTimestamp: `2026-01-0${day}T00:00:00Z` },
      spec,
    }),
    ...more,
  }) as unknown as T;
const node = (name: string, capacity?: object) =>
  object<ClusterNode>("ClusterNode", name, {}, { status: { capacity } });
const guest = (name: string, spec: object, day = 1) =>
  object<Guest>("Guest", name, spec, { status: { nodeName: "n1" } }, day);
const cluster = (storages: object[] = []) =>
  object<Cluster>("Cluster", "lab", { links: [{ network: "10.6.0.0/24" }], storages });
const TANK = { name: "tank", type: "ZFS", dataset: "tank/guests" };

function found(subject: Guest, others: Partial<ClusterObjects> = {}): string {
  const objects = { cluster: cluster([TANK]), nodes: [node("n1")], guests: [subject], ...others } as ClusterObjects;
  const problem = misfits(objects)(subject);
  return problem === undefined ? "" : `${problem.reason}: ${problem.message}`;
}

describe("a storage of a guest", () => {
  const web = (storageName: string) =>
    guest("web", { machine: {}, volumes: [{ name: "root", storageName, size: "8Gi" }] });
  test("that the cluster has is fine", () => assert.equal(found(web("tank")), ""));
  test("that the cluster lacks is reported, with the available storages", () => {
    assert.equal(
      found(web("tnak")),
      'StorageNotFound: Guest "web", volume "root": the cluster has no storage "tnak"; it has "tank"; add it to Cluster.spec.storages, or recreate the guest with another',
    );
    assert.match(found(web("tank"), { cluster: cluster() }), /^StorageNotFound: .*; it has none; /);
  });
  test("is the one that the disk is on, whatever a move names", () => {
    const status = { nodeName: "n1", volumes: [{ name: "root", storageName: "tank" }] };
    assert.equal(found({ ...web("tnak"), status }), "");
  });
  test("must be on its node", () => {
    const on = (nodeNames: string[]) => ({ cluster: cluster([{ ...TANK, nodeNames }]) });
    assert.match(found(web("tank"), on(["n2", "n3"])), /^StorageNotOnNode: .* is on "n2", "n3" only, .* bound to "n1"/);
    assert.equal(found(web("tank"), on(["n1"])), "");
  });
});

describe("of two guests", () => {
  test("with one unit the younger does not fit", () => {
    const service = { service: { unit: "web.service" } };
    const guests = [
      guest("young", service, 2),
      guest("old", service),
      guest("db", { service: { unit: "db.service" } }),
    ];
    assert.deepEqual(
      guests.map((each) => found(each, { guests })),
      [
        'UnitNotUnique: Guest "young" is the unit web.service, as the older Guest "old" is; delete one of the two, or recreate this one with a unit of its own',
        "",
        "",
      ],
    );
  });
  test("with one hardware address the younger does not fit, however it is written", () => {
    const on = (macAddress?: string) => ({ machine: { networks: [{ name: "lan", bridge: "br0", macAddress }] } });
    const guests = [
      guest("old", on("52:54:00:12:34:ab")),
      guest("young", on("52:54:00:12:34:AB"), 2),
      guest("other", on("52:54:00:12:34:ac"), 3),
    ];
    const [old = "", young = "", other = ""] = guests.map((each) => found(each, { guests }));
    assert.deepEqual([old, other], ["", ""]);
    assert.match(young, /^MACAddressNotUnique: .*52:54:00:12:34:ab, as the older Guest "old" has/);
  });
});

describe("a guest that is larger than every node", () => {
  const nodes = [node("n1", { cpu: 4, memoryBytes: 2 ** 33 }), node("n2", { cpu: 8, memoryBytes: 2 ** 34 })];
  const sized = (cpu: number, memory: string) => guest("web", { machine: { kernel: "k" }, resources: { cpu, memory } });
  test("reports the largest node's capacity", () => {
    assert.equal(
      found(sized(9, "1Gi"), { nodes }),
      'TooLarge: Guest "web" wants 9 CPUs, and the largest node has 8; lower spec.resources.cpu',
    );
    assert.match(found(sized(1, "99Ti"), { nodes }), /^TooLarge: .* 99Ti of memory, and the largest node has 16384Mi;/);
  });
  test("and one that just fits on one is fine", () => assert.equal(found(sized(8, "16Gi"), { nodes }), ""));
  test("is fine as a service, whose size is a limit", () => {
    const service = guest("web", { service: { unit: "web.service" }, resources: { cpu: 64, memory: "1Ti" } });
    assert.equal(found(service, { nodes }), "");
  });
  test("is not judged while the size of a node is unknown", () =>
    assert.equal(found(sized(1024, "99Ti"), { nodes: [...nodes, node("n3")] }), ""));
});

test("the problem is reported on the HAResource", () => {
  const web = guest("web", { machine: {}, volumes: [{ name: "root", storageName: "nope", size: "8Gi" }] });
  const resources = [object<HAResource>("HAResource", "web", {})];
  const objects = { cluster: cluster(), nodes: [node("n1")], guests: [web], resources, groups: [] };
  assert.deepEqual(
    complaints(objects as unknown as ClusterObjects).map(({ reason }) => reason),
    ["StorageNotFound"],
  );
});
