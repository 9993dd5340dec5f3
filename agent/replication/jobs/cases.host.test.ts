import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { type Clock, systemClock } from "../../../lib/clock.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { LONG } from "../../../lib/testing/long.ts";
import type { Host } from "../../host/index.ts";
import { type GuestVolume, snapshotName, stampOfRun } from "../../storage/drivers/index.ts";
import { anyStorage, anyZfs, underTest, zfsFiles } from "../../storage/drivers/testing/under-test.ts";
import { ChangeCheck } from "./change-check.ts";
import type { ReplicationRequest } from "./request.ts";
import { replicate } from "./run.ts";
import {
  checksum,
  commandsOf,
  diskOf,
  failed,
  isUnchanged,
  recoveryPointsOn,
  scribble,
  shell,
  snapshots,
  succeeded,
  TwoNodes,
  volumeRef,
} from "./testing/index.ts";
import { IntervalJobs } from "./testing/interval-jobs.ts";

const { skip } = anyStorage;
const MIB = 1024 * 1024;

let lab: TwoNodes;
let vmid = 300;
let root: GuestVolume;

before(async () => {
  if (!skip) lab = await TwoNodes.start({ n1: 256 * MIB, n2: 256 * MIB });
});

after(async () => {
  if (!skip) await lab[Symbol.asyncDispose]();
});

beforeEach(async () => {
  if (skip) return;
  vmid += 1;
  root = volumeRef("root", vmid);
  await lab.n1.storage.ensureVolume(root, { sizeBytes: 4 * MIB });
  await scribble(lab.n1, root, { mib: 1 });
});

const dataset = () => `tank/guests/vm-${vmid}-root`;
const run = (volume = root, clock: Clock = systemClock) =>
  replicate(
    { job: `${vmid}-0`, source: "n1", target: "n2", volumes: [volume] },
    { ...lab.parts(lab.n1, lab.n2), clock },
  );
const runWith = (settings: NonNullable<ReplicationRequest["settings"]>, more: Partial<ReplicationRequest> = {}) =>
  replicate(
    { job: `${vmid}-0`, source: "n1", target: "n2", volumes: [root], settings, ...more },
    lab.parts(lab.n1, lab.n2),
  );
const reasonOf = (result: Awaited<ReturnType<typeof run>>) =>
  result.outcome === "Failed" ? result.reason : result.outcome;

test("the source's clock steps back by a day: order is that of creation, and the newest state arrives", {
  skip,
}, async () => {
  assert.equal(reasonOf(await run()), "Succeeded");
  const yesterday: Clock = { ...clockOf(), wallMs: () => systemClock.wallMs() - 86_400_000 };
  for (let i = 0; i < 2; i++) {
    await scribble(lab.n1, root, { mib: 1, at: 1 + i });
    const result = await run(root, yesterday);
    assert.ok(result.outcome === "Succeeded", JSON.stringify(result));
    assert.deepEqual(
      result.volumes.map(({ kind }) => kind),
      ["incremental"],
    );
    assert.deepEqual(await snapshots(lab.n2, root), [result.snapshot]);
    assert.equal(await checksum(lab.n2, root), await checksum(lab.n1, root));
  }
});

test(
  "a target snapshot with the same name but another GUID is not a base, and the target is untouched",
  anyStorage,
  async () => {
    const name = snapshotName(`${vmid}-0`, Date.UTC(2026, 10, 21), new Set());
    await lab.n2.storage.ensureVolume(root, { sizeBytes: 4 * MIB });
    for (const node of [lab.n1, lab.n2]) await node.storage.replication?.snapshot([root], name, `${vmid}-0`);
    const before = await checksum(lab.n2, root);
    const result = await run();
    assert.equal(reasonOf(result), "NoCommonBase");
    assert.equal(await checksum(lab.n2, root), before);
    assert.deepEqual(await snapshots(lab.n2, root), [name]);

    const forcedOn = (setAsideOnNodeName: string) => runWith({ setAsideOnNodeName });
    failed(await forcedOn("n3"), "NoCommonBase");
    failed(await runWith({ setAsideOnNodeName: "n2" }, { volumes: [root, volumeRef("lost", vmid)] }), "DataMissing");
    assert.deepEqual(await snapshots(lab.n2, root), [name], "nothing is set aside for a run that is refused");
    assert.match(succeeded(await forcedOn("n2")).log.join(), /NoCommonBase; what n2 had is kept/);
    assert.equal(succeeded(await forcedOn("n2")).volumes[0]?.kind, "incremental");
    assert.deepEqual(
      (await recoveryPointsOn(lab.n2, vmid)).map((point) => point.checksum),
      [before],
    );
    assert.equal(await checksum(lab.n2, root), await checksum(lab.n1, root));
  },
);

test("a first copy takes the snapshots that there are along, or is refused, by the job's setting", anyZfs, async () => {
  for (const name of ["0", "my own"]) await lab.n1.machine.zfs("snapshot", `${dataset()}@${name}`);
  failed(await runWith({ existingSnapshots: "Refuse" }), "ExistingSnapshots");
  succeeded(await runWith({ existingSnapshots: "Send" }));
  await lab.n1.machine.zfs("snapshot", `${dataset()}@later`);
  const { snapshot } = succeeded(await runWith({ existingSnapshots: "Send" }));
  assert.deepEqual(
    (await lab.n1.storage.inspect([root]))[0]?.versions.map(({ holds }) => holds),
    [0, 0, 0, 1],
  );
  const [copy] = await lab.n2.storage.inspect([root]);
  assert.deepEqual(
    copy?.versions.map(({ name, holds }) => `${name} ${holds}`),
    ["0 0", "my own 0", `${snapshot} 1`],
  );
});

test(
  "an empty snapshot that a tool makes of the copy stops nothing: it is named, and removed only by the job's setting",
  anyZfs,
  async () => {
    succeeded(await run());
    assert.equal(await shell(lab.n2, `zfs get -H -o value com.sun:auto-snapshot ${dataset()}`), "false");
    await lab.n2.machine.zfs("snapshot", `${dataset()}@hourly`);
    assert.match(succeeded(await run()).log.join(), /somebody else made hourly on n2/);
    await lab.n2.machine.zfs("snapshot", `${dataset()}@daily`);
    const { snapshot } = succeeded(await runWith({ emptySnapshotsOfOthers: "Remove" }));
    assert.deepEqual(await snapshots(lab.n2, root), ["hourly", ...(underTest.isKernelZfs ? [] : ["daily"]), snapshot]);
    assert.deepEqual(await recoveryPointsOn(lab.n2, vmid), []);
  },
);

for (const made of [[], ["mine", "empty"]])
  test(
    `writes to the copy (${made.length} snapshots) become a recovery point, and the run is incremental`,
    anyZfs,
    async () => {
      succeeded(await run());
      const open =
        underTest.name === "zvol"
          ? `zfs set volmode=dev ${dataset()}; udevadm wait ${diskOf(root)}`
          : `zfs mount ${dataset()}`;
      await shell(lab.n2, `zfs set readonly=off ${dataset()}; ${open}`);
      await scribble(lab.n2, root, { mib: 1, at: 2 });
      for (const name of made) await lab.n2.machine.zfs("snapshot", `${dataset()}@${name}`);
      const written = await checksum(lab.n2, root);
      assert.ok(succeeded(await runWith({ emptySnapshotsOfOthers: "Remove" })).bytes < MIB / 2);
      const [point] = await recoveryPointsOn(lab.n2, vmid);
      assert.deepEqual([point?.checksum, point?.cause], [written, "CopyChanged"]);
      for (const name of made) await lab.n2.machine.zfs("list", `tank/guests/${point?.name}@${name}`);
      assert.equal(await checksum(lab.n2, root), await checksum(lab.n1, root));
    },
  );

// ZFS in user space does not list holds.
if (underTest.name !== "zfs-fuse")
  test("the hold of a job that is gone keeps no snapshot; that of another job does", anyStorage, async () => {
    const { snapshot } = succeeded(await run());
    await lab.n1.storage.replication?.hold(root, `${vmid}-7`, [snapshot]);
    for (const other of [`${vmid}-7`, `${vmid}-8`]) {
      for (let i = 0; i < 2; i++) succeeded(await runWith({}, { jobs: [`${vmid}-0`, other] }));
      assert.equal((await snapshots(lab.n1, root)).includes(snapshot), other === `${vmid}-7`);
    }
  });

if (LONG)
  test("a rate limit holds within 5 % over ten seconds, and changes no data", anyStorage, async () => {
    await scribble(lab.n1, root, { mib: 4 });
    const rates: number[] = [];
    const request = { job: `${vmid}-0`, source: "n1", target: "n2", volumes: [root], bytesPerSecond: 250_000 };
    succeeded(
      await replicate(request, { ...lab.parts(lab.n1, lab.n2), onProgress: (now) => rates.push(now.bytesPerSecond) }),
    );
    const mean = rates.slice(1, 6).reduce((sum, rate) => sum + rate / 5, 0);
    assert.ok(Math.abs(mean / request.bytesPerSecond - 1) < 0.05, String(rates));
    assert.equal(await checksum(lab.n2, root), await checksum(lab.n1, root));
  });

test("a compromised source cannot get its copy mounted, by a full or an incremental stream", zfsFiles, async () => {
  assert.equal(reasonOf(await run()), "Succeeded");
  const parts = lab.parts(lab.n1, lab.n2);
  // What its agent would be asked to send is sent with its properties, or with what is below it.
  const forging = (flag: "-p" | "-R") => ({
    ...parts,
    host: Object.assign(Object.create(parts.host), {
      spawn: (...[command, args, options]: Parameters<Host["spawn"]>) => {
        const [send = "", ...rest] = args;
        return parts.host.spawn(command, [send, flag, ...rest], options);
      },
    }),
  });
  const forged = volumeRef("forged", vmid);
  await lab.n1.storage.ensureVolume(forged, { sizeBytes: 4 * MIB });
  for (const volume of [root, forged]) {
    await lab.n1.machine.zfs("unmount", `tank/guests/vm-${vmid}-${volume.volume}`);
    await lab.n1.machine.zfs("set", "mountpoint=/run/forged", `tank/guests/vm-${vmid}-${volume.volume}`);
  }
  const before = await snapshots(lab.n2, root);
  for (const flag of ["-p", "-R"] as const)
    for (const volume of [root, forged]) {
      const request = { job: `${vmid}-0`, source: "n1", target: "n2", volumes: [volume] };
      assert.equal(reasonOf(await replicate(request, forging(flag))), "StreamRefused", `${flag} ${volume.volume}`);
    }
  assert.deepEqual(await snapshots(lab.n2, root), before);
  assert.deepEqual((await lab.n2.storage.inspect([forged]))[0]?.exists, false);
  assert.equal(await shell(lab.n2, "grep -c forged /proc/mounts || true"), "0");
});

test("properties of the source stay there; the copy inherits from where it lies", anyZfs, async () => {
  await lab.n1.machine.zfs("set", "compression=gzip", dataset());
  await lab.n1.machine.zfs("set", "org.example:mine=yes", dataset());
  assert.equal(reasonOf(await run()), "Succeeded");
  const [compression, mine] = (
    await shell(lab.n2, `zfs get -H -o value,source compression,org.example:mine ${dataset()}`)
  ).split("\n");
  // The default depends on the release of ZFS.
  assert.match(compression, /^(on|off)\tdefault$/);
  assert.equal(mine, "-\t-");
});

test("a volume with the longest name that there can be is sent like any other", { skip }, async () => {
  const long = volumeRef(`a${"b".repeat(61)}c`, vmid);
  await lab.n1.storage.ensureVolume(long, { sizeBytes: MIB });
  assert.equal(reasonOf(await run(long)), "Succeeded");
  assert.equal(reasonOf(await run(long)), "Succeeded");
  assert.equal(await checksum(lab.n2, long), await checksum(lab.n1, long));
});

test("a run costs the same number of commands, however many snapshots of others the volume has", anyZfs, async () => {
  assert.equal(reasonOf(await run()), "Succeeded");
  const before = await commands();
  await shell(lab.n1, `i=0; while [ $i -lt 100 ]; do zfs snapshot ${dataset()}@auto-$i; i=$((i+1)); done`);
  assert.equal(await commands(), before);
});

test("a run of one volume starts a fixed number of commands on both nodes together", { skip }, async (t) => {
  await lab.n1.storage.replication?.stamp(root, stampOfRun(1, systemClock.wallMs()));
  for (const _ of ["full", "incremental"]) succeeded(await run());
  await scribble(lab.n1, root, { mib: 1 });
  // The consent must not cost another inspection.
  const settings = { setAsideOnNodeName: "n2" };
  const request = { job: `${vmid}-0`, source: "n1", target: "n2", volumes: [root], settings };
  let untilRecorded = 0;
  const { lines, chain } = await commandsOf([lab.n1, lab.n2], async (chainSoFar) => {
    const record = async () => {
      untilRecorded = chainSoFar();
    };
    succeeded(await replicate(request, { ...lab.parts(lab.n1, lab.n2), record }));
  });
  t.diagnostic(`${lines.length} commands, ${chain} in a row, ${untilRecorded} of these before the clean-up`);
  assert.ok(lines.length <= (underTest.name === "btrfs" ? 8 : 16), lines.join("\n"));
  // How the clean-ups of the two nodes overlap depends on timing.
  assert.ok(untilRecorded <= { btrfs: 5, "zfs-fuse": 10, zfs: 8, zvol: 8 }[underTest.name], lines.join("\n"));
});

test("the listing that a receive leaves for the rest of its run equals a new one", anyZfs, async () => {
  await lab.n1.storage.replication?.stamp(root, stampOfRun(1, systemClock.wallMs()));
  succeeded(await run());
  const record = async () => {
    for (const { storage } of [lab.n1, lab.n2]) {
      const [recent] = await storage.inspect([root], "Recent");
      assert.deepEqual(recent?.versions, (await storage.inspect([root]))[0]?.versions);
    }
  };
  const request = { job: `${vmid}-0`, source: "n1", target: "n2", volumes: [root] };
  succeeded(await replicate(request, { ...lab.parts(lab.n1, lab.n2), record }));
});

/** How many commands a run takes on the source. */
async function commands(): Promise<number> {
  return (await commandsOf([lab.n1], async () => succeeded(await run()))).lines.length;
}

function clockOf(): Clock {
  return {
    elapsedMs: () => systemClock.elapsedMs(),
    wallMs: () => systemClock.wallMs(),
    sleep: (ms, signal) => systemClock.sleep(ms, signal),
  };
}

test("a run without new data confirms the copy and takes no snapshot; one byte that is not flushed yet is sent", {
  skip,
}, async () => {
  await lab.n1.storage.replication?.stamp(root, stampOfRun(1, systemClock.wallMs()));
  let aheadMs = 0;
  const clock = { ...clockOf(), wallMs: () => systemClock.wallMs() + aheadMs };
  const next = async (atRest = false) => {
    aheadMs += 5_000;
    const request = { job: `${vmid}-0`, source: "n1", target: "n2", volumes: [root], skipsUnchanged: true };
    succeeded(await replicate(request, { ...lab.parts(lab.n1, lab.n2), clock, isAtRest: async () => atRest }));
    const { name, stamp } = (await lab.n2.storage.inspect([root]))[0]?.versions.at(-1) ?? assert.fail();
    return { name, ...(stamp ?? assert.fail("the copy has no stamp")) };
  };
  const [first, idle] = [await next(), await next()];
  assert.ok(idle.dataTime > first.dataTime && idle.sequence > first.sequence);
  assert.equal(idle.name, first.name);
  await shell(lab.n1, `printf x | dd of=${diskOf(root)} bs=1 seek=3000000 conv=notrunc,nocreat status=none`);
  assert.notEqual((await next()).name, idle.name);
  assert.equal(await checksum(lab.n2, root), await checksum(lab.n1, root));
  const last = await next(true);
  assert.equal(last.final, true);
  await scribble(lab.n1, root, { mib: 1 });
  assert.notEqual((await next(true)).name, last.name, "a final copy is not trusted to stay so");
});

test("a disk is unchanged across the snapshot of another job, unless that has new data", { skip }, async () => {
  const storage = lab.n1.storage.replication ?? assert.fail();
  const snapshot = async (number: number) => {
    await storage.snapshot([root], snapshotName(`${vmid}-${number}`, 0, new Set()), `${vmid}-${number}`);
    return (await lab.n1.storage.inspect([root]))[0]?.versions.at(-1) ?? assert.fail();
  };
  const first = await snapshot(0);
  await snapshot(1);
  assert.equal(await isUnchanged(lab.n1, root, first), true);
  await scribble(lab.n1, root, { mib: 1 });
  const changed = await snapshot(2);
  assert.deepEqual([await isUnchanged(lab.n1, root, first), await isUnchanged(lab.n1, root, changed)], [false, true]);
  await storage.discard(root, `${vmid}-2`, [changed]);
  assert.equal(await isUnchanged(lab.n1, root, first), false, "the snapshot with the new data is gone");
});

test("idle guests share one observation of their storage in each interval, and a write ends that for its guest", {
  skip,
}, async (t) => {
  const clock = new ManualClock();
  const jobs = new IntervalJobs(lab, clock, 5);
  const volumes = [root, volumeRef("root", ++vmid), volumeRef("root", ++vmid)];
  const copyOf = async (volume: GuestVolume) =>
    (await lab.n2.storage.inspect([volume]))[0]?.versions.at(-1) ?? assert.fail();
  // Each job begins in another second.
  for (const volume of volumes) {
    if (volume !== root) await lab.n1.storage.ensureVolume(volume, { sizeBytes: 4 * MIB });
    await lab.n1.storage.replication?.stamp(volume, stampOfRun(1, clock.wallMs()));
    jobs.add(volume);
    await jobs.pass(1);
  }
  // The snapshot of a second job is compared with the copy's only once.
  await lab.n1.storage.replication?.snapshot([root], snapshotName(`${root.vmid}-1`, 0, new Set()), `${root.vmid}-1`);
  await jobs.pass(10);
  const before = await Promise.all(volumes.map(copyOf));
  const { lines } = await commandsOf([lab.n1, lab.n2], () => jobs.pass(5));
  const onSource = lines.filter((line) => line.startsWith("n1")).length;
  t.diagnostic(`${onSource} commands on the source, ${lines.length - onSource} on the target`);
  // Userland ZFS does not report its transaction groups.
  assert.equal(onSource, underTest.name === "zfs-fuse" ? 2 : 1, lines.join("\n"));
  // The size of the target's batches depends on timing.
  assert.ok(lines.length - onSource <= 2 * volumes.length, lines.join("\n"));
  for (const [i, volume] of volumes.entries()) {
    const { name, stamp } = await copyOf(volume);
    assert.equal(name, before[i]?.name);
    assert.equal(Date.parse(stamp?.dataTime ?? "") - Date.parse(before[i]?.stamp?.dataTime ?? ""), 5_000);
  }
  await shell(lab.n1, `printf x | dd of=${diskOf(root)} bs=1 seek=3000000 conv=notrunc,nocreat status=none`);
  await jobs.pass(5);
  const after = await Promise.all(volumes.map(copyOf));
  assert.deepEqual(
    after.map(({ name }, i) => name === before[i]?.name),
    [false, true, true],
  );
  assert.equal(await checksum(lab.n2, root), await checksum(lab.n1, root));
});

test("a shared observation dates a copy by its own time, and never makes it final", { skip }, async () => {
  const clock = new ManualClock();
  await lab.n1.storage.replication?.stamp(root, stampOfRun(1, clock.wallMs()));
  const next = async (survey?: ChangeCheck, atRest = false) => {
    await clock.advance(5_000);
    const request = { job: `${vmid}-0`, source: "n1", target: "n2", volumes: [root], skipsUnchanged: true };
    const parts = { ...lab.parts(lab.n1, lab.n2), clock, survey, isAtRest: async () => atRest };
    const { bytes, createdAt } = succeeded(await replicate(request, parts));
    return { bytes, createdAt, stamp: (await lab.n2.storage.inspect([root]))[0]?.versions.at(-1)?.stamp };
  };
  await next();
  const survey = new ChangeCheck(clock, [root]);
  const observed = await next(survey);
  await scribble(lab.n1, root, { mib: 1 });
  const late = await next(survey);
  assert.deepEqual([late.bytes, late.createdAt, late.stamp], [0, observed.createdAt, observed.stamp]);
  const last = await next(survey, true);
  assert.deepEqual([last.bytes > 0, last.stamp?.final], [true, true]);
  assert.equal(await checksum(lab.n2, root), await checksum(lab.n1, root));
});
