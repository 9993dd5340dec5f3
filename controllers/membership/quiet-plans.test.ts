import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { holds, QUIET_PLAN_MS } from "./quiet-plans.ts";

describe("a plan that found nothing to do", () => {
  const rest = { known: "this", atMs: 0 };

  it("is made first", () => assert.equal(holds(undefined, "this", 0), false));

  it("holds for a few seconds", () => {
    assert.equal(holds(rest, "this", QUIET_PLAN_MS - 1), true);
    assert.equal(holds(rest, "this", QUIET_PLAN_MS), false);
  });

  it("is invalid once its input changes", () => assert.equal(holds(rest, "that", 1), false));
});
