/** An etcd restore with reboots and silent agents (agent/ledger/ledger.pml), checked by spin. Each rule is needed. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { LONG } from "../../lib/testing/long.ts";
import { search } from "./spin.ts";

const model = resolve(import.meta.dirname, "../../agent/ledger/ledger.pml");

describe("an etcd restore, model-checked", () => {
  for (const hosts of LONG ? [2, 3] : [2])
    it(`is safe with ${hosts} hosts`, async () => assert.match(await search(model, `-DN=${hosts}`), /errors: 0\n/));

  for (const defect of LONG ? ["NO_COUNT", "NO_MAJORITY", "NO_CLAIMS", "STAYS_SURE", "NO_WITNESSES"] : [])
    it(`is unsafe with ${defect}`, async () =>
      assert.match(await search(model, `-DN=${defect === "NO_COUNT" ? 3 : 2}`, `-D${defect}`), /assertion violated/));
});
