import assert from "node:assert/strict";
import { test } from "node:test";
import { waitsForHost } from "./process-waits.ts";

/** Process 7 with its main thread and one more. */
function waits(main, other, { cgroup = "/guests/web1.service", frozen = "" } = {}) {
  const files = {
    "/proc/7/task/7/stat": `7 (qemu) D (x) ${main} 1 7`,
    "/proc/7/task/8/stat": `8 (CPU 0/TCG) ${other} 1 7`,
    "/proc/7/cgroup": `0::${cgroup}\n`,
    "/sys/fs/cgroup/guests/web1.service/cgroup.freeze": "0\n",
    [`/sys/fs/cgroup${frozen}/cgroup.freeze`]: "1\n",
  };
  return waitsForHost({ readFile: async (path) => files[path], folders: { list: async () => ["7", "8"] } }, 7);
}

test("a deadlock, even beside a spinning CPU, and SIGSTOP do not count as waiting for the host", async () => {
  assert.deepEqual([await waits("S", "S"), await waits("S", "R"), await waits("T", "T")], [false, false, false]);
});

test("a disk, a starved main thread, a debugger and a frozen cgroup explain the silence", async () => {
  assert.deepEqual([await waits("S", "D"), await waits("R", "S"), await waits("t", "t")], [true, true, true]);
  for (const frozen of ["/guests/web1.service", "/guests"]) assert.equal(await waits("S", "S", { frozen }), true);
  assert.equal(await waits("S", "S", { cgroup: "/../../guests/web1.service", frozen: "/guests" }), true, "from a pod");
});
