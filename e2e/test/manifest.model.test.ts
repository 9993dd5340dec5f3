/** The rule for complete replication runs (agent/storage/drivers/manifest.pml), checked by spin. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { search } from "./spin.ts";

const model = resolve(import.meta.dirname, "../../agent/storage/drivers/manifest.pml");

describe("a run's manifest, model-checked", () => {
  it("lets a failover or promotion use the newest complete run", async () =>
    assert.match(await search(model), /errors: 0\n/));

  for (const defect of ["COMMON", "NO_MANIFEST", "COUNT"])
    it(`uses another run with ${defect}`, async () =>
      assert.match(await search(model, `-D${defect}`), /assertion violated/));
});
