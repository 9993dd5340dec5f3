/** The rule for a failover that loses writes (controllers/ha/data-loss.pml), checked by spin. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { search } from "./spin.ts";

const model = resolve(import.meta.dirname, "../../controllers/ha/data-loss.pml");

describe("a failover, model-checked", () => {
  it("loses writes only if the guest was running when its host vanished", async () =>
    assert.match(await search(model), /errors: 0\n/));

  for (const defect of ["NO_LIST", "NO_SILENCE", "NO_SHUTDOWN", "NO_VOIDING"])
    it(`rolls a stopped guest back with ${defect}`, async () =>
      assert.match(await search(model, `-D${defect}`), /assertion violated/));
});
