import assert from "node:assert/strict";
import { test } from "node:test";
import { ensureGuestImages } from "../../../../e2e/lab/index.ts";
import { systemClock } from "../../../../lib/clock.ts";
import { activateVolumes } from "../../../guests/drivers/index.ts";
import { machineHost, tinyMachine } from "../../../guests/drivers/testing/machine-host.ts";
import { btrfsMissing } from "../../../storage/drivers/testing/index.ts";
import { btrfsSyncNode, joinOptions, newSession } from "./testing/index.ts";

test("space that a joined Linux discards is freed once a day, and space that it zeroes at once", {
  skip: btrfsMissing(),
}, async (t) => {
  const guest = tinyMachine({ image: "tiny-agent.raw", agent: "Enabled" });
  await using source = await machineHost(await ensureGuestImages(() => {}), "Shared");
  await using target = await machineHost(undefined, "Shared");
  await using n1 = await btrfsSyncNode("n1", source.host, guest);
  await using n2 = await btrfsSyncNode("n2", target.host, guest);
  await n1.drivers.provision(guest, new Set(["root"]));
  await n1.drivers.start(guest, { disks: await activateVolumes(n1.host, guest, n1.storage) });
  await source.untilBooted();

  /** @returns the MiB that the disk takes at the end of a session */
  async function usedAfter(line: string): Promise<number> {
    const session = newSession();
    try {
      await n1.source.join(session, joinOptions(n1, n2, session));
      assert.equal(await source.inGuest(line), "");
      return Number.parseFloat(await n1.sh("sync -f /run/pool; du -m /run/pool/vm-100-root/live/disk.raw"));
    } finally {
      await n1.source.leave(session);
      await n2.target.discard(session);
    }
  }

  const waste = "yes $(seq 99) | head -c 16777216 >/data/big; sync; rm /data/big; sync";
  // Without the witness's deletions, ext4 remembers each trim.
  const full = await usedAfter(`kill -STOP $(pidof witness); ${waste}; fstrim /`);
  const isFreeAfter = async (line: string) => (await usedAfter(line)) <= full - 14;
  n1.restartAgent();
  assert.equal(await isFreeAfter("true"), false);
  const { elapsedMs } = systemClock;
  t.mock.method(systemClock, "elapsedMs", () => elapsedMs() + 86_400_000);
  assert.equal(await isFreeAfter("true"), true);
  await usedAfter(`${waste}; fstrim /`);
  assert.equal(await isFreeAfter("true"), false);
  assert.equal(await isFreeAfter("cat /dev/zero >/data/zeros 2>/dev/null; sync; rm /data/zeros"), true);
});
