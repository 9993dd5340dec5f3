/** Synchronous replication of a real QEMU. The guest is a boot sector that writes numbered records to three disks. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, afterEach, before, describe, mock, test } from "node:test";
import { activateVolumes, guestDefinition } from "../../../guests/drivers/index.ts";
import { QmpClient } from "../../../guests/drivers/machine/qmp.ts";
import { withFakeSystemd } from "../../../guests/drivers/testing/index.ts";
import { bootSector } from "../../../guests/drivers/testing/machines.ts";
import { HostUnits } from "../../../guests/drivers/units.ts";
import { NbdProbe } from "../../../peer/index.ts";
import {
  btrfsMissing,
  startBtrfsNode,
  startZfsFuseHost,
  until,
  zfsFuseMissing,
} from "../../../storage/drivers/testing/index.ts";
import { openStorage } from "../../../storage/drivers/testing/open-storage.ts";
import { joinOptions, newSession, run, syncNode } from "./testing/index.ts";

const FOLDER = "/run/quorate/guests/lab.web1";
const MACHINE = "quorate-guest-lab.web1.service";
const EXPORT = "quorate-export-lab.web1.service";
const POOL = "/run/pool/guests";
const STAMP = { run: 1, sequence: 9, dataTime: "2026-01-01T00:00:00Z" };

// For n = 1, 2, ...: writes n to sector n of each disk, prints "#", and waits for the timer after every eighth. It
// hangs after an error.
const WRITER = bootSector(
  `${[
    "31c08ed88ed0bc007cfb 66c706008000000000",
    "66ff060080 66a10080 66a3887c",
    ...[80, 81, 82].map((disk) => `b2${disk} b80043 be807c cd13 72fe`),
    "baf803 b023 ee f606008007 75c2 f4 ebbf",
  ]
    .join("")
    .replaceAll(" ", "")
    .padEnd(0x80 * 2, "0")}1000010000800000`,
);

const STORAGES = {
  btrfs: { config: { type: "Btrfs", path: POOL }, startHost: () => startBtrfsNode(2 ** 28), skip: btrfsMissing() },
  "zfs-fuse": { config: { type: "ZFS", dataset: "tank/guests" }, startHost: startZfsFuseHost, skip: zfsFuseMissing() },
};

/** The agent dies just after its nth change of QEMU, the storage or a state file. @returns whether it came that far */
async function diesAfter(n, node, work) {
  let left = n;
  const cut = (object, method, isChange) => {
    const original = object[method];
    return mock.method(object, method, async function (...args) {
      if (left <= 0) throw new Error("the agent is dead");
      const result = await original.apply(this, args);
      if (isChange(...args)) left--;
      return result;
    }).mock;
  };
  const mocks = [
    cut(QmpClient.prototype, "command", (name) => !/^query-|^qmp_/.test(name)),
    cut(node.host, "writeFileAtomic", () => true),
    cut(node.host, "run", (name, [verb]) => /^(zfs|btrfs)$/.test(name) && !/^(get|list)$/.test(verb)),
  ];
  try {
    await work();
  } catch (error) {
    if (left > 0) throw error;
  } finally {
    for (const each of mocks) each.restore();
  }
  node.restartAgent();
  return left <= 0;
}

for (const [kind, { config, startHost, skip }] of Object.entries(STORAGES))
  describe(`synchronous replication on ${kind}`, { skip }, () => {
    let [n1, n2, guest, session] = [];
    let vmid = 100;
    const machines = {};

    before(async () => {
      const startNode = async (name) => {
        machines[name] = await startHost();
        const host = withFakeSystemd(machines[name].host);
        const node = await syncNode(name, host, openStorage(host, { name: "tank", ...config }), () => guest);
        await node.sh("mount -m -t tmpfs tmpfs /var/lib/quorate");
        return node;
      };
      [n1, n2] = await Promise.all(["n1", "n2"].map(startNode));
    });
    afterEach(async (t) => {
      for (const node of t.passed ? [] : [n1, n2])
        t.diagnostic(await node.sh(`tail -n 4 ${FOLDER}/qemu.log /run/journal.log || true`));
      await end();
    });
    after(async () => {
      for (const each of [n1, n2, ...Object.values(machines)]) await each?.[Symbol.asyncDispose]();
    });

    async function start(machine = {}) {
      await launch(machine, "16Mi");
      await writes();
    }

    async function launch(machine, memory, isHeld = false) {
      const disk = (bus, i) => ({ name: `d${i}`, storageName: "tank", size: "32Mi", bus, bootOrder: i + 1 });
      const volumes = [undefined, "SCSI", "SATA"].map(disk);
      const spec = { resources: { cpu: 1, memory }, volumes, machine: { driver: "QEMU", ...machine } };
      guest = guestDefinition({ metadata: { name: "web1", uid: `u${++vmid}` }, spec, status: { vmid } }, "lab");
      await n1.drivers.provision(guest, new Set(guest.volumes.map(({ volume }) => volume)));
      const disks = await disksOn(n1);
      await n1.sh(`rm -f ${FOLDER}/console.log; dd of=${disks[0].path} conv=notrunc status=none`, WRITER);
      await n1.drivers.start(guest, { disks, isHeld });
    }

    async function end() {
      await n2.target.discard(session);
      await n1.drivers.stop(guest, { timeoutSeconds: 0 });
      await n1.source.leave(session);
      assert.deepEqual([await n1.source.observe(), await n2.target.observe(), await n1.source.held()], [[], [], []]);
      for (const { name } of await n2.pool.recoveryPoints.list()) await n2.pool.recoveryPoints.destroy(name);
      for (const { pool } of [n1, n2]) for (const ref of guest.volumes) await pool.destroy(ref);
    }

    async function join(change = () => ({})) {
      if (session !== undefined) await n2.target.discard(session);
      session = newSession();
      const options = joinOptions(n1, n2, session);
      await n1.source.join(session, { ...options, ...change(options) });
    }

    async function qmp(command, args?, [node, socket] = [n1, "qmp.sock"]) {
      using client = await QmpClient.connect(node.host.path(FOLDER), socket, { timeoutMs: 60_000 });
      return await client.command(command, args, 60_000);
    }

    /** A request to the SATA disk, as the guest would make it. */
    const io = (request) => qmp("human-monitor-command", { "command-line": `qemu-io -d volume-d2 "${request}"` });
    const disksOn = (node) => activateVolumes(node.host, guest, node.storage);
    const contentsOn = async (node) => (await disksOn(node)).map(({ path }) => readFileSync(node.host.path(path)));
    const acknowledged = () => readFileSync(n1.host.path(`${FOLDER}/console.log`), "latin1").split("#").length - 1;
    const stateOf = async (side) => (await side.observe())[0]?.state;
    const becomes = (state) => until(state, async () => (await stateOf(n1.source)) === state);
    const runState = async () => (await qmp("query-status")).status;
    const applyClones = () => n2.target.applyClones(session, () => STAMP);

    async function signal(node, unit, name) {
      const { mainPid } = await new HostUnits(node.host).status(unit);
      assert.ok(mainPid > 0);
      process.kill(mainPid, name);
    }

    async function writes() {
      const goal = acknowledged() + 10;
      await until("more records", () => acknowledged() > goal);
    }

    async function assertHasAll(node, count = acknowledged()) {
      for (const disk of (await contentsOn(node)).slice(0, 3))
        for (let n = 1; n <= count; n++) assert.equal(disk.readUInt32LE(n * 512), n);
    }

    async function assertEqualDisks() {
      const [here, there] = [await contentsOn(n1), await contentsOn(n2)];
      assert.ok(here.slice(0, 3).every((disk, i) => disk.equals(there[i])));
    }

    async function leaves() {
      await n1.source.leave(session);
      await writes();
      await assertHasAll(n1);
      const names = (await qmp("query-named-block-nodes", { flat: true })).map((node) => node["node-name"]);
      assert.deepEqual([names.filter((name) => /^(sync|move)-/.test(name)), await qmp("query-jobs")], [[], []]);
    }

    /** All else in the agent that resumes machines. */
    async function tryToResume() {
      await n1.drivers.resumeForgotten();
      await n1.drivers.reconcile(guest, { resetsFailed: true });
      await (await n1.drivers.quiesce(guest, "Freeze"))();
    }

    test("a killed source loses nothing, despite runs and a reboot of the target, and catches up incrementally", async () => {
      await start({ tpm: "Enabled" });
      assert.equal(await n1.source.whyUnsupported("web1"), undefined);
      await join();
      for (let i = 0; i < 3; i++) {
        await writes();
        await run(n1, n2);
      }
      for (const node of [n1, n2]) node.restartAgent();
      await writes();
      assert.deepEqual([await stateOf(n1.source), await stateOf(n2.target)], ["Joined", "Exported"]);
      assert.notEqual(await n1.source.stateFingerprint("web1", guest.uid), "");
      await signal(n1, MACHINE, "SIGKILL");
      await becomes("Broken");
      await n1.drivers.stop(guest, { timeoutSeconds: 0 });
      await qmp("stop", undefined, [n2, "export-qmp.sock"]);
      await signal(n2, EXPORT, "SIGKILL");
      await until("its end", async () => (await stateOf(n2.target)) === "Closed");
      await machines.n2.crash();
      await machines.n2.recover();

      const snapshots = async () => (await n2.pool.inspect(guest.volumes)).map((of) => of.versions.map(({ id }) => id));
      const had = await snapshots();
      await applyClones();
      for (const { stamp } of await n2.pool.inspect(guest.volumes)) assert.deepEqual(stamp, STAMP);
      await n2.target.discard(session);
      await assertHasAll(n2);
      assert.deepEqual([await snapshots(), await n2.pool.recoveryPoints.list()], [had, []]);
      for (const [i, ref] of guest.volumes.entries()) await n1.pool.incoming.leave(ref, had[i].at(-1));
      assert.deepEqual([...new Set(await run(n2, n1))], ["incremental"]);
      await assertEqualDisks();
    });

    test("an applied clone can be set aside as a recovery point", async () => {
      await start();
      await join();
      await writes();
      await n2.target.applyClones(session, () => ({ ...STAMP, sequence: 1 }));
      await n2.target.discard(session);
      for (const { id, versions } of await n2.pool.inspect(guest.volumes))
        await n2.pool.replication.rollBackWithRecoveryPoint(id, `${vmid}-1`, versions.at(-1), Date.now(), true);
      assert.equal((await n2.pool.recoveryPoints.list()).length, 3);
      await leaves();
      assert.deepEqual([...new Set(await run(n1, n2))], ["incremental"]);
    });

    test("sealed clones get no more writes, and become recovery points", async () => {
      await start();
      await join();
      await writes();
      const count = acknowledged();
      await n2.target.seal(session);
      await becomes("Broken");
      await n2.target.keep(guest.volumes, Date.now());
      await n2.target.discard(session);
      const found = [];
      for (const { name } of await n2.pool.recoveryPoints.list())
        found.push(
          readFileSync(n2.host.path((await n2.pool.recoveryPoints.open(name)).path)).readUInt32LE(count * 512),
        );
      assert.deepEqual(found, [count, count, count]);
      await leaves();
      assert.deepEqual([...new Set(await run(n1, n2))], ["incremental"]);
    });

    test("a machine joins without a volume that it lacks, and a failed local read is reported", async () => {
      await start();
      guest = { ...guest, volumes: [...guest.volumes, { ...guest.volumes[1], volume: "late" }] };
      await n1.drivers.provision(guest, new Set(["late"]));
      await join();
      await writes();
      const data = { type: "read", "node-name": "sync-here-disk-0", error: "Input/output error" };
      n1.drivers.sync.heard(guest, { event: "QUORUM_REPORT_BAD", data });
      const [{ state, sizes, warning }] = await n1.source.observe();
      assert.deepEqual([state, sizes.late], ["Joined", Infinity]);
      assert.match(warning, /failed a read/);
    });

    test("zeros and discards leave equal disks, also where a later snapshot has data", async () => {
      await start();
      await io("write -P 1 20M 3M");
      await join(({ prepare }) => ({ prepare: () => io("discard 20M 1M").then(prepare) }));
      await io("write -P 2 28M 4M");
      await run(n1, n2);
      for (const request of ["write -zu 28M 4M", "write -P 0 21M 1M", "discard 22M 1M"]) await io(request);
      await n1.drivers.stop(guest, { timeoutSeconds: 0 });
      await applyClones();
      await assertEqualDisks();
      assert.equal((await contentsOn(n2))[2][22 << 20], 1);
      for (const { id, versions } of await n1.pool.inspect(guest.volumes))
        await n1.pool.incoming.leave(id, versions.at(-1).id);
      await run(n2, n1);
      await assertEqualDisks();
    });

    test("a machine that starts held boots only when joined, and takes a disk while it is held", async () => {
      await launch({ hotPlug: "Enabled", agent: "Enabled" }, "16Mi", true);
      // It has nothing to shut down, and this guest ignores the power button.
      await n1.drivers.stop(guest, { timeoutSeconds: 3_600 });
      await n1.drivers.start(guest, { disks: await disksOn(n1), isHeld: true });
      n1.restartAgent();
      const [{ state, fault }] = await n1.drivers.states([guest]);
      assert.deepEqual([state, fault.reason, await n1.source.held()], ["Paused", "WaitingForCopy", ["web1"]]);
      await (await n1.drivers.quiesce(guest, "Pause"))();
      await (await n1.drivers.live.holdWrites(guest))();
      await join();
      assert.deepEqual([await runState(), acknowledged()], ["prelaunch", 0]);
      await n1.source.release("web1");
      await writes();
      await n1.source.leave(session, { hold: true });
      const count = acknowledged();
      guest = { ...guest, volumes: [...guest.volumes, { ...guest.volumes[0], volume: "late", bootOrder: undefined }] };
      const changes = async () => (await n1.drivers.reconcile(guest, {})).volumes;
      assert.deepEqual((await changes()).add, ["late"]);
      await n1.drivers.provision(guest, new Set(["late"]));
      await n1.drivers.hotPlug(guest).attach(guest, (await disksOn(n1))[3]);
      await join();
      assert.deepEqual([(await changes()).add, acknowledged()], [[], count]);
      await n1.source.release("web1");
      await writes();
      await n1.drivers.stop(guest, { timeoutSeconds: 0 });
      await applyClones();
      await assertHasAll(n2);
    });

    test("a killed target holds the writes, and one that returns gets none", async () => {
      await start();
      await join();
      await signal(n2, EXPORT, "SIGKILL");
      await becomes("Broken");
      await until("the pause", async () => (await runState()) === "io-error");
      assert.equal((await n1.drivers.states([guest]))[0].fault.reason, "WaitingForCopy");
      const count = acknowledged();
      await n2.target.discard(session);
      await joinOptions(n1, n2, session).prepare();
      for (let i = 0; i < 20; i++) {
        await qmp("cont");
        await until("the next pause", async () => (await runState()) === "io-error");
      }
      assert.equal(acknowledged(), count);
      assert.equal(await n1.sh(`find ${FOLDER} -name 'disk-*.sock'`), "");
      await leaves();
      await join();
      await writes();
      await applyClones();
      await until("the pause", async () => (await runState()) === "io-error");
      await assertHasAll(n2);
    });

    test("a frozen target is noticed, and left while the monitor waits for it", async (t) => {
      await start();
      await join();
      await signal(n2, EXPORT, "SIGSTOP");
      const frozenAt = Date.now();
      await becomes("Stalled");
      t.diagnostic(`noticed after ${Date.now() - frozenAt} ms`);
      await signal(n2, EXPORT, "SIGCONT");
      await becomes("Joined");
      await writes();
      await signal(n2, EXPORT, "SIGSTOP");
      await becomes("Stalled");
      // The pause waits for the stalled write, and may time out.
      const snapshot = n1.drivers.quiesce(guest, "Pause").then(
        (release) => release(),
        () => {},
      );
      const unresponsive = async () => (await n1.drivers.states([guest]))[0].unresponsive;
      if (kind === "btrfs") {
        await until("the silence", unresponsive);
        assert.equal(await unresponsive(), "Waits");
      }
      const [count, leftAt] = [acknowledged(), Date.now()];
      await n1.source.leave(session);
      t.diagnostic(`left after ${Date.now() - leftAt} ms`);
      await Promise.all([leaves(), snapshot]);
      await applyClones();
      await assertHasAll(n2, count);
    });

    test("a full target holds the writes", async () => {
      await start();
      await join();
      await n2.sh(`cat /dev/zero >${POOL}/filler || true`);
      await until("a failed write", async () => {
        await n2.sh(`dd if=/dev/zero bs=4k >>${POOL}/filler || true`);
        return (await runState()) === "io-error";
      });
      await becomes("Broken");
      const count = acknowledged();
      await leaves();
      await n2.sh(`rm ${POOL}/filler; sync -f ${POOL}`);
      await until("free space", () =>
        applyClones().then(
          () => true,
          () => false,
        ),
      );
      await assertHasAll(n2, count);
    });

    test("applying the clones is completed after a restart of the agent at each step", async () => {
      for (let n = 1, died = true; died; n += kind === "btrfs" ? 1 : 4) {
        if (n > 1) await end();
        await start();
        await join();
        await writes();
        await n1.drivers.stop(guest, { timeoutSeconds: 0 });
        died = await diesAfter(n, n2, applyClones);
        await ((await stateOf(n2.target)) === "Promoting" && n % 2 ? n2.target.discard(session) : applyClones());
        await assertHasAll(n2);
      }
    });

    if (kind !== "btrfs") return;

    test("a target whose storage hangs is noticed", async () => {
      await start();
      await join();
      await n2.sh(`fsfreeze -f ${POOL}`);
      await becomes("Stalled")
        .then(leaves)
        .finally(() => n2.sh(`fsfreeze -u ${POOL}`));
    });

    test("a stopped relay is noticed", async () => {
      await start();
      await join();
      const [{ mark }] = await n1.drivers.sync.observe("lab");
      await signal(n1, `quorate-link-lab.web1.${mark.disks[1].node}.service`, "SIGSTOP");
      await becomes("Stalled");
      await leaves();
    });

    test("the fingerprint follows the UEFI variables and the TPM state", async () => {
      await launch({ firmware: "UEFI", tpm: "Enabled" }, "128Mi");
      await qmp("stop");
      await join();
      const sums = async () => (await n1.source.stateFingerprint("web1", guest.uid)).trim().split("\n");
      const first = await sums();
      await run(n1, n2);
      assert.deepEqual([await sums(), first.length], [first, 2]);
      await qmp("cont");
      await until("the firmware's writes", async () => (await sums()).every((sum) => !first.includes(sum)));
    });

    test("a disk is neither added nor removed until it has left", async () => {
      await start({ hotPlug: "Enabled" });
      await join();
      guest = {
        ...guest,
        volumes: [...guest.volumes, { ...guest.volumes[1], volume: "d3", bootOrder: undefined, readOnly: true }],
      };
      await n1.drivers.provision(guest, new Set(["d3"]));
      const attaches = async () => {
        await n1.drivers.hotPlug(guest).attach(guest, (await disksOn(n1))[3]);
        return (await n1.drivers.switcher(guest).volumes(guest)).has("d3");
      };
      const detaches = () => n1.drivers.hotPlug(guest).detach(guest, "d3");
      assert.equal(await attaches(), false);
      await leaves();
      assert.equal(await attaches(), true);
      await join();
      assert.equal(await detaches(), false);
      assert.equal((await qmp("query-block")).find(({ qdev }) => qdev === "volume-d3")?.inserted.ro, true);
      await leaves();
      await until("the removal", detaches);
    });

    test("each flush arrives, and the export needs its key", async () => {
      await start();
      let exported;
      await join(({ prepare }) => ({ prepare: async () => (exported = await prepare()) }));
      await qmp("trace-event-set-state", { name: "nbd_co_receive_request_decode_type", enable: true }, [
        n2,
        "export-qmp.sock",
      ]);
      for (let i = 0; i < 20; i++) for (const request of ["write 30M 4k", "flush"]) await io(request);
      assert.ok(Number(await n2.sh("grep -c '(flush)' /run/journal.log")) >= 20);
      await assert.rejects(new NbdProbe({ ...exported, key: "0".repeat(64) }, "d0").check());
    });

    test("a join fails with an old snapshot, a target that freezes, or a leave", async () => {
      await start();
      await run(n1, n2);
      await assert.rejects(
        join(() => ({ replicate: async () => {} })),
        { reason: "SnapshotGone" },
      );
      await leaves();
      await assert.rejects(
        join(() => ({ replicate: () => n1.source.leave(session) })),
        { reason: "Aborted" },
      );
      await leaves();
      const { command } = QmpClient.prototype;
      const freezing = mock.method(QmpClient.prototype, "command", async function (name, ...rest) {
        if (name === "block-job-cancel") await signal(n2, EXPORT, "SIGSTOP");
        return command.call(this, name, ...rest);
      });
      await assert.rejects(join(), { reason: "StreamBroken" }).finally(() => freezing.mock.restore());
      await leaves();
    });

    test("disks neither grow nor move until it has left, and a later process is left alone", async () => {
      await start();
      await join();
      guest = { ...guest, volumes: guest.volumes.map((volume) => ({ ...volume, sizeBytes: 40 << 20 })) };
      const size = () =>
        n1.drivers.reconcile(guest).then(() => n1.sh(`stat -c %s ${POOL}/vm-${vmid}-d1/live/disk.raw`));
      assert.equal(Number(await size()), 32 << 20);
      await assert.rejects(n1.drivers.switcher(guest).open(guest, "m"), { reason: "Locked" });
      await assert.rejects(n1.drivers.live.begin(guest), { reason: "Locked" });
      await n1.drivers.live.abort(guest);
      await leaves();
      assert.equal(Number(await size()), 40 << 20);
      await join();
      await n1.drivers.stop(guest, { timeoutSeconds: 0 });
      await n1.drivers.start(guest, { disks: await disksOn(n1) });
      assert.equal(await stateOf(n1.source), "Broken");
      await n1.source.leave(session, { hold: true });
      await writes();
    });

    test("a held machine writes nothing until it is released", async () => {
      await start();
      await join();
      await signal(n2, EXPORT, "SIGKILL");
      await until("the pause", async () => (await runState()) === "io-error");
      await n1.source.leave(session, { hold: true });
      const count = acknowledged();
      n1.restartAgent();
      await tryToResume();
      await join();
      await n1.source.leave(session);
      await join();
      await tryToResume();
      assert.deepEqual([acknowledged(), await n1.source.held()], [count, ["web1"]]);
      await n1.source.release("web1");
      await writes();
      await n1.drivers.stop(guest, { timeoutSeconds: 0 });
      await applyClones();
      await assertEqualDisks();
      await assertHasAll(n2);
    });

    test("a machine without a session is held, also if the agent dies meanwhile, and does not move", async () => {
      await start();
      for (let n = 1, died = true; died; n++) {
        died = await diesAfter(n, n1, () => n1.source.hold("web1"));
        await tryToResume();
        await assert.rejects(n1.drivers.switcher(guest).open(guest, "m"), { reason: "Locked" });
        await assert.rejects(n1.drivers.live.begin(guest), { reason: "Locked" });
        await n1.drivers.live.abort(guest);
        await join();
        assert.equal(await runState(), "paused");
        await n1.source.release("web1");
        await leaves();
      }
    });

    test("a machine that is exiting counts as ended", async () => {
      await start();
      await join();
      // Its last flush waits for the target.
      await signal(n2, EXPORT, "SIGSTOP");
      await becomes("Stalled");
      const hasEnded = async () => (await n1.source.observe())[0].hasEnded;
      assert.equal(await hasEnded(), undefined);
      await signal(n1, MACHINE, "SIGTERM");
      await until("the exit", hasEnded);
      await signal(n1, MACHINE, "SIGKILL");
    });

    test("a hold that waits for a frozen target times out, and the machine can leave", async () => {
      await start();
      await join();
      await signal(n2, EXPORT, "SIGSTOP");
      await becomes("Stalled");
      await assert.rejects(n1.source.hold("web1"));
      await n1.source.leave(session, { hold: true });
      await n1.source.release("web1");
      await leaves();
    });

    test("a join is undone after a restart of the agent at each step", async () => {
      await start();
      for (let n = 1; await diesAfter(n, n1, join); n++) await leaves();
    });

    test("a leave is completed after a restart of the agent at each step", async () => {
      await start();
      for (let n = 1, died = true; died; n++) {
        await join();
        await signal(n2, EXPORT, "SIGKILL");
        await until("the pause", async () => (await runState()) === "io-error");
        died = await diesAfter(n, n1, () => n1.source.leave(session));
        const before = await runState();
        await tryToResume();
        assert.equal(await runState(), before);
        await leaves();
      }
    });
  });
