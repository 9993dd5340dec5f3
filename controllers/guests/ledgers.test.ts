import assert from "node:assert/strict";
import { test } from "node:test";
import { LEDGER_ANNOTATION, nodeLeaseName } from "../../crds/index.ts";
import { ledgersController } from "./ledgers.ts";

test("a restored Guest gets the nodes of the volumes that a ledger knows, and keeps those of the others", () => {
  const repaired = (restored, known) => {
    const run = { number: 5, nodeName: "n2", volumes: known ? [{ name: "a", ...known }] : [] };
    const annotations = { [LEDGER_ANNOTATION]: JSON.stringify([{ uid: "g1", run }]) };
    const leases = [{ metadata: { name: nodeLeaseName("n2"), annotations } }];
    const status = { run: { number: 1 }, volumes: [{ name: "a", ...restored }] };
    const guests = [{ metadata: { name: "web1", uid: "g1" }, spec: {}, status }];
    const { work } = ledgersController().plan({ guests, leases });
    const { name: _, ...place } = JSON.parse(/"volumes":\[(.*?)\]/.exec(JSON.stringify(work))[1]);
    return place;
  };
  const left = { lastNodeName: "n1", detached: true };
  assert.deepEqual(repaired({}, left), left);
  assert.deepEqual(repaired(left, {}), {});
  assert.deepEqual(repaired(left, undefined), left);
  assert.deepEqual(repaired(left, { lastNodeName: "n1" }), left);
  assert.deepEqual(repaired(left, { lastNodeName: "n2" }), { lastNodeName: "n2" });
  assert.deepEqual(repaired({ unused: true }, {}), {});
  assert.deepEqual(repaired({ unused: true }, { unused: true }), { unused: true });
  assert.deepEqual(repaired({}, { unused: true }), {});
});

test("a restored Guest gets the uid of its successor, but never that of another Guest", () => {
  const successors = ["later", "other"].map((uid) => ({ uid, name: "web1" }));
  const annotations = { [LEDGER_ANNOTATION]: JSON.stringify([{ uid: "g1", successors }]) };
  const leases = [{ metadata: { name: nodeLeaseName("n1"), annotations } }];
  const guests = [{ metadata: { name: "web1", uid: "g1" } }, { metadata: { name: "db1", uid: "other" } }];
  const { work } = ledgersController().plan({ guests, leases });
  assert.match(JSON.stringify(work), /"status":\{"adoptedFrom":\["later"\]\}/);
});
