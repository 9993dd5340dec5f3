import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { reasonEntries } from "./surface-names.ts";
import { readSources } from "./syntax.ts";

const root = join(import.meta.dirname, "../..");
/** The lab and the benchmarks have reasons in the same table, which no user meets. */
const SHIPPED = "{agent,controllers,crds,lib,plugin}/**/*.ts";
/** `reasonEntries` lists these statuses and names of conditions, prechecks and kinds as reasons. */
const NOT_REASONS =
  "True False AgentReady ConfigInSync CopiesRemoved CorosyncVersion GuestsCovered Migration Promotion".split(" ");

describe("docs/reference/reasons.md", () => {
  const files = globSync(SHIPPED, { cwd: root }).filter(
    (file) => !/\.test\.ts$|\/testing[/.]|^lib\/errors\.ts$|^crds\/types\.ts$/.test(file),
  );
  const used = new Set(files.flatMap((file) => quotedWords(read(file))));
  const cells = captures(read("docs/reference/reasons.md"), /^\| `([^|]+)` \|/gm);
  const explained = cells.flatMap((cell) => cell.split("`, `"));

  it("explains each reason of shipped code", () => {
    const errors = quotedWords(/const REASONS = .*? as const/s.exec(read("lib/errors.ts"))?.[0] ?? assert.fail());
    const found = captures(reasonEntries(readSources(root)).join("\n"), /^reason (\w+)$/gm);
    const known = new Set([...explained, ...NOT_REASONS]);
    const unexplained = [...errors, ...found].filter((reason) => used.has(reason) && !known.has(reason));
    assert.deepEqual(unexplained, []);
  });

  it("explains only reasons that exist", () => {
    const unknown = explained.filter((reason) => !used.has(reason));
    assert.deepEqual(unknown, []);
  });
});

function read(file: string): string {
  return readFileSync(join(root, file), "utf8");
}

function quotedWords(source: string): string[] {
  return captures(source, /"([A-Z]\w+)"/g);
}

function captures(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, capture = ""]) => capture);
}
