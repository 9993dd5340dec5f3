import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isPlanValid, QUIET_PLAN_MS } from "./plan-cache.ts";

describe("a plan that found nothing to do", () => {
  const rest = { known: "this", atMs: 0 };

  it("is made first", () => assert.equal(isPlanValid(undefined, "this", 0), false));

  it("holds for a few seconds", () => {
    assert.equal(isPlanValid(rest, "this", QUIET_PLAN_MS - 1), true);
    assert.equal(isPlanValid(rest, "this", QUIET_PLAN_MS), false);
  });

  it("is invalid once its input changes", () => assert.equal(isPlanValid(rest, "that", 1), false));
});
