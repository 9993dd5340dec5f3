import assert from "node:assert/strict";
import { test } from "node:test";
import { precedesSealed } from "./sync.ts";

test("an unstamped snapshot precedes sealed data unless it is much later", () => {
  const sealed = { run: 1, sessionId: "a", includedSessionIds: ["a"], dataTime: "2026-01-01T00:00:00Z" };
  const unstamped = { dataTime: "2026-01-02T00:00:00Z" };
  assert.equal(precedesSealed(unstamped, sealed), false);
  assert.equal(precedesSealed({ dataTime: "2026-01-01T00:01:00Z" }, sealed), true);
});

test("sealed data precede those of a session that includes them, whatever their sequences", () => {
  const first = { run: 1, sequence: 90, sessionId: "a", includedSessionIds: ["a"] };
  const second = { run: 1, sequence: 80, sessionId: "b", includedSessionIds: ["a", "b"] };
  assert.deepEqual(
    [precedesSealed(first, second), precedesSealed(second, first), precedesSealed(first, first)],
    [true, false, false],
  );
});
