import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRequest, parseResult } from "./protocol.ts";

test("a stamp keeps its ancestry and its manifest in requests and results", () => {
  const stamp = { run: 6, sequence: 3, dataTime: "2026-01-01T00:00:00Z", ancestry: "x@5.10,y", volumeNames: ["root"] };
  const request = {
    op: "receive",
    job: "100-0",
    volume: { volume: "root", storage: "tank" },
    stream: { to: "1" },
    stamp,
  };
  assert.deepEqual(parseRequest(request), request);
  const states = [{ exists: true, stamp, versions: [{ id: "1", order: 1, name: "a", createdAt: 1, holds: 0, stamp }] }];
  assert.deepEqual(parseResult("describe", states), states);
});
