import assert from "node:assert/strict";
import { test } from "node:test";
import { LEDGER_ANNOTATION, nodeLeaseName } from "../../crds/index.ts";
import { ledgersController } from "./ledgers.ts";

function recovered(run, status) {
  const annotations = { [LEDGER_ANNOTATION]: JSON.stringify([{ uid: "g1", run }]) };
  const leases = [{ metadata: { name: nodeLeaseName("n2"), annotations } }];
  const guests = [{ metadata: { name: "web1", uid: "g1" }, spec: {}, status }];
  const { work } = ledgersController().plan({ guests, leases });
  return JSON.parse(JSON.stringify(work)).work[0]?.change.status;
}

const day = (number) => `2026-01-0${number}T00:00:00Z`;

test("a restored Guest gets the volumes of a later run as they were, and keeps those that the run lacked", () => {
  const moved = { name: "a", storageName: "fast", moveCount: 1, movedInRun: 5 };
  const run = { number: 5, nodeName: "n2", volumes: [{ name: "a" }, { name: "new", unused: true }], moved: [moved] };
  const volumes = [{ name: "a", size: "1Gi", storageName: "tank", lastNodeName: "n1", detached: true }, { name: "b" }];
  for (const status of [{ run: { number: 1 } }, { run: { number: 5 }, lastNodeName: "n2" }]) {
    const after = recovered(run, { ...status, volumes });
    assert.deepEqual([after.lastNodeName, after.run.number], ["n2", 5]);
    assert.deepEqual(after.volumes, [{ size: "1Gi", ...moved }, { name: "new", unused: true }, { name: "b" }]);
    assert.equal(recovered(run, after), undefined);
  }
});

test("a Guest outnumbers an abandoned history, and loses its binding to a rival one", () => {
  const status = { nodeName: "n1", lastNodeName: "n1", run: { number: 5 }, historyTime: day(2) };
  const after = (number, historyTime) => recovered({ number, nodeName: "n2", historyTime }, status);
  assert.deepEqual(after(7, day(1)), { run: { number: 8, startTime: null } });
  assert.deepEqual(after(3, day(3)), { nodeName: null, lastNodeName: null, historyTime: day(3) });
  assert.equal(after(3, day(1)), undefined);
});

test("a restored Guest gets the uid of its successor, but never that of another Guest", () => {
  const successors = ["later", "other"].map((uid) => ({ uid, name: "web1" }));
  const annotations = { [LEDGER_ANNOTATION]: JSON.stringify([{ uid: "g1", successors }]) };
  const leases = [{ metadata: { name: nodeLeaseName("n1"), annotations } }];
  const guests = [{ metadata: { name: "web1", uid: "g1" } }, { metadata: { name: "db1", uid: "other" } }];
  const { work } = ledgersController().plan({ guests, leases });
  assert.match(JSON.stringify(work), /"status":\{"adoptedFrom":\["later"\]\}/);
});
