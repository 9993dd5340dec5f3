import assert from "node:assert/strict";
import { after, before, beforeEach, describe, test } from "node:test";
import { QuorateError } from "../../../lib/errors.ts";
import { LONG } from "../../../lib/testing/long.ts";
import { type GuestVolume, newestCompleteSet } from "../../storage/drivers/index.ts";
import { until, whenNotBusy } from "../../storage/drivers/testing/index.ts";
import { openStorage } from "../../storage/drivers/testing/open-storage.ts";
import { anyStorage, anyZfs, underTest, zfsFiles } from "../../storage/drivers/testing/under-test.ts";
import type { ReplicationParts, ReplicationRequest } from "./request.ts";
import { replicate } from "./run.ts";
import {
  checksum,
  diskOf,
  failed,
  recoveryPointsOn,
  scribble,
  shell,
  snapshots,
  succeeded,
  TwoNodes,
  volumeRef,
} from "./testing/index.ts";

const { skip } = anyStorage;
const MIB = 1024 * 1024;

let lab: TwoNodes;
let vmid = 100;
let root: GuestVolume;
let data: GuestVolume;

before(async () => {
  if (!skip) lab = await TwoNodes.start();
});

after(async () => {
  if (!skip) await lab[Symbol.asyncDispose]();
});

// A guest of its own for each test, with 6 MiB of data in two volumes.
beforeEach(async () => {
  if (skip) return;
  vmid += 1;
  root = volumeRef("root", vmid);
  data = volumeRef("data", vmid);
  for (const volume of [root, data]) {
    await lab.n1.storage.ensureVolume(volume, { sizeBytes: 16 * MIB });
    await scribble(lab.n1, volume, { mib: 3 });
  }
  lab.n2.verdict = () => ({ allowed: true });
});

const request = (overrides: Partial<ReplicationRequest> = {}): ReplicationRequest => ({
  job: `${vmid}-0`,
  source: "n1",
  target: "n2",
  volumes: [root, data],
  ...overrides,
});
const run = (overrides: Partial<ReplicationParts> = {}, wanted = request(), signal?: AbortSignal) =>
  replicate(wanted, { ...lab.parts(lab.n1, lab.n2), ...overrides }, signal);

async function same(volume: GuestVolume): Promise<void> {
  assert.equal(await checksum(lab.n2, volume), await checksum(lab.n1, volume), `${volume.volume} differs`);
}

describe("a run", { skip }, () => {
  test("sends everything once, then only changes, and keeps one base on each side", async () => {
    const first = succeeded(await run());
    assert.ok(first.bytes > 6 * MIB && first.bytes < 8 * MIB, `${first.bytes} bytes`);
    assert.deepEqual(
      first.volumes.map(({ volume, kind }) => [volume, kind]),
      [
        ["root", "full"],
        ["data", "full"],
      ],
    );
    await same(root);
    await same(data);

    await scribble(lab.n1, root, { mib: 1, at: 1 });
    const second = succeeded(await run());
    assert.ok(second.bytes > MIB && second.bytes < 2 * MIB, `${second.bytes} bytes`);
    assert.deepEqual(
      second.volumes.map(({ kind }) => kind),
      ["incremental", "incremental"],
    );
    await same(root);
    await same(data);
    for (const node of [lab.n1, lab.n2]) {
      assert.deepEqual(await snapshots(node, root), [second.snapshot]);
      assert.deepEqual(await snapshots(node, data), [second.snapshot]);
    }
  });

  test("pauses the guest for non-atomic snapshots, and resumes it before sending", async () => {
    const events: string[] = [];
    const parts = lab.parts(lab.n1, lab.n2);
    const target = {
      ...bind(parts.target),
      receive: (options: Parameters<typeof parts.target.receive>[0]) => {
        events.push("send");
        return parts.target.receive(options);
      },
    };
    const quiesce = async (level: string) => {
      events.push(level);
      return async () => {
        events.push("let go");
      };
    };
    succeeded(await run({ target, quiesce }));
    assert.deepEqual(events, [underTest.isKernelZfs ? "Freeze" : "Pause", "let go", "send", "send"]);
    events.length = 0;
    succeeded(await run({ target, quiesce }, request({ volumes: [root] })));
    assert.deepEqual(events, ["Freeze", "let go", "send"]);
  });

  test("neither sends nor keeps snapshots between which the guest ran, and tries three times", {
    skip: underTest.isKernelZfs && "not applicable: its snapshots are atomic",
  }, async () => {
    let slow = 5;
    const quiesce = async () => async () => {
      if (slow-- > 0) throw new QuorateError("SnapshotsTooSlow", "it went on");
    };
    failed(await run({ quiesce }), "SnapshotsTooSlow");
    assert.deepEqual(await snapshots(lab.n1, root), []);
    const { snapshot } = succeeded(await run({ quiesce }));
    assert.deepEqual(await snapshots(lab.n2, root), [snapshot]);
  });

  if (LONG)
    test("keeps as many snapshots as the retention says, the user's and the other job's besides", async () => {
      const mine = anyZfs.skip ? [] : ["0"];
      for (const name of mine) await lab.n1.machine.zfs("snapshot", `tank/guests/vm-${vmid}-root@${name}`);
      const retention = { source: 2, target: 3 };
      const made: string[] = [];
      for (let i = 0; i < 4; i++) made.push(succeeded(await run({}, request({ volumes: [root], retention }))).snapshot);
      const other = succeeded(await run({}, request({ job: `${vmid}-1`, volumes: [root], target: "n2" })));
      made.push(succeeded(await run({}, request({ volumes: [root], retention }))).snapshot);
      assert.deepEqual(await snapshots(lab.n1, root), [...mine, ...made.slice(3, 4), other.snapshot, ...made.slice(4)]);
      assert.deepEqual(await snapshots(lab.n2, root), [...made.slice(2, 4), other.snapshot, ...made.slice(4)]);
    });

  test("reverses: the former target becomes the source, and sends incrementally", async () => {
    succeeded(await run());
    await lab.n1.storage.deactivate(root);
    await lab.n2.storage.activate(root, root.guest);
    await scribble(lab.n2, root, { mib: 1, at: 5 });
    const back = await replicate(request({ source: "n2", target: "n1", volumes: [root] }), lab.parts(lab.n2, lab.n1));
    assert.ok(succeeded(back).bytes < 2 * MIB);
    await same(root);
    assert.deepEqual(await recoveryPointsOn(lab.n1, vmid), [], "an orderly move leaves nothing to keep");
    assert.equal(
      await shell(lab.n1, `test -e ${diskOf(root)} || echo gone`),
      "gone",
      "the old source can no longer be started from",
    );
  });
});

describe("a refusal", { skip }, () => {
  test("comes before the guest is disturbed and before anything is made", async () => {
    succeeded(await run());
    await lab.n2.storage.activate(root, root.guest);
    await lab.n2.storage.replication?.snapshot([root], `quorate-${vmid}-5-20261121T000000Z`, `${vmid}-5`);
    const quiesce = () => assert.fail("the guest was disturbed");
    const result = failed(await run({ quiesce }), "TargetNewer");
    assert.equal(result.class, "user");
    assert.match(result.message, /source:[\s\S]*target:[\s\S]*20261121T000000Z id=/);
    assert.equal((await snapshots(lab.n1, root)).length, 1);
  });

  test("a target that was written to is not overwritten", async () => {
    succeeded(await run());
    await lab.n2.storage.activate(root, root.guest);
    await shell(lab.n2, `echo changed | dd of=${diskOf(root)} conv=notrunc status=none`);
    const before = await checksum(lab.n2, root);
    await scribble(lab.n1, root, { mib: 1 });
    failed(await run(), "TargetModified");
    assert.equal(await checksum(lab.n2, root), before);
  });

  test("a dataset of the user's that has the volume's name is left alone", zfsFiles, async () => {
    await lab.n2.machine.zfs("create", `tank/guests/vm-${vmid}-root`);
    await shell(lab.n2, `echo precious > /run/pool/guests/vm-${vmid}-root/file`);
    failed(await run(), "NameTaken");
    assert.equal(await shell(lab.n2, `cat /run/pool/guests/vm-${vmid}-root/file`), "precious");
  });

  if (LONG)
    test("a missing volume fails the run and is named; once it exists, it is sent in full and the other incrementally", async () => {
      succeeded(await run({}, request({ volumes: [root] })));
      const extra = volumeRef("extra", vmid);
      const result = failed(await run({}, request({ volumes: [root, extra] })), "DataMissing");
      assert.match(result.message, new RegExp(`vm-${vmid}-extra: the volume is not on the source`));
      assert.equal((await snapshots(lab.n1, root)).length, 1);
      await lab.n1.storage.ensureVolume(extra, { sizeBytes: MIB });
      const whole = succeeded(await run({}, request({ volumes: [root, extra] })));
      assert.deepEqual(
        whole.volumes.map(({ kind }) => kind),
        ["incremental", "full"],
      );
    });

  test("a node that owns the guest accepts no streams for it", async () => {
    lab.n2.verdict = () => ({ allowed: false, reason: "GuestIsHere", message: "the guest is bound to n2" });
    failed(await run(), "GuestIsHere");
    const all = anyZfs.skip ? "find /run/pool/guests" : "zfs list -H -o name";
    assert.equal(await shell(lab.n2, `${all} | grep -c vm-${vmid} || true`), "0");
  });
});

describe("a broken run", { skip }, () => {
  if (LONG)
    test("the receiver is killed: the run reports it, the target shows nothing, and the next run succeeds", async () => {
      const result = run({ onProgress: () => {} }, request({ volumes: [root], bytesPerSecond: 2_000_000 }));
      await until("the receive", async () => (await receivers()).length > 0);
      for (const pid of await receivers()) await shell(lab.n2, `kill -KILL ${pid}`);
      assert.match(failed(await result, "CommandFailed").message, /SIGKILL|exit code 255/);
      assert.equal((await lab.n2.storage.inspect([root]))[0]?.exists, false);
      await whenNotBusy(async () => succeeded(await run()));
      await same(root);
    });

  test("the receiver is killed in an incremental stream: the target is unchanged, and the next run succeeds", async () => {
    succeeded(await run());
    const before = await checksum(lab.n2, root);
    await scribble(lab.n1, root, { mib: 3, at: 4 });
    const result = run({}, request({ volumes: [root], bytesPerSecond: 1_000_000 }));
    await until("the receive", async () => (await receivers()).length > 0);
    for (const pid of await receivers()) await shell(lab.n2, `kill -KILL ${pid}`);
    failed(await result, "CommandFailed");
    assert.equal(await checksum(lab.n2, root), before);
    await whenNotBusy(async () => succeeded(await run()));
    await same(root);
  });

  if (LONG)
    test("it is aborted mid-stream: no process remains, and the next run succeeds", async () => {
      const abort = new AbortController();
      const result = run({}, request({ volumes: [root], bytesPerSecond: 2_000_000 }), abort.signal);
      await until("the receive", async () => (await receivers()).length > 0);
      abort.abort();
      failed(await result, "Aborted");
      await until("the end of the receive", async () => (await receivers()).length === 0);
      await whenNotBusy(async () => succeeded(await run()));
      await same(root);
    });

  if (LONG)
    test("the target's storage fails mid-stream: the first run after its return succeeds", async () => {
      succeeded(await run({}, request({ volumes: [root] })));
      await scribble(lab.n1, root, { mib: 3, at: 4 });
      const result = run({}, request({ volumes: [root, data], bytesPerSecond: 1_000_000 }));
      await until("the receive", async () => (await receivers()).length > 0);
      await lab.n2.machine.crash();
      try {
        assert.equal((await result).outcome, "Failed");
        failed(await run(), "StorageMissing");
      } finally {
        await lab.n2.machine.recover();
      }
      succeeded(await run());
      await same(root);
      await same(data);
    });

  test("the target is down: it is reported as unreachable, and no snapshot is taken", async () => {
    const { client } = lab;
    const target = client.call(lab, lab.n1, { ...lab.n2, server: { ...lab.n2.server, port: 1 } });
    assert.equal(failed(await run({ target }), "NetworkUnreachable").class, "transient");
    assert.deepEqual(await snapshots(lab.n1, root), []);
  });

  test("the receiver rejects a truncated stream that is announced as complete", async () => {
    const name = `quorate-${vmid}-0-20261121T000000Z`;
    await lab.n1.storage.replication?.snapshot([root], name, `${vmid}-0`);
    const [state] = await lab.n1.storage.inspect([root]);
    const step = { to: { id: state?.versions[0]?.id ?? "", name } };
    const { command, args } = lab.n1.storage.replication?.send(root, step) ?? assert.fail();
    const cutAt = (bytes: number) =>
      lab.client(lab.n1, lab.n2).receive({
        job: `${vmid}-0`,
        volume: root,
        step,
        produce: () =>
          lab.n1.machine.host.spawn("sh", ["-c", `${command} ${args.join(" ")} 2>/dev/null | head -c ${bytes}`], {
            stdio: ["ignore", "pipe", "pipe"],
          }),
        failure: (error) => error,
      });
    for (const bytes of [0, 100, MIB, 2 * MIB, 3 * MIB]) {
      await assert.rejects(cutAt(bytes), { class: /transient|environment/ }, `cut at ${bytes} bytes`);
      assert.equal((await lab.n2.storage.inspect([root]))[0]?.exists, false, `cut at ${bytes} bytes`);
    }
    succeeded(await run());
    await same(root);
  });

  test("it fails between two volumes: the guest can be recovered to the last complete set", async () => {
    const whole = succeeded(await run());
    await scribble(lab.n1, root, { mib: 1 });
    const parts = lab.parts(lab.n1, lab.n2);
    const target = {
      ...bind(parts.target),
      receive: (options: Parameters<typeof parts.target.receive>[0]) =>
        options.volume.volume === "data"
          ? Promise.reject(new QuorateError("ConnectionLost", "cut"))
          : parts.target.receive(options),
    };
    failed(await run({ target }), "ConnectionLost");
    const states = await lab.n2.storage.inspect([root, data]);
    const set = newestCompleteSet(states);
    assert.equal(set?.name, whole.snapshot);
    assert.deepEqual(
      set?.ahead.map(({ id }) => id),
      [root],
    );
    const [ahead] = states;
    const old = ahead?.versions.find(({ name }) => name === whole.snapshot);
    assert.ok(old);
    await lab.n2.storage.replication?.rollBack(root, `${vmid}-0`, old);
    assert.deepEqual(await snapshots(lab.n2, root), [whole.snapshot]);
    succeeded(await run());
    await same(root);
  });

  /** Receiving commands of the target, as this machine sees them. */
  async function receivers(): Promise<number[]> {
    const found = await shell(lab.n2, `pgrep --ns $$ --nslist mnt -f '^(zfs|btrfs) receive .*vm-${vmid}-' || true`);
    return found.split("\n").filter(Boolean).map(Number);
  }
});

function bind(target: ReplicationParts["target"]): ReplicationParts["target"] {
  return {
    session: (work) => target.session(work),
    describe: (...args) => target.describe(...args),
    receive: (...args) => target.receive(...args),
    discard: (...args) => target.discard(...args),
    rollBack: (...args) => target.rollBack(...args),
    setAside: (...args) => target.setAside(...args),
    rollBackWithRecoveryPoint: (...args) => target.rollBackWithRecoveryPoint(...args),
  };
}

describe("the state of the pool", { skip }, () => {
  if (LONG)
    test("a full target is reported as full, keeps its old copy, and catches up when there is free space", async () => {
      await using small = await TwoNodes.start({ n2: (underTest.isKernelZfs ? 256 : 128) * MIB });
      const volume = volumeRef("root");
      await small.n1.storage.ensureVolume(volume, { sizeBytes: 48 * MIB });
      await scribble(small.n1, volume, { mib: 4 });
      const job = { job: "100-0", source: "n1", target: "n2", volumes: [volume] };
      succeeded(await replicate(job, small.parts(small.n1, small.n2)));
      const before = await checksum(small.n2, volume);
      const fill = `zfs create -o reservation=$(($(zfs get -Hp -o value available tank) - ${20 * MIB})) tank/filler`;
      await shell(small.n2, anyZfs.skip ? "fallocate -l 90M /run/pool/guests/filler" : fill);
      await scribble(small.n1, volume, { mib: 40, at: 4 });
      const full = failed(await replicate(job, small.parts(small.n1, small.n2)), "NoSpace");
      assert.equal(full.class, "environment");
      assert.equal(await checksum(small.n2, volume), before);
      await shell(
        small.n2,
        anyZfs.skip ? "rm /run/pool/guests/filler; sync -f /run/pool/guests" : "zfs set reservation=none tank/filler",
      );
      succeeded(await replicate(job, small.parts(small.n1, small.n2)));
      assert.equal(await checksum(small.n2, volume), await checksum(small.n1, volume));
    });

  // Through SSH, it would take too long to make so many.
  const [datasets, each] = underTest.name === "zfs-fuse" && LONG ? [250, 260] : [10, 30];
  test(
    `what others have in the pool costs nothing: the same commands and output beside ${datasets * each} snapshots`,
    anyZfs,
    async (t) => {
      const cost = async () => {
        const host = lab.n1.machine.host;
        const counts = { commands: 0, lines: 0 };
        const counting = {
          ...host,
          run: async (...args: Parameters<typeof host.run>) => {
            counts.commands++;
            const result = await host.run(...args);
            counts.lines += result.stdout.split("\n").length;
            return result;
          },
        };
        const storage = openStorage(counting, underTest.storage);
        t.diagnostic(`${succeeded(await run({ host: counting, storage: () => storage })).durationSeconds} s`);
        return counts;
      };
      succeeded(await run());
      const alone = await cost();
      const others = "tank/guests/others";
      await shell(
        lab.n1,
        `zfs create -o mountpoint=none ${others} && seq 2 ${datasets} | xargs -I N zfs create ${others}/N`,
      );
      for (let i = 0; i < each; i++) await lab.n1.machine.zfs("snapshot", "-r", `${others}@s${i}`);
      assert.deepEqual(await cost(), alone);
    },
  );
});
