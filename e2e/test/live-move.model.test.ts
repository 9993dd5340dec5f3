/**
 * The protocol of a live migration (controllers/ha/step/live-move.pml), checked by spin. Each rule is shown to be
 * needed by breaking it.
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { LONG } from "../../lib/testing/long.ts";
import { search } from "./spin.ts";

const model = resolve(import.meta.dirname, "../../controllers/ha/step/live-move.pml");

const DEFECTS = {
  "the target is told before the mark is durable": "TELLS_BEFORE_MARK",
  "the target's Lease does not name the guest": "UNANNOUNCED",
  "something else resumes a paused source": "RESUMES_FORGOTTEN",
  "the source forgets its mark before the handover is on record": "FORGETS_UNRECORDED",
  "a complete target gives up by itself": "GIVES_UP_WHEN_COMPLETE",
  "the mark is a write to the API server": "API_IN_PAUSE",
  "the source starts a guest that it has handed over": "STARTS_WITH_MARK",
  "an agent needs the API server to reach the other": "NEEDS_OBJECTS",
  "the source forgets its mark while the target waits for its word": "FORGETS_UNTOLD",
  "a complete target that reaches nobody resumes the guest": "RESUMES_UNTOLD",
  "a recovery does not wait for the target": "RECOVERS_AT_ONCE",
};

describe("a live migration, model-checked", () => {
  it("runs the guest once, on its newest data, and never keeps it paused for the API server", async () => {
    const verdict = await search(model, `-DFAULTS=${LONG ? 10 : 3}`);
    assert.match(verdict, /errors: 0\n/);
    assert.ok(Number(/(\d+) states, stored/.exec(verdict)?.[1]) > 1000, verdict);
  });

  if (LONG)
    it("runs a guest without HA once, if a forced move needs both hosts confirmed off", async () => {
      assert.match(await search(model, "-DWITHOUT_HA"), /errors: 0\n/);
      assert.match(await search(model, "-DWITHOUT_HA", "-DCONFIRMS_ONLY_OWNER"), /assertion violated/);
    });

  for (const [defect, flag] of LONG ? Object.entries(DEFECTS) : [])
    it(`fails when ${defect}`, async () =>
      assert.match(await search(model, "-DFAULTS=6", `-D${flag}`), /assertion violated/));
});
