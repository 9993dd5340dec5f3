/** The comparison of two states of a guest's disks (crds/rules/ancestry.pml), checked by spin. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { search } from "./spin.ts";

const model = resolve(import.meta.dirname, "../../crds/rules/ancestry.pml");

describe("ancestry, model-checked", () => {
  it("an ancestor has no write that its descendant lacks, and superseded data have no later one", async () =>
    assert.match(await search(model), /errors: 0\n/));

  for (const defect of ["BY_NUMBERS", "ONE_BRANCH", "WHOLE_RUN", "UNKNOWN_IS_OLD", "HIGHER_RUN_WINS"])
    it(`loses writes with ${defect}`, async () =>
      assert.match(await search(model, `-D${defect}`), /assertion violated/));
});
