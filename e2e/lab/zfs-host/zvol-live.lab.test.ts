import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { onKernelZfs, playOnZfs } from "./play-on-zfs.ts";

const CASES = resolve(import.meta.dirname, "../../../agent/operations/migration/mechanics/mechanics.host.test.ts");

test("a machine moves live between the zvols of two pools, without a copy and with one", onKernelZfs, async (t) => {
  const printed = await playOnZfs(CASES, ["n1", "n2"]);
  t.diagnostic(printed);
  assert.match(printed, /live moves on zvols/);
  assert.match(printed, / pass 1\n.* fail 0\n.* cancelled 0\n.* skipped 0\n/);
});
