import assert from "node:assert/strict";
import { test } from "node:test";
import { latestSet } from "./latest-set.ts";

test("the stale copy of a removed volume is ignored, also after the clock was set back", () => {
  const first = { name: "first", job: "100-0", createdAt: 500, stamp: { volumes: 2 } };
  for (const createdAt of [400, 500, 600]) {
    const second = { name: "second", job: "100-0", createdAt, stamp: { volumes: 1 } };
    assert.equal(latestSet([{ versions: [first] }, { versions: [first, second] }]).name, "second");
  }
});
