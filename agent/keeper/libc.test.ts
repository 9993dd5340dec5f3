import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { releaseStartedPages } from "./libc.ts";

const fileKilobytes = () => Number(/^RssFile:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1]);

test("releases program pages used only at startup, and reloads them on demand", () => {
  const before = fileKilobytes();
  releaseStartedPages();
  const after = fileKilobytes();
  assert.ok(after < before / 2, `${before} kB before, ${after} kB after`);
  // Pages with code and constants, used and unused ones.
  assert.equal(
    new Intl.DateTimeFormat("de", { dateStyle: "full", timeZone: "UTC" }).format(0),
    "Donnerstag, 1. Januar 1970",
  );
  assert.equal(JSON.parse(JSON.stringify({ a: [1, "é"] })).a[1], "é");
  assert.throws(() => readFileSync("/nonexistent"), { code: "ENOENT" });
});
