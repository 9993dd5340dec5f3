import assert from "node:assert/strict";
import { test } from "node:test";
import { ROOT } from "./release.ts";
import { listed, surfaceOf } from "./surface.ts";

const surface = await surfaceOf(ROOT);

test("the released surface is kept; to break a line, delete it and give the upgrade step in CHANGELOG.md", () => {
  assert.deepEqual(
    listed().filter((entry) => !surface.keeps(entry)),
    [],
  );
});
