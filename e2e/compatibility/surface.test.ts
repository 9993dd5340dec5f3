import assert from "node:assert/strict";
import { test } from "node:test";
import { ROOT } from "./release.ts";
import { listed, surfaceOf } from "./surface.ts";

const surface = await surfaceOf(ROOT);

test("nothing of the released surface is gone or has changed; add the new beside the old", () => {
  assert.deepEqual(
    listed().filter((entry) => !surface.keeps(entry)),
    [],
  );
});

test("surface.txt lists what was added; if not, run: make generate", () => {
  const list = new Set(listed());
  assert.deepEqual(
    [...surface.entries].filter((entry) => !list.has(entry)),
    [],
  );
});
