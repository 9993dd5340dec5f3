import assert from "node:assert/strict";
import { test } from "node:test";
import { LEDGER_ANNOTATION, nodeLeaseName } from "../../crds/index.ts";
import { ledgersController } from "./ledgers.ts";

test("a restored Guest gets the nodes of the volumes that a ledger knows, and keeps those of the others", () => {
  const left = { lastNodeName: "n1", detached: true };
  const run = { number: 5, nodeName: "n2", volumes: [{ name: "used" }, { name: "removed", ...left }] };
  const annotations = { [LEDGER_ANNOTATION]: JSON.stringify([{ uid: "g1", run }]) };
  const leases = [{ metadata: { name: nodeLeaseName("n2"), annotations } }];
  const volumes = [{ name: "used", ...left }, { name: "removed" }, { name: "unknown", ...left }];
  const guests = [{ metadata: { name: "web1", uid: "g1" }, spec: {}, status: { run: { number: 1 }, volumes } }];
  const { work } = ledgersController().plan({ guests, leases });
  assert.ok(JSON.stringify(work).includes(JSON.stringify([...run.volumes, volumes[2]])));
});

test("a restored Guest gets the uid of its successor, but never that of another Guest", () => {
  const successors = ["later", "other"].map((uid) => ({ uid, name: "web1" }));
  const annotations = { [LEDGER_ANNOTATION]: JSON.stringify([{ uid: "g1", successors }]) };
  const leases = [{ metadata: { name: nodeLeaseName("n1"), annotations } }];
  const guests = [{ metadata: { name: "web1", uid: "g1" } }, { metadata: { name: "db1", uid: "other" } }];
  const { work } = ledgersController().plan({ guests, leases });
  assert.match(JSON.stringify(work), /"status":\{"adoptedFrom":\["later"\]\}/);
});
