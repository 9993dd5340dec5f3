import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

const PROGRAM = `
import { readFileSync } from "node:fs";
import { lockProgram, releaseStartedPages } from "./agent/keeper/libc.ts";
releaseStartedPages();
lockProgram();
let garbage = Array.from({ length: 500_000 }, (_, n) => ({ n }));
garbage = [];
for (let n = 0; n < 2; n += 1) gc({ type: "major", execution: "sync", flavor: "last-resort" });
console.log(/^VmLck:.*$/m.exec(readFileSync("/proc/self/status", "utf8"))[0]);
`;

test("a keeper that is locked in memory survives releasing heap memory", () => {
  const words = ["--disable-warning=ExperimentalWarning", "--expose-gc", "--input-type=module", "--eval", PROGRAM];
  const said = execFileSync(process.execPath, words, { encoding: "utf8", cwd: `${import.meta.dirname}/../..` });
  assert.match(said, /^VmLck:\s+[1-9]\d* kB$/m);
});
