/**
 * The lifecycle of a guest without HA (controllers/ha/step/lifecycle.pml), checked by spin: it never runs twice, and
 * each rule is needed.
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { LONG } from "../../lib/testing/long.ts";
import { search } from "./spin.ts";

const model = resolve(import.meta.dirname, "../../controllers/ha/step/lifecycle.pml");

describe("a guest without HA, model-checked", () => {
  it("never runs twice", async () => assert.match(await search(model), /errors: 0\n/));

  for (const defect of LONG ? ["FORCE_BY_TIME", "NO_REREAD", "NO_REVISION", "NO_GATE"] : [])
    it(`runs twice with ${defect}`, async () => assert.match(await search(model, `-D${defect}`), /assertion violated/));
});
