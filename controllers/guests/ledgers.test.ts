import assert from "node:assert/strict";
import { test } from "node:test";
import { LEDGER_ANNOTATION, nodeLeaseName } from "../../crds/index.ts";
import { ledgersController } from "./ledgers.ts";

test("a restored Guest gets the uid of its successor, but never that of another Guest", () => {
  const successors = ["later", "other"].map((uid) => ({ uid, name: "web1" }));
  const annotations = { [LEDGER_ANNOTATION]: JSON.stringify([{ uid: "g1", successors }]) };
  const leases = [{ metadata: { name: nodeLeaseName("n1"), annotations } }];
  const guests = [{ metadata: { name: "web1", uid: "g1" } }, { metadata: { name: "db1", uid: "other" } }];
  const { work } = ledgersController().plan({ guests, leases });
  assert.match(JSON.stringify(work), /"status":\{"adoptedFrom":\["later"\]\}/);
});
