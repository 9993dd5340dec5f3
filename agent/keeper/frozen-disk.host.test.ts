import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { runOnDebianKernel, whyNoLab } from "../../e2e/lab/index.ts";

/** This kernel defaults to `nowayout`. With `soft_noboot`, softdog logs a reset instead of repeating the boot. */
const SETUP = `modprobe --dirname /run softdog nowayout=0 soft_noboot=1
truncate -s 16M /run/disk.img; mkfs.ext4 -q /run/disk.img
mount -m -o loop /run/disk.img /run/disk; exec "$0" "$@"`;

it("a disk that stalls neither prevents arming nor resets the host", { skip: whyNoLab() ?? false }, async () => {
  const program = [
    process.execPath,
    join(import.meta.dirname, "testing/frozen-disk.ts"),
    "/dev/watchdog1",
    "/run/disk",
  ];
  const printed = await runOnDebianKernel(["sh", "-ec", SETUP, ...program], ["loop"]);
  assert.doesNotMatch(printed, /softdog: Triggered/);
  assert.deepEqual(printed.match(/^\w+: waited .*/gm), [
    "arm: waited true, armed true",
    "disarm: waited true, armed false",
  ]);
});
