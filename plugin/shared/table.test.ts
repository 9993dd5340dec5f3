import assert from "node:assert/strict";
import { test } from "node:test";
import { table } from "./table.ts";

test("columns line up after characters of double width", () => {
  const rows = [
    ["日本", "x"],
    ["abcde", "y"],
  ];
  assert.equal(table(["A", "B"], rows, { colours: { dim: String } }), "A       B\n日本    x\nabcde   y");
});
