/** The other tests of btrfs use this machine's kernel, whose ioctls can differ from those of Debian 13. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { runOnDebianKernel, whyNoLab } from "../../../../e2e/lab/index.ts";
import { LONG } from "../../../../lib/testing/long.ts";

const WITH_POOL = `mount -t tmpfs tmpfs /var/lib; truncate -s 256M /run/pool.img; mkfs.btrfs -q --mixed /run/pool.img
mount -m -o loop /run/pool.img /run/pool; exec "$0" "$@"`;

const TRIAL = `
import { localHost } from "${import.meta.resolve("../../../host/local-host.ts")}";
import { tryStorage } from "${import.meta.resolve("../trial.ts")}";
console.log(JSON.stringify(await tryStorage(localHost(), { name: "pool", type: "Btrfs", path: "/run/pool" })));`;

it("snapshots, sends, receives and activates a volume on Debian's kernel", { skip: whyNoLab() ?? false }, async () => {
  const node = [process.execPath, "--input-type=module", "--eval", TRIAL];
  assert.match(await runOnDebianKernel(["sh", "-ec", WITH_POOL, ...node], ["loop"]), /^{"result":"Passed"}$/m);
});

if (LONG)
  it("handles mount points, ACLs and file flags on Debian's kernel", { skip: whyNoLab() ?? false }, async () => {
    const node = [process.execPath, "--test-reporter=tap", `${import.meta.dirname}/../folders.host.test.ts`];
    const output = await runOnDebianKernel(
      ["sh", "-ec", 'mount -t tmpfs tmpfs /var/lib; exec "$0" "$@"', ...node],
      ["loop"],
    );
    assert.match(output, /^# fail 0\n# cancelled 0\n# skipped 0$/m);
  });
