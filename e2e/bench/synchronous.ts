/** What synchronous replication costs a guest. Both pools are files on this machine, and the link is its loopback. */
import assert from "node:assert/strict";
import { activateVolumes } from "../../agent/guests/drivers/index.ts";
import { machineHost, tinyMachine } from "../../agent/guests/drivers/testing/machine-host.ts";
import { btrfsSyncNode, joinOptions, newSession, run } from "../../agent/replication/sync/mechanics/testing/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { ensureGuestImages } from "../lab/index.ts";
import { median } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

const PROBES = [
  { count: 4_000, dd: "if=/dev/pattern of=/dev/vdb oflag=direct" },
  { count: 8_000, dd: "if=/dev/vdb of=/dev/null iflag=direct" },
];
const MODES = ["local", "a run every 5 s", "synchronous"];

export async function synchronous({ runs }: { runs: number }): Promise<void> {
  const tiny = tinyMachine();
  const data = { storage: "pool", vmid: tiny.vmid, volume: "data", sizeBytes: 2 ** 25 };
  const guest = { ...tiny, volumes: [...tiny.volumes, data] };
  await using source = await machineHost(await ensureGuestImages(() => {}), "Shared");
  await using target = await machineHost(undefined, "Shared");
  await using n1 = await btrfsSyncNode("n1", source.host, guest);
  await using n2 = await btrfsSyncNode("n2", target.host, guest);
  await n1.drivers.provision(guest, new Set(["root", "data"]));
  await n1.drivers.start(guest, { disks: await activateVolumes(n1.host, guest, n1.storage) });
  await source.untilBooted();
  // Without a write cache, QEMU flushes after each write.
  const cache = await source.inGuest("cd /sys/block/vdb; echo write through >cache_type; cat cache_type");
  assert.equal(cache, "write through");
  await source.inGuest("head -c 16777216 /dev/urandom >/dev/pattern; cat /dev/pattern /dev/pattern >/dev/vdb");
  await run(n1, n2);

  /** @returns microseconds for a request of each probe */
  const measure = async () => {
    const times: number[] = [];
    for (const { count, dd } of PROBES) {
      const printed = await source.inGuest(`time -f 'took %e' dd ${dd} bs=4k count=${count}`);
      assert.ok(printed.includes(`${count}+0 records out`), printed);
      times.push((Number(/took (\S+)/.exec(printed)?.[1]) * 1e6) / count);
    }
    return times;
  };
  const joined = async () => {
    const session = newSession();
    try {
      await n1.source.join(session, joinOptions(n1, n2, session));
      return await beside(250, () => n1.source.observe(), measure);
    } finally {
      await n1.source.leave(session);
      await n2.target.discard(session);
    }
  };
  const rounds: number[][][] = [];
  while (rounds.length < runs)
    rounds.push([await measure(), await beside(5_000, () => run(n1, n2), measure), await joined()]);

  const cells = (mode: number, probe: number) => {
    const of = (round: number[][], which: number) => round[which]?.[probe] ?? Number.NaN;
    const ratios = rounds.map((round) => of(round, mode) / of(round, 0));
    const range = `${number(Math.min(...ratios), 2)} to ${number(Math.max(...ratios), 2)}`;
    return [number(median(rounds.map((round) => of(round, mode))), 0), `${number(median(ratios), 2)} (${range})`];
  };
  printTable(
    `Sequential requests of 4 KiB in an emulated guest, on btrfs, medians of ${runs}; ${machine()}`,
    ["", "flushed write, µs", "of local (goal 2.5)", "read, µs", "of local (goal 1.05)"],
    MODES.map((name, mode) => [name, ...cells(mode, 0), ...cells(mode, 1)]),
  );
}

/** Repeats a task during the work. */
async function beside<T>(everyMs: number, task: () => Promise<unknown>, work: () => Promise<T>): Promise<T> {
  const done = new AbortController();
  const repeat = async () => {
    while (!done.signal.aborted) await Promise.all([task(), systemClock.sleep(everyMs, done.signal).catch(() => {})]);
  };
  return (await Promise.all([work().finally(() => done.abort()), repeat()]))[0];
}
