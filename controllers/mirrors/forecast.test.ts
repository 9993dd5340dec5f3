import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { describe as definitionOf } from "./definition.ts";
import { forecastPromotion } from "./forecast.ts";
import { tooOld } from "./preflight.ts";

const NOW = "2026-01-01T12:00:00Z";
const ROOT = { name: "root", storageName: "tank", size: "1Gi", replicate: true };
const HA = { state: "Started", maxRestarts: 1, maxRelocations: 1, recoveryPriority: 0 };

function node(name, bridges = ["br0"], isUp = true) {
  const conditions = [{ type: "AgentReady", status: isUp ? "True" : "False" }];
  const status = { state: isUp ? "Online" : "Fenced", conditions, machines: { emulator: "qemu", bridges } };
  return { metadata: { name }, spec: {}, status };
}

/** The copy of "web" is on n1, and a minute old. */
function forecast({
  nodes = [node("n1"), node("n2")],
  ha = HA,
  jobs = 0,
  disarm,
  connected = true,
  asked = { type: "Planned" },
  copies = ["n1"],
  spec = {},
} = {}) {
  const machine = { driver: "QEMU", networks: [{ name: "lan", bridge: "br0" }] };
  const guest = {
    metadata: { name: "web" },
    spec: { volumes: [ROOT], machine, resources: { cpu: 1, memory: "1Gi" }, ...spec },
    status: { vmid: 100, state: "Running", volumes: [ROOT] },
  };
  const job = { metadata: { name: "j" }, spec: { guestName: "web" } };
  const definition = definitionOf(guest, ha ? { spec: ha } : undefined, Array(jobs).fill(job));
  const held = copies.map((name) => ({ name, role: "Standby", dataTime: NOW, volumeNames: ["root"] }));
  const peer = { role: "Primary", phase: "Active", epoch: 1, definition };
  const record = {
    metadata: { name: "web" },
    spec: { peerName: "east", id: "id" },
    status: { role: "Standby", phase: "Following", vmid: 100, dataTime: NOW, nodeNames: copies, nodes: held, peer },
  };
  const accept = { storages: [{ from: "tank", to: "tank" }], bridges: [{ from: "br0", to: "br0" }] };
  const links = nodes.map(({ metadata }) => ({ name: metadata.name, connected }));
  const objects = {
    cluster: { metadata: {}, spec: { ha: { scheduler: {}, disarm }, storages: [{ name: "tank", type: "ZFS" }] } },
    peers: [{ metadata: { name: "east" }, spec: { accept }, status: { nodes: links } }],
    guestMirrors: [record],
    nodes,
    ...Object.fromEntries(
      ["guests", "resources", "groups", "rules", "jobs", "inventories", "replicationPolicies"].map((kind) => [
        kind,
        [],
      ]),
    ),
  };
  return forecastPromotion(objects, [record], asked, Date.parse(NOW) + 60_000)[0];
}

describe("the forecast of a promotion", () => {
  it("names the node and the time of the copy", () => {
    const { outcome, nodeName, dataTime, warnings } = forecast({ jobs: 1 });
    assert.deepEqual([outcome, nodeName, dataTime, warnings], ["Started", "n1", NOW, []]);
    assert.equal(forecast({ ha: { ...HA, state: "Stopped" }, disarm: "Freeze" }).outcome, "Promoted");
  });

  it("lets HA move a guest from a node that cannot start it, and blocks it if no node can", () => {
    const nodes = [node("n1", []), node("n2")];
    assert.equal(forecast({ nodes }).nodeName, "n2");
    assert.match(forecast({ nodes, ha: null }).obstacle.message, /^n1 has its copy, and .*br0/);
    assert.equal(forecast({ nodes: [node("n1", []), node("n2", [])] }).obstacle.reason, "NoNodeFits");
  });

  it("is blocked by a disarmed cluster, a lost copy, a lost peer, old data and an incomplete definition", () => {
    const reasons = [
      { disarm: "Freeze" },
      { nodes: [node("n1", ["br0"], false), node("n2")] },
      { connected: false },
      { asked: { type: "Unplanned", acceptDataAgeSeconds: 59 } },
      { spec: { resources: undefined } },
    ].map((given) => forecast(given).obstacle?.reason);
    assert.deepEqual(reasons, ["Disarmed", "NoCopy", "PeerNotConnected", "DataTooOld", "NotAccepted"]);
  });

  it("takes another node's copy only in an unplanned promotion", () => {
    const lost = { nodes: [node("n1", ["br0"], false), node("n2")], copies: ["n1", "n2"] };
    const { nodeName, warnings } = forecast({ ...lost, asked: { type: "Unplanned" } });
    assert.deepEqual([nodeName, warnings], ["n2", ["the peer is up, and must be off"]]);
    assert.equal(forecast(lost).outcome, "Blocked");
  });

  it("warns of jobs and a group that the guest would lose", () => {
    const { outcome, warnings } = forecast({ jobs: 2, ha: { ...HA, groupName: "fast" } });
    assert.equal(outcome, "Started");
    assert.match(warnings.join(), /2 replication jobs at the peer, and nodes for 1 here.*HAGroup "fast"/);
  });
});

it("disks without a data time pass only the limit for any age", () => {
  const refusal = (seconds) => tooOld(undefined, seconds, Date.parse(NOW), Date.parse(NOW));
  assert.match(refusal(86_400).message, /has no data time, so it counts as 315360000s old/);
  assert.equal(refusal(315_360_000), undefined);
});
