import assert from "node:assert/strict";
import { it } from "node:test";
import { loadView, nodesOf } from "./view.ts";

const named = (name, status = {}, spec = {}) => ({ metadata: { name }, spec, status });
const cluster = {
  nowMs: 10_000_000,
  cluster: { spec: { storages: [{ name: "tank", type: "ZFS", dataset: "tank/guests" }] } },
  nodes: ["n1", "n2", "n3", "n4"].map((name) => named(name)),
  guests: [named("web1", { nodeName: "n3", vmid: 100 }, { resources: { cpu: 2, memory: "1Gi" } })],
  guestMirrors: [named("mail", { vmid: 200 })],
  migrations: ["n1", "removed"].map((sourceNodeName) => named("move", { sourceNodeName }, { guestName: "web1" })),
  inventories: [named("n2", { disks: [{ vmid: 100 }] }), named("n4", { disks: [{ vmid: 101 }] })],
};
const history = (...ages) => ({ atMs: cluster.nowMs, stepSeconds: 10, points: ages.map((age) => [age, 1]) });

it("a guest's graphs join the samples of the hosts where it ran, and keep their gaps", () => {
  const web1 = { section: "guests", name: "web1", range: "Hour" };
  assert.deepEqual(nodesOf(cluster, web1), ["n3", "n1", "n2"]);
  assert.equal(loadView(cluster, web1, new Map([["n2", { history: history() }]])).isWaiting, true);
  const answers = new Map([
    ["n3", { history: history(10, 0) }],
    ["n1", { history: history(3610, 3600, 3590, 30, 20), problem: "n1 is lost" }],
  ]);
  const { runs, notes, cpus, memoryBytes } = loadView(cluster, web1, answers);
  const told = runs.map(({ node, points }) => `${node} ${points.map(([atMs]) => (cluster.nowMs - atMs) / 1000)}`);
  assert.deepEqual(told, ["n1 3600,3590", "n1 30,20", "n3 10,0"]);
  assert.deepEqual([notes, cpus, memoryBytes], [["n1 is lost"], 2, 2 ** 30]);
});

it("the target of a migration has no samples until the guest has left the source", () => {
  const answers = new Map([
    ["n1", { history: history(60, 50, 40, 30, 20) }],
    ["n2", { history: history(55, 45) }],
    ["n3", { history: history(25, 15, 5) }],
  ]);
  const { runs } = loadView(cluster, { section: "guests", name: "web1", range: "Hour" }, answers);
  assert.deepEqual(
    runs.map(({ node, points }) => `${node} ${points.length}`),
    ["n1 5", "n3 2"],
  );
});

it("a pool's shares add up to what is used, and name their guests", () => {
  const volumes = [100, 100, 200, 300].map((vmid) => ({ vmid, isCopy: vmid > 100, bytes: 10 }));
  const space = { used: 100, free: 50, volumes, recoveryPoints: 5 };
  const pools = [{ name: "tank", space: { ...space, snapshots: 30 } }, { name: "trees", space }, { name: "slow" }];
  const view = loadView(cluster, { section: "hosts", name: "n1", range: "Hour" }, new Map([["n1", { pools }]]));
  assert.deepEqual(
    view.pools.map(({ shares, note }) => note ?? shares.map(({ label, bytes }) => `${label} ${bytes}`).join(", ")),
    [
      "Guests 20, Copies 20, Snapshots 30, Recovery points 5, Other 25",
      "Guests 20, Copies 20, Recovery points 5, Snapshots and other 55",
      "Measuring…",
    ],
  );
  const lost = new Map([["n1", { pools, problem: "n1 is lost" }]]);
  assert.equal(loadView(cluster, { section: "hosts", name: "n1", range: "Hour" }, lost).pools, undefined);
  assert.deepEqual(view.pools[0].holders, [
    { name: "web1", path: "guests/web1", isCopy: false, bytes: 20 },
    { name: "mail", path: undefined, isCopy: true, bytes: 10 },
    { name: "vmid 300, of no guest", path: undefined, isCopy: true, bytes: 10 },
  ]);
});
