import assert from "node:assert/strict";
import { test } from "node:test";
import { inSync } from "./in-sync.ts";

const jobTo = (node) => ({ metadata: { name: `db1.${node}` }, spec: { guestName: "db1", mode: "Synchronous" } });
const RECORD = { state: "InSync", id: "a", run: 3, reservedRun: 0, sourceNodeName: "n1", targetNodeName: "n2" };

function shown({ spec = {}, status = {}, disk = {}, others = [] }) {
  const volumes = [{ name: "root", storageName: "tank", replicate: true }];
  const place = { vmid: 100, nodeName: "n1", lastNodeName: "n1", run: { number: 3 } };
  const guest = {
    metadata: { name: "db1" },
    spec: { machine: {}, volumes, ...spec },
    status: { ...place, volumes, synchronous: RECORD, ...status },
  };
  const copy = { vmid: 100, volume: "root", storageName: "tank", role: "Copy", run: 3, syncId: "a", ...disk };
  const found = inSync(jobTo("n2"), guest, "n2", {
    cluster: { spec: { storages: [{ name: "tank" }] } },
    nodes: [{ metadata: { name: "n2" }, status: { conditions: [{ type: "AgentReady", status: "True" }] } }],
    inventories: [{ metadata: { name: "n2" }, status: { disks: [copy] } }],
    jobs: [jobTo("n2"), ...others],
    wallMs: 0,
  });
  return `${found.status} ${found.reason}`;
}

test("InSync needs both the record and the target's confirmation", () => {
  assert.equal(shown({}), "True InSync");
  assert.equal(shown({ disk: { syncId: "earlier" } }), "False TargetUnconfirmed");
  assert.equal(shown({ status: { synchronous: { ...RECORD, state: "Joining" } } }), "False Joining");
  assert.equal(shown({ status: { state: "Stopped" }, disk: { final: true } }), "True CopyComplete");
});

test("an agent that does not know the record voids it by a start, a migration or a takeover", () => {
  for (const status of [{ run: { number: 4 } }, { startTime: "later" }, { reservedRun: 4 }, { lastNodeName: "n3" }])
    assert.equal(shown({ status }), "False Pending");
});

test("only one job of a QEMU machine is synchronous", () => {
  for (const machine of [undefined, { driver: "Libvirt" }])
    assert.equal(shown({ spec: { machine } }), "False NotSupported");
  assert.equal(shown({ others: [jobTo("n0")] }), "False OtherJobSynchronous");
});
