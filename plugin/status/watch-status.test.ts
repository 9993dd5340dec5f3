import assert from "node:assert/strict";
import { it } from "node:test";
import { sanitize } from "../shared/sanitize.ts";
import { screen } from "./watch-status.ts";

it("status --watch fits a long report into the terminal, and keeps its problems", () => {
  const guests = Array.from({ length: 50 }, (_, index) => `vm-${index}`);
  const lines = sanitize(screen(["quorum", ...guests, "PROBLEMS", "n1 is lost\n"].join("\n"), 10)).split("\n");
  assert.equal(lines.length, 10);
  assert.deepEqual(
    [lines[0], ...lines.slice(-4, -1)],
    ["quorum", "… 45 more lines; without --watch, all are shown", "PROBLEMS", "n1 is lost"],
  );
});
