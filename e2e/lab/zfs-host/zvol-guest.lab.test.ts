import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { onKernelZfs, playOnZfs } from "./play-on-zfs.ts";

test("a confined machine writes to its zvol, and runs from the copy, there and back", onKernelZfs, async () => {
  const printed = await playOnZfs(join(import.meta.dirname, "../../../agent/guests/drivers/testing/zvol-guest.ts"), [
    "n1",
    "n2",
  ]);
  assert.deepEqual(printed.match(/^boot .*/gm), [
    "boot #1 on n1, full",
    "boot #2 on n2, incremental",
    "boot #3 on n1, incremental",
  ]);
});

test("a confined machine keeps writing while its disk moves between files and zvols", onKernelZfs, async () => {
  const program = join(import.meta.dirname, "../../../agent/guests/drivers/testing/zvol-move.ts");
  const printed = await playOnZfs(program, ["files", "zvols"]);
  const [there, back] = ["moved from files to zvols", "moved from zvols to files"];
  assert.deepEqual(printed.match(/^moved .*/gm), [there, back, there, back, there]);
});
