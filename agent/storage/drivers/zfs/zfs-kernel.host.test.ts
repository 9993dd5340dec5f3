/** Behaviour of the kernel's ZFS that zfs-fuse does not have. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { memoryUse } from "../../../host/index.ts";
import { openStorage } from "../testing/open-storage.ts";
import { kernelZfs, underTest } from "../testing/under-test.ts";
import { ZfsCli } from "./zfs-cli.ts";
import { blockFormat } from "./zfs-formats.ts";

const MIB = 2 ** 20;

describe("a host with ZFS in the kernel", kernelZfs, () => {
  let machine;
  const sh = async (script) => (await machine.host.run("sh", ["-ec", script], { timeoutMs: 120_000 })).stdout.trim();
  before(async () => {
    machine = await underTest.start(1024 * MIB);
  });
  after(() => machine?.[Symbol.asyncDispose]());

  test("counts the ARC above its minimum as available memory", async () => {
    await sh("head -c 220M /dev/urandom >/run/pool/cached; zpool sync");
    const { availableBytes, arcLimitBytes } = await memoryUse(machine.host);
    const withoutArc = 1024 * Number(/MemAvailable: +(\d+)/.exec(await sh("cat /proc/meminfo"))[1]);
    assert.equal(arcLimitBytes, 256 * MIB);
    assert.ok(availableBytes > withoutArc + 64 * MIB && availableBytes < withoutArc + arcLimitBytes);
  });

  test("sends direct writes to a disk file through the ARC", async () => {
    const storage = openStorage(machine.host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
    const volume = { vmid: 100, volume: "root" };
    await storage.ensureVolume(volume, { sizeBytes: 8 * MIB });
    const { path } = await storage.activate(volume);
    const write = `dd if=/dev/urandom of=${path} bs=1M count=2 oflag=direct conv=notrunc
      grep direct_write_count /proc/spl/kstat/zfs/tank/iostats`;
    assert.match(await sh(write), / 0$/);
    await machine.zfs("inherit", "direct", "tank/guests/vm-100-root");
    assert.doesNotMatch(await sh(write), / 0$/);
  });

  test("opens a zvol that has no device although its volmode is set, as after a rename", async () => {
    const zfs = ZfsCli.of(machine.host);
    await sh("zfs create -s -V 1M -o readonly=off -o volmode=dev tank/lost");
    const own = await zfs.own("tank/lost");
    await sh("zfs set volmode=none tank/lost; while [ -e /dev/zvol/tank/lost ]; do sleep 0.1; done");
    const path = await blockFormat(zfs, machine.host).open("tank/lost", own, "Writable");
    assert.equal(await sh(`blockdev --getsize64 ${path}`), `${MIB}`);
  });

  test("renames a dataset without remounting its open clone", async () => {
    await sh(`zfs create tank/first; zfs snapshot tank/first@base; zfs clone tank/first@base tank/clone
      systemd-run --service-type=exec --working-directory=/run/pool/clone sleep infinity`);
    await ZfsCli.of(machine.host).rename("tank/first", "tank/second");
    assert.equal(await sh("zfs list -Ho origin,mounted tank/clone"), "tank/second@base\tyes");
  });
});
