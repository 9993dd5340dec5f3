import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { runOnDebianKernel } from "../../../../../e2e/lab/index.ts";

const skip = process.getuid?.() !== 0 && "needs root";

test("a busy connection survives its guest's return to a host that drops invalid packets", { skip }, async () => {
  const program = join(import.meta.dirname, "../../testing/returning-guest.ts");
  const printed = await runOnDebianKernel(
    [process.execPath, program],
    ["veth", "br_netfilter", "iptable_filter", "xt_conntrack"],
  );
  assert.match(printed, /^unprepared: dropped$/m);
  assert.match(printed, /^prepared: survives$/m);
});
