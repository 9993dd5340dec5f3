import assert from "node:assert/strict";
import { test } from "node:test";
import { hasGoneBack } from "./beginning.ts";

test("only an earlier version of the same object shows an etcd restore", () => {
  const object = ([name, resourceVersion]) => ({ metadata: { name, resourceVersion } });
  const cached = (guests) => ({
    cluster: object(["lab", "1"]),
    guests: Object.entries(guests).map(object),
    resources: [],
  });
  const after = (guests) => hasGoneBack(cached({ a: "20", b: "9" }), cached(guests));
  assert.deepEqual([after({ a: "21", b: "10" }), after({ b: "9" }), after({ b: "8" })], [false, false, true]);
});
