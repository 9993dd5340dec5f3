/**
 * How long a writing guest stands still for its replication runs. The guest prints a line after each write, and this
 * process times the lines, because the clock of a paused machine stops too. The pools are btrfs in files on this machine.
 */
import assert from "node:assert/strict";
import type { Readable } from "node:stream";
import { CONTAINER } from "../../agent/guests/drivers/container/index.ts";
import { activateVolumes, type GuestDefinition } from "../../agent/guests/drivers/index.ts";
import { machineHost, tinyMachine } from "../../agent/guests/drivers/testing/machine-host.ts";
import { FreezeBudget, type ReplicationParts } from "../../agent/replication/jobs/index.ts";
import { btrfsSyncNode, run, type SyncNode } from "../../agent/replication/sync/mechanics/testing/index.ts";
import type { Guest } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { ensureGuestImages } from "../lab/index.ts";
import { median, sum } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

/** Gives the private host cgroup v2, as current distributions have. With v1, lxc-freeze polls only once a second. */
const UNIFIED = "[ -e /sys/fs/cgroup/cgroup.controllers ] || mount --bind /sys/fs/cgroup/unified /sys/fs/cgroup";
const CONTAINER_IMAGE = `mkdir /run/tree; cd /run/tree; mkdir bin sbin dev proc sys etc data; cp /usr/bin/busybox bin/
for applet in sh sleep mkfifo; do ln -s busybox bin/$applet; done
printf '#!/bin/sh\\nexec sleep 86400\\n' >sbin/init; chmod +x sbin/init; tar -cf /var/lib/quorate/images/root.tar .`;

/** Writes 8 KiB to each folder in turn, every 10 ms. It starts no processes, and leaves the flushing to the kernel. */
function writer(folders: readonly string[]): string {
  const write =
    'echo "$b" >>$d/log$((i / 500 % 4)); [ $((++i % 500)) = 0 ] && for e in $*; do : >$e/log$((i / 500 % 4)); done';
  const prepare = `set -- ${folders.join(" ")}; mkfifo /data/never; b=$(printf %8191s); i=0`;
  return `${prepare}; while :; do for d in $*; do ${write}; echo; read -t 0.01 <>/data/never; done; done`;
}

type Span = readonly [fromMs: number, toMs: number];
type Source = Awaited<ReturnType<typeof machineHost>>;

interface Kind {
  readonly name: string;
  readonly define: (extra: readonly string[]) => GuestDefinition;
  /** Starts the writer in the running guest. @returns its output */
  readonly write: (source: Source, node: SyncNode, extra: readonly string[]) => Promise<Readable>;
}

const volumesOf = (extra: readonly string[]) =>
  ["root", ...extra].map((volume) => ({ storage: "pool", vmid: 100, volume, sizeBytes: 2 ** 26 }));

const KINDS: readonly Kind[] = [
  {
    name: "container",
    define(extra) {
      const idMap = [{ containerId: 0, hostId: 100_000, count: 65_536 }];
      const process = CONTAINER.process({ metadata: { name: "web1" }, spec: { container: {} } } as Guest, "lab");
      const mountPaths = Object.fromEntries(extra.map((name) => [name, `/${name}`]));
      const volumes = volumesOf(extra).map((volume) => ({ ...volume, fileSystem: { idMap } }));
      const sizes = { vmid: 100, cpus: 1, memoryBytes: 2 ** 28 };
      return { ...(process ?? assert.fail()), ...sizes, volumes, spec: { image: "root.tar", idMap, mountPaths } };
    },
    async write(_, { drivers, guest }, extra) {
      const command = ["/bin/sh", "-c", writer(["/data", ...extra.map((name) => `/${name}`)])];
      return (await drivers.console(guest())?.exec?.(guest(), { command }))?.stdout ?? assert.fail();
    },
  },
  {
    name: "machine with a guest agent",
    define: (extra) => ({
      ...tinyMachine({ image: "tiny-agent.raw", agent: "Enabled" }),
      volumes: volumesOf(extra),
    }),
    async write(source, { drivers, guest }, extra) {
      await source.untilBooted();
      // The witness would write to the second disk, and flush the first each second.
      await source.inGuest("kill -STOP $(pidof witness)");
      for (const name of extra)
        await source.inGuest(`mke2fs -b 4096 /dev/${name}; mkdir /${name}; mount -t ext4 /dev/${name} /${name}`);
      assert.equal(await source.inGuest("grep -c ^/dev/vd /proc/mounts"), String(extra.length + 1));
      const serial = (await drivers.console(guest())?.connect(guest(), "Serial")) ?? assert.fail();
      serial.write(`${writer(["/data", ...extra.map((name) => `/${name}`)])}\n`);
      return serial;
    },
  },
];

export async function freezes(options: { runs: number; seconds: number }): Promise<void> {
  const rows: string[][] = [];
  for (const kind of KINDS) for (const extra of [[], ["vdb", "vdc"]]) rows.push(await measure(kind, extra, options));
  printTable(
    `freezes: ms without a write, median (and worst) of ${options.runs} rounds, ${options.seconds} s apart; ${machine()}`,
    ["guest", "volumes", "writes, MB/s", "one copy (goal 600)", "two copies (goal 600)", "frozen snapshots"],
    rows,
  );
}

/** @returns a row of the table */
async function measure(kind: Kind, extra: string[], { runs, seconds }: { runs: number; seconds: number }) {
  const guest = { ...kind.define(extra), uid: "u100" };
  await using source = await machineHost(await ensureGuestImages(() => {}), "Shared");
  await using second = await machineHost(undefined, "Shared");
  await using third = await machineHost(undefined, "Shared");
  await using n1 = await btrfsSyncNode("n1", source.host, guest);
  await using n2 = await btrfsSyncNode("n2", second.host, guest);
  await using n3 = await btrfsSyncNode("n3", third.host, guest);
  await source.sh(`${UNIFIED}\n${CONTAINER_IMAGE}`);
  await n1.drivers.provision(guest, new Set(["root", ...extra]));
  await n1.drivers.start(guest, { disks: await activateVolumes(n1.host, guest, n1.storage) });
  await using running = new AsyncDisposableStack();
  running.defer(() => n1.drivers.stop(guest, { timeoutSeconds: 0 }));
  const writes: number[] = [];
  const output = running.adopt(await kind.write(source, n1, extra), (stream) => void stream.destroy());
  output.on("data", (chunk: Buffer) => {
    for (const _ of String(chunk).matchAll(/\n/g)) writes.push(systemClock.elapsedMs());
  });

  const budget = new FreezeBudget(systemClock);
  const limited = budget.limit(guest.name, (level, how) => n1.drivers.quiesce(guest, level, how));
  let frozen = 0;
  /** Runs both jobs at once, as an agent does. @returns when each was taking its snapshots, in that order */
  const round = async () => {
    const spans: Span[] = [];
    const quiesce: ReplicationParts["quiesce"] = async (level) => {
      const fromMs = systemClock.elapsedMs();
      const release = await limited(level);
      return async () => {
        const held = (await release()) ?? undefined;
        spans.push([fromMs, systemClock.elapsedMs()]);
        if (held?.consistency === "Frozen") frozen++;
        return held;
      };
    };
    await Promise.all([n2, n3].map((target, i) => run(n1, target, { job: `100-${i}`, quiesce })));
    return spans;
  };
  // The first run is no routine run, so it does not count against the budget.
  await Promise.all([n2, n3].map((target, i) => run(n1, target, { job: `100-${i}` })));
  const rounds: Span[][] = [];
  while (rounds.length < runs) {
    await systemClock.sleep(seconds * 1000);
    rounds.push(await round());
  }
  await systemClock.sleep(2_000);
  assert.ok((writes.at(-1) ?? 0) > (rounds.at(-1)?.at(-1)?.[1] ?? 0), "the guest has stopped writing");
  const cell = (copies: number) => {
    const stalls = rounds.map((spans) => stalledMs(writes, copies === 1 ? spans.slice(0, 1) : spans));
    return `${number(median(stalls), 0)} (${number(Math.max(...stalls), 0)})`;
  };
  const rate = number((writes.length * 8.192) / ((writes.at(-1) ?? 0) - (writes[0] ?? 0)), 2);
  const row = [kind.name, String(guest.volumes.length), rate, cell(1), cell(2), `${frozen} of ${rounds.flat().length}`];
  console.error(`${row.join("  ")}  (${machine()})`);
  return row;
}

/** Sums by how much the gaps between writes exceed the usual one, for the gaps that overlap one of the spans. */
function stalledMs(writes: readonly number[], spans: readonly Span[]): number {
  const gaps = writes.slice(1).map((toMs, i): Span => [writes[i] ?? toMs, toMs]);
  const usualMs = median(gaps.map(([from, to]) => to - from));
  const during = gaps.filter(([from, to]) => spans.some(([fromMs, toMs]) => from < toMs && to > fromMs));
  return sum(during.map(([from, to]) => Math.max(0, to - from - usualMs)));
}
