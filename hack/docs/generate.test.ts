import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { generatedPages } from "./generate.ts";

it("the generated parts of the manual are current; if not, run: make generate", () => {
  for (const [path, text] of generatedPages())
    assert.equal(readFileSync(join(import.meta.dirname, "../..", path), "utf8"), text, `${path} is out of date`);
});
