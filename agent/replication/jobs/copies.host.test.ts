import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { after, before, beforeEach, describe, test } from "node:test";
import { systemClock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { diskReports } from "../../disks/inventory/disk-reports.ts";
import { type GuestVolume, stampOfRun } from "../../storage/drivers/index.ts";
import { until } from "../../storage/drivers/testing/index.ts";
import { anyStorage, anyZfs, underTest, zfsFiles } from "../../storage/drivers/testing/under-test.ts";
import { forward } from "./forward.ts";
import type { ReplicationResult } from "./request.ts";
import { replicate } from "./run.ts";
import {
  checksum,
  failed,
  isUnchanged,
  recoveryPointsOn,
  scribble,
  shell,
  snapshots,
  succeeded,
  TestNodes,
  volumeRef,
} from "./testing/index.ts";

const { skip } = anyStorage;
const MIB = 1024 * 1024;
const POOL_BYTES = 256 * MIB;

let lab: TestNodes;
let vmid = 200;
let root: GuestVolume;

before(async () => {
  if (!skip) lab = await TestNodes.start({ n1: POOL_BYTES, n2: POOL_BYTES, n3: POOL_BYTES, n4: POOL_BYTES });
});

after(async () => {
  if (!skip) await lab[Symbol.asyncDispose]();
});

// A guest of its own for each test, on n1, with 4 MiB of data.
beforeEach(async () => {
  if (skip) return;
  vmid += 1;
  root = volumeRef("root", vmid);
  await lab.node("n1").storage.ensureVolume(root, { sizeBytes: 8 * MIB });
  await scribble(lab.node("n1"), root, { mib: 4 });
});

const nodes = ["n1", "n2", "n3", "n4"];

/** A run of the guest's job with this number; whatever was there before, 1 MiB is written first. */
async function run(
  number: number,
  from: string,
  to: string,
): Promise<Extract<ReplicationResult, { outcome: "Succeeded" }>> {
  await scribble(lab.node(from), root, { mib: 1, at: number % 4 });
  const result = await replicate(
    {
      job: `${vmid}-${number}`,
      source: from,
      target: to,
      volumes: [root],
      nodes,
      mayHave: nodes,
      jobs: [`${vmid}-0`, `${vmid}-1`, `${vmid}-2`],
    },
    lab.parts(lab.node(from), lab.node(to)),
  );
  assert.ok(
    result.outcome === "Succeeded",
    result.outcome === "Failed" ? `${result.reason}: ${result.message}\n${result.log.join("\n")}` : "",
  );
  assert.equal(await checksum(lab.node(to), root), await checksum(lab.node(from), root), `${to} differs from ${from}`);
  return result;
}

const kindOf = (result: Extract<ReplicationResult, { outcome: "Succeeded" }>) => result.volumes.map(({ kind }) => kind);
const kept = (node: string) => recoveryPointsOn(lab.node(node), vmid);
const destroyRecoveryPoint = (node: string, { name }: { name: string }) =>
  lab.node(node).storage.recoveryPoints?.destroy(name);
const setAside = (node: string) => lab.node(node).storage.replication?.setAside(root, Date.UTC(2026, 10, 21));

for (const [slow, fast] of [
  ["n2", "n3"],
  ["n3", "n2"],
] as const)
  test(
    `two jobs at once, the one to ${slow} slow: the other runs meanwhile, and both copies keep a common base`,
    anyStorage,
    async () => {
      const numberOf = { n2: 0, n3: 1 };
      for (const to of ["n2", "n3"] as const) await run(numberOf[to], "n1", to);
      const parts = lab.parts(lab.node("n1"), lab.node(slow));
      const [begun, mayContinue] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const receive = parts.target.receive.bind(parts.target);
      parts.target.receive = (stream) => {
        begun.resolve();
        return mayContinue.promise.then(() => receive(stream));
      };
      const request = {
        job: `${vmid}-${numberOf[slow]}`,
        source: "n1",
        target: slow,
        volumes: [root],
        nodes,
        jobs: [`${vmid}-0`, `${vmid}-1`],
      };
      const slowRun = replicate(request, parts);
      await begun.promise;
      for (let i = 0; i < 2; i++) await run(numberOf[fast], "n1", fast);
      mayContinue.resolve();
      succeeded(await slowRun);
      await lab.node(slow).storage.activate(root, root.guest);
      assert.deepEqual(kindOf(await run(numberOf[fast], slow, fast)), ["incremental"]);
    },
  );

for (const written of ["nothing", "between the runs", "after the runs"])
  test(
    `after a clean stop, only what the guest lacks becomes a recovery point: written ${written}`,
    anyStorage,
    async () => {
      const [n1, n2] = [lab.node("n1"), lab.node("n2")];
      await n1.storage.replication?.stamp(root, stampOfRun(1, systemClock.wallMs()));
      for (const [number, target] of ["n2", "n3"].entries()) {
        const request = { job: `${vmid}-${number}`, source: "n1", target, volumes: [root], nodes };
        succeeded(await replicate(request, { ...lab.parts(n1, lab.node(target)), isAtRest: async () => true }));
        // On zfs-fuse this leaves a reservation, which must block neither a receive nor a recovery point.
        const newest = (await n1.storage.inspect([root]))[0]?.versions.at(-1) ?? assert.fail();
        assert.equal(await isUnchanged(n1, root, newest), true);
        // As if somebody had started the guest by hand.
        if (written === ["between the runs", "after the runs"][number]) await scribble(n1, root, { mib: 1 });
      }
      const left = await checksum(n1, root);
      await n2.storage.activate(root, root.guest);
      await run(0, "n2", "n1");
      await run(1, "n2", "n3");
      const sums = async (node: string) => (await kept(node)).map((point) => point.checksum);
      assert.deepEqual(await sums("n1"), written === "nothing" ? [] : [left]);
      assert.deepEqual(await sums("n3"), written === "between the runs" ? [left] : []);
    },
  );

// It needs many fast runs.
if (underTest.name === "btrfs")
  test(
    "three jobs at once, late and broken at random: any two copies keep a common base, and few snapshots stay",
    anyStorage,
    async () => {
      const targets = ["n2", "n3", "n4"];
      const jobs = targets.map((_, number) => `${vmid}-${number}`);
      for (const [number, to] of targets.entries()) await run(number, "n1", to);
      const mishap = async () => {
        await systemClock.sleep(randomInt(300));
        if (randomInt(8) === 0) throw new QuorateError("ConnectionLost", "cut");
      };
      const someRuns = async (target: string, number: number) => {
        const parts = lab.parts(lab.node("n1"), lab.node(target));
        const receive = parts.target.receive.bind(parts.target);
        parts.target.receive = (stream) => mishap().then(() => receive(stream).finally(mishap));
        for (let left = randomInt(4); left > 0; left--) {
          const result = await replicate(
            { job: `${vmid}-${number}`, source: "n1", target, volumes: [root], nodes, jobs },
            parts,
          );
          if (result.outcome === "Failed") failed(result, "ConnectionLost");
        }
      };
      for (let round = 0; round < 15; round++) {
        await Promise.all(targets.map(someRuns));
        const all = await Promise.all(nodes.map((name) => snapshots(lab.node(name), root)));
        for (const one of all)
          assert.ok(
            all.every((other) => other.some((name) => one.includes(name))),
            all.join("\n"),
          );
      }
      for (const number of [0, 1, 2, 0, 1, 2]) await run(number, "n1", targets[number] ?? "");
      for (const name of nodes) {
        const [state] = await lab.node(name).storage.inspect([root]);
        assert.ok(
          (state?.versions.length ?? 0) <= nodes.length,
          `${name}: ${state?.versions.map((one) => `${one.name} ${one.holds} ${one.newestOn}`).join("\n")}`,
        );
      }
    },
  );

describe("the guest is recovered on n2 after n1 died", { skip }, () => {
  for (const [last, runs] of Object.entries({
    "n2, which had both": [1, 0, 1, 0],
    "n2, for the first time": [1, 0],
    "n3, for the first time": [0, 1],
    "n3, which was ahead": [0, 1, 0, 1],
  }))
    test(`n1 last replicated to ${last}: the job to n3 continues incrementally from n2`, async () => {
      for (const number of runs) await run(number, "n1", number === 0 ? "n2" : "n3");
      const ahead = runs.at(-1) === 1;
      const before = ahead ? await checksum(lab.node("n3"), root) : "";
      await lab.node("n2").storage.activate(root, root.guest);

      const first = await run(1, "n2", "n3");
      assert.deepEqual(kindOf(first), ["incremental"]);
      assert.ok(first.bytes < 3 * MIB, `${first.bytes} bytes`);

      const recoveryPoints = await kept("n3");
      assert.equal(recoveryPoints.length, ahead ? 1 : 0, "what n3 had beyond n2 is kept");
      for (const point of recoveryPoints) {
        assert.equal(point.checksum, before);
        assert.match(first.log.join("\n"), /that data is kept there as \S*guests\/kept-vm-/);
      }
      assert.deepEqual(kindOf(await run(1, "n2", "n3")), ["incremental"], "and so the next one");
      // The administrator destroys the recovery points. Nothing of Quorate's prevents that.
      for (const point of recoveryPoints) await destroyRecoveryPoint("n3", point);
      await run(1, "n2", "n3");
      // The new base, and n2's snapshot at the failover, which is newer than the last contact with n1.
      assert.ok((await snapshots(lab.node("n3"), root)).length <= 3, String(await snapshots(lab.node("n3"), root)));
    });
});

test("a lost node returns with the guest's last writes: they are kept, and the job continues incrementally", {
  skip,
}, async () => {
  await run(0, "n1", "n2");
  let [from, to] = ["n1", "n2"];
  for (let failover = 1; failover <= 3; failover++) {
    const lost = lab.node(from);
    await scribble(lost, root, { mib: 1, at: 2 });
    const written = await checksum(lost, root);
    await until(`${from} to let go of the disk`, () =>
      lost.storage.deactivate(root).then(
        () => true,
        () => false,
      ),
    );
    await lab.node(to).storage.activate(root, root.guest);

    const first = await run(0, to, from);
    assert.deepEqual(kindOf(first), ["incremental"]);
    assert.ok(first.bytes < 3 * MIB, `${first.bytes} bytes`);
    const point = (await kept(from)).at(-1) ?? assert.fail("nothing was kept");
    assert.equal(point.checksum, written, "what it wrote last");
    await destroyRecoveryPoint(from, point);
    assert.deepEqual(kindOf(await run(0, to, from)), ["incremental"], "and so the next one");
    [from, to] = [to, from];
  }
});

test("a guest moves n1, n2, n1, n3, n1: the job to n2 continues incrementally", { skip }, async () => {
  const move = async (number: number, from: string, to: string) => {
    await run(number, from, to);
    await lab.node(from).storage.deactivate(root);
    await lab.node(to).storage.activate(root, root.guest);
  };
  await run(0, "n1", "n2");
  await move(0, "n1", "n2");
  await move(0, "n2", "n1");
  await move(9999, "n1", "n3");
  await move(9999, "n3", "n1");
  const result = await run(0, "n1", "n2");
  assert.deepEqual(kindOf(result), ["incremental"]);
  for (const name of nodes) {
    const have = await snapshots(lab.node(name), root);
    assert.ok(have.length <= nodes.length + 1, `${name}: ${have}`);
  }
});

test("after two failovers, the second to data older than the first, the job to n4 continues incrementally", {
  skip,
}, async () => {
  await run(1, "n1", "n3");
  await run(2, "n1", "n4");
  await run(0, "n1", "n2");
  await lab.node("n3").storage.activate(root, root.guest);
  // n4 is rolled back to n3's state, so n2's record of n4 is stale.
  assert.deepEqual(kindOf(await run(2, "n3", "n4")), ["incremental"]);
  await lab.node("n2").storage.activate(root, root.guest);
  // An administrator sets aside what n3 had written.
  await setAside("n3");
  assert.deepEqual(kindOf(await run(0, "n2", "n3")), ["full"]);
  await run(0, "n2", "n3");
  await lab.node("n3").storage.activate(root, root.guest);
  assert.deepEqual(kindOf(await run(2, "n3", "n4")), ["incremental"]);
});

test("a user's snapshots are not sent, and a snapshot that was a base once is released", anyZfs, async () => {
  await lab.node("n1").machine.zfs("snapshot", `tank/guests/vm-${vmid}-root@mine`);
  await run(0, "n1", "n2");
  await lab.node("n1").machine.zfs("snapshot", `tank/guests/vm-${vmid}-root@mine-too`);
  await run(1, "n1", "n3");
  await run(0, "n1", "n2");
  await run(1, "n1", "n3");
  const all = (await Promise.all(["n2", "n3"].map((name) => snapshots(lab.node(name), root)))).flat();
  assert.deepEqual(
    all.filter((name) => name.startsWith("mine")),
    [],
  );
  assert.equal(await shell(lab.node("n1"), `zfs get -H -r -o value userrefs tank/guests/vm-${vmid}-root@mine`), "0");
});

test("the hold on another job's snapshot goes, also that of a run that failed", { skip }, async () => {
  const [n1, n2] = [lab.node("n1"), lab.node("n2")];
  const { snapshot } = await run(0, "n1", "n2");
  const holds = async () =>
    (await n1.storage.inspect([root]))[0]?.versions.find(({ name }) => name === snapshot)?.holds;
  const parts = lab.parts(n1, n2);
  const atSend: unknown[] = [];
  const target = Object.assign(Object.create(parts.target), {
    session: parts.target.session.bind(parts.target),
    describe: parts.target.describe.bind(parts.target),
    receive: async () => {
      atSend.push(await holds());
      throw new QuorateError("ConnectionLost", "n2 went away");
    },
  });
  const request = { job: `${vmid}-1`, source: "n1", target: "n2", volumes: [root] };
  const failed = await replicate(request, { ...parts, target });
  assert.equal(failed.outcome === "Failed" && failed.reason, "ConnectionLost");
  assert.deepEqual([...atSend, await holds()], [2, 2], "its maker's, and that of the run that goes on from it");
  await setAside("n2");
  assert.deepEqual(kindOf(await run(1, "n1", "n2")), ["full"]);
  assert.equal(await holds(), 1);
});

test(
  "the hold of an interrupted run keeps no snapshot on a copy, and does not prevent its removal",
  anyStorage,
  async () => {
    const { storage } = lab.node("n2");
    const holdBase = async () => {
      await run(1, "n1", "n3");
      const { snapshot } = await run(0, "n1", "n2");
      await storage.replication?.hold(root, `${vmid}-1`, [snapshot]);
      return snapshot;
    };
    const names = async () => (await storage.inspect([root]))[0]?.versions.map(({ name }) => name);
    const first = await holdBase();
    await holdBase();
    assert.equal((await names())?.includes(first), false);
    await lab.parts(lab.node("n1"), lab.node("n2")).target.remove(`${vmid}-0`, root);
    assert.deepEqual(await names(), []);
  },
);

describe("a copy that has diverged is rolled back", { skip }, () => {
  const job = () => `${vmid}-1`;
  const dataset = () => `tank/guests/vm-${vmid}-root`;
  /** A copy on n3 with an older snapshot and a newer one. */
  const twoSnapshots = async () => {
    const first = await run(1, "n1", "n3");
    await lab.node("n1").storage.replication?.mark(root, [{ node: "n2", id: first.volumes[0]?.id ?? "" }]);
    await run(1, "n1", "n3");
    return { name: first.snapshot, id: first.volumes[0]?.id ?? "" };
  };

  test(
    "interrupted before the history is moved: the next run is a full send, and the recovery point exists",
    zfsFiles,
    async () => {
      const older = await twoSnapshots();
      await lab
        .node("n3")
        .machine.zfs(
          "clone",
          "-o",
          "canmount=noauto",
          `${dataset()}@${older.name}`,
          `tank/guests/.quorate-recv/vm-${vmid}-root`,
        );
      await lab.node("n3").storage.replication?.setAside(root, Date.UTC(2026, 10, 21));
      assert.deepEqual(kindOf(await run(1, "n1", "n3")), ["full"]);
      const recoveryPoints = await kept("n3");
      assert.equal(recoveryPoints.length, 1);
      for (const point of recoveryPoints) await destroyRecoveryPoint("n3", point);
    },
  );

  test(
    "interrupted after that: the next run finds the copy under its name again and continues from it",
    zfsFiles,
    async () => {
      const older = await twoSnapshots();
      const n3 = lab.node("n3");
      const staged = `tank/guests/.quorate-recv/vm-${vmid}-root`;
      await n3.machine.zfs(
        "clone",
        "-o",
        "canmount=noauto",
        "-o",
        "readonly=on",
        "-o",
        `dev.quorate:replica=${job()}`,
        `${dataset()}@${older.name}`,
        staged,
      );
      await n3.storage.replication?.setAside(root, Date.UTC(2026, 10, 21));
      await n3.machine.zfs("promote", staged);
      const request = { job: job(), source: "n1", target: "n3", volumes: [root] };
      const refused = await replicate(request, lab.parts(lab.node("n1"), n3));
      assert.equal(refused.outcome === "Failed" && refused.reason, "Locked");
      assert.deepEqual(kindOf(await run(1, "n1", "n3")), ["incremental"]);
      assert.equal((await kept("n3")).length, 1);
    },
  );

  test("unless the volume is not a copy", async () => {
    const older = await twoSnapshots();
    const n3 = lab.node("n3");
    await n3.storage.activate(root, root.guest);
    await assert.rejects(async () => n3.storage.replication?.rollBackWithRecoveryPoint(root, job(), older, 0), {
      reason: "NotOurs",
    });
    assert.deepEqual(await kept("n3"), []);
  });

  test("a recovery point outlives the copy", async () => {
    const older = await twoSnapshots();
    const n3 = lab.node("n3");
    const before = await checksum(n3, root);
    await n3.storage.replication?.rollBackWithRecoveryPoint(root, job(), older, Date.UTC(2026, 10, 21));
    assert.deepEqual(await snapshots(n3, root), [older.name]);
    await n3.storage.replication?.remove(root, job());
    assert.deepEqual((await n3.storage.inspect([root]))[0]?.exists, false);
    const [point = assert.fail("none")] = await kept("n3");
    assert.equal(point.checksum, before);
    await destroyRecoveryPoint("n3", point);
  });
});

test("a copy is forwarded to an older one, and both jobs stay incremental", { skip }, async () => {
  await lab.node("n1").storage.replication.stamp(root, stampOfRun(1, systemClock.wallMs(), "x"));
  await run(1, "n1", "n2");
  await run(2, "n1", "n3");
  await run(2, "n1", "n3");
  const request = { job: `${vmid}-1`, source: "n3", target: "n2", volumes: [root] };
  const send = () => forward(request, lab.parts(lab.node("n3"), lab.node("n2")), new AbortController().signal);
  const bytes = await send();
  assert.ok(bytes > 0 && bytes < 3 * MIB, `${bytes} bytes`);
  assert.equal(await checksum(lab.node("n2"), root), await checksum(lab.node("n3"), root));
  assert.equal(await send(), 0);
  // The source returns before the guest has started elsewhere, and prunes the forwarded snapshot.
  for (const number of [2, 2, 1, 2, 1])
    assert.equal((await run(number, "n1", `n${number + 1}`)).volumes[0].kind, "incremental");
  for (const node of ["n2", "n3"]) assert.equal((await snapshots(lab.node(node), root)).length, 2, node);
});

for (const sender of ["n1", "n3"])
  test(`a first copy from ${sender} is incomplete until its newest snapshot has arrived`, { skip }, async () => {
    await lab.node("n1").storage.replication.stamp(root, stampOfRun(1, systemClock.wallMs()));
    await run(0, "n1", "n4");
    await run(2, "n1", "n3");
    const request = { job: `${vmid}-1`, source: sender, target: "n2", volumes: [root], nodes };
    const send = async (parts) =>
      sender === "n1"
        ? succeeded(await replicate(request, parts))
        : forward(request, parts, new AbortController().signal);
    const copy = async () => (await lab.node("n2").storage.inspect([root]))[0];
    const role = async () => diskReports([{ storageName: "tank", state: await copy() }], undefined)[0].role;

    const cut = lab.parts(lab.node(sender), lab.node("n2"));
    const receive = cut.target.receive.bind(cut.target);
    cut.target.receive = (stream) =>
      stream.step.from ? Promise.reject(new QuorateError("Aborted", "cut")) : receive(stream);
    await assert.rejects(send(cut));
    assert.deepEqual([(await copy()).versions.length, await role()], [1, "Incomplete"]);

    await send(lab.parts(lab.node(sender), lab.node("n2")));
    assert.equal(await role(), "Copy");
    assert.deepEqual(
      (await copy()).versions.filter(({ stamp }) => stamp.interim),
      [],
    );
  });

test("a forwarded first copy is complete, even if it ends with a user's snapshot without a stamp", {
  skip,
}, async () => {
  await lab.node("n1").storage.replication.stamp(root, stampOfRun(1, systemClock.wallMs()));
  await run(2, "n1", "n3");
  const owner = `${vmid}-user`;
  await lab.node("n1").storage.replication.snapshot([root], `quorate-${owner}-20260101T000000Z`, owner);
  await lab.node("n1").storage.replication.hold(root, owner, [`quorate-${owner}-20260101T000000Z`]);
  const cut = lab.parts(lab.node("n1"), lab.node("n3"));
  const receive = cut.target.receive.bind(cut.target);
  cut.target.receive = (stream) =>
    stream.step.to.name.includes(owner) ? receive(stream) : Promise.reject(new QuorateError("Aborted", "cut"));
  failed(await replicate({ job: `${vmid}-2`, source: "n1", target: "n3", volumes: [root], nodes }, cut), "Aborted");
  const request = { job: `${vmid}-1`, source: "n3", target: "n2", volumes: [root], nodes };
  // The job's snapshot is no node's base, and the first attempt ends after its last stream.
  await lab.node("n3").storage.replication.mark(root, [{ node: "n1" }]);
  const first = lab.parts(lab.node("n3"), lab.node("n2"));
  first.target.confirm = () => Promise.reject(new QuorateError("Aborted", "cut"));
  await assert.rejects(forward(request, first, new AbortController().signal), { reason: "Aborted" });
  await forward(request, lab.parts(lab.node("n3"), lab.node("n2")), new AbortController().signal);
  const [state] = await lab.node("n2").storage.inspect([root]);
  const [{ role, snapshotName }] = diskReports([{ storageName: "tank", state }], undefined);
  assert.deepEqual([role, snapshotName.includes(owner)], ["Copy", true]);
});
