import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { onKernelZfs, playOnZfs } from "./play-on-zfs.ts";

test("a container fails over to its copy with owners, ACLs, setuid and capabilities", onKernelZfs, async () => {
  const program = join(import.meta.dirname, "../../../agent/guests/drivers/testing/zfs-container.ts");
  const printed = await playOnZfs(program, ["n1", "n2"]);
  assert.deepEqual(printed.match(/^start .*/gm), [
    "start on n1: 33:44 user:55:r-- 0 x, full",
    "start on n2: 33:44 user:55:r-- 0 x x, incremental",
    "start on n1: 33:44 user:55:r-- 0 x x x, incremental",
  ]);
  assert.match(printed, /^after a crash: confirmed$/m);
  assert.match(printed, /^neighbour: lxc-lab\.dns2/m);
});
