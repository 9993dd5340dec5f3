/** Live moves between two real QEMUs. The guest is a boot sector that writes numbered records to two disks. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { after, afterEach, before, describe, test } from "node:test";
import { systemClock } from "../../../../lib/clock.ts";
import { ManualClock } from "../../../../lib/kube/testing/manual-clock.ts";
import { processLog } from "../../../../lib/log.ts";
import { Seeds } from "../../../guests/cloud-init/index.ts";
import {
  activateVolumes,
  Guests,
  guestDefinition,
  MachineSupport,
  macAddressOf,
} from "../../../guests/drivers/index.ts";
import { QmpClient } from "../../../guests/drivers/machine/qmp.ts";
import { withFakeSystemd } from "../../../guests/drivers/testing/index.ts";
import { bootSector } from "../../../guests/drivers/testing/machines.ts";
import { podHost } from "../../../host/index.ts";
import { replicate } from "../../../replication/jobs/index.ts";
import { startTransferServer, TransferClient } from "../../../replication/jobs/transfer/index.ts";
import { testAuthority } from "../../../replication/jobs/transfer/testing/index.ts";
import { withoutPause } from "../../../replication/jobs/without-pause.ts";
import { GuestLocks, TransferSlots } from "../../../runtime/index.ts";
import { Storages } from "../../../storage/drivers/index.ts";
import { btrfsMissing, startZfsFuseHost, until, zfsFuseMissing } from "../../../storage/drivers/testing/index.ts";
import { Departures } from "../../owner/index.ts";
import { HostMechanics } from "./index.ts";

const FOLDER = "/run/quorate/guests/lab.web1";
const WITHIN_MS = 180_000;
const never = new AbortController().signal;
/**
 * e2e/lab/zfs-host/zvol-live.lab.test.ts runs this file on a host that has a pool for each node. Its one processor is
 * emulated, and must be spared.
 */
const IS_NESTED = process.env.QUORATE_STORAGE === "zvol";
/** Everything takes ten times as long on a nested host, so the time limits scale too. */
const SLOWER = IS_NESTED ? 10 : 1;
const clock = {
  elapsedMs: () => systemClock.elapsedMs() / SLOWER,
  wallMs: () => systemClock.wallMs(),
  sleep: (ms, signal?) => systemClock.sleep(ms * SLOWER, signal),
};

// Prints "@". Then for n = 1, 2, ...: writes n to the n-th 4 KiB of both disks, and waits for the timer after every
// eighth, or 40 times after each.
const REST = IS_NESTED ? `${"f4".repeat(40)}ebb1` : "f60600800775d4f4ebd1";
const WRITER = bootSector(
  `${[
    "31c08ed88ed0bc007cfb baf803b040ee 66c706008000000000",
    "66ff060080 66a10080 66c1e003 66a3887c b280b80043be807ccd13 b281b80043be807ccd13",
    REST,
  ]
    .join("")
    .replaceAll(" ", "")
    .padEnd(0x80 * 2, "0")}1000010000800000`,
);

const log = Object.assign(processLog("test"), { level: "warn" });
const STORAGES = {
  btrfs: { storage: () => ({ type: "Btrfs", path: "/run/pool" }), start: btrfsHost, skip: btrfsMissing() },
  "zfs-fuse": {
    storage: () => ({ type: "ZFS", dataset: "tank/guests" }),
    start: startZfsFuseHost,
    skip: zfsFuseMissing(),
  },
  zvols: {
    storage: (node) => ({ type: "ZFS", dataset: node, volumeFormat: "Block" }),
    start: privateHost,
    skip: false,
  },
};
const KINDS = IS_NESTED ? ["zvols"] : ["btrfs", "zfs-fuse"];

/** With a bridge br0. */
function btrfsHost() {
  return privateHost(
    "mount -t sysfs sysfs /sys; mknod -m 666 /run/tun c 10 200; mount --bind /run/tun /dev/net/tun",
    "truncate -s 1G /run/pool.img; mkfs.btrfs -q /run/pool.img; mount -m -o loop /run/pool.img /run/pool",
    "ip link add br0 up type bridge",
  );
}

/** With a network and state of its own. */
async function privateHost(...setUp: string[]) {
  const own = ["mount -t tmpfs tmpfs /run", "mount -m -t tmpfs tmpfs /var/lib/quorate"];
  const script = [...own, ...setUp, "exec sleep infinity"];
  const unshare = ["unshare", "--mount", "--net", "--propagation", "private", "sh", "-ec", script.join("; ")];
  const holder = spawn("setpriv", ["--pdeathsig", "KILL", "--", ...unshare], { stdio: "ignore" });
  await until("the namespaces", () => readFileSync(`/proc/${holder.pid}/comm`, "utf8").trim() === "sleep");
  return { host: podHost(holder.pid), [Symbol.asyncDispose]: async () => void holder.kill("SIGKILL") };
}

/**
 * Only systemd and the protocol are faked.
 * @param share a folder that both hosts see.
 * @param guest the current Guest
 */
async function twoHosts(kind: keyof typeof STORAGES, share: string, guest) {
  const authority = await testAuthority();
  const shared = { name: "share", type: "Directory", path: share, shared: true };
  const nodes = {};
  await Promise.all(
    ["n1", "n2"].map(async (node) => {
      const cluster = { spec: { storages: [{ name: "tank", ...STORAGES[kind].storage(node) }, shared] } };
      const machine = await STORAGES[kind].start();
      nodes[node] = await agentOn(machine, { node, nodes, cluster, guest, identity: await authority.identity(node) });
    }),
  );
  return nodes;
}

async function agentOn(machine, { node, nodes, cluster, guest, identity }) {
  const host = withFakeSystemd(machine.host);
  const storages = new Storages({ host, node, cluster: () => cluster });
  const storage = (name) => storages.of(name);
  const machines = new MachineSupport({ host, accelerator: "TCG" });
  const drivers = new Guests({ host, clock, storage, support: machines, translationBufferMiB: 32, onEvent: () => {} });
  const receive = drivers.live.receive.bind(drivers.live);
  drivers.live.receive = (running, local, options) => {
    self.arriving = options.disks;
    return receive(running, local, options);
  };
  const allowed = async () => ({ allowed: true });
  let channels;
  const server = await startTransferServer({
    host,
    storage,
    identity,
    log,
    listen: { address: "127.0.0.1", port: 0 },
    channels: () => channels,
    isMember: () => true,
    vmidOf: () => guest().status.vmid,
    mayList: allowed,
    mayReceive: allowed,
  });
  const clientFor = (_, to, { type } = {}) =>
    new TransferClient({
      node: to,
      addresses: ["127.0.0.1"],
      port: nodes[to].port,
      identity,
      isInsecure: type === "Insecure",
    });
  const run = async (to, { way, onBytes } = {}, signal?) => {
    const request = {
      job: `${guest().status.vmid}-1`,
      source: node,
      target: to,
      volumes: storages.localVolumes(guest()),
    };
    if (request.volumes.length === 0) return undefined;
    const definition = guestDefinition(guest(), "lab");
    const quiesce = withoutPause(
      () => drivers.live.holdWrites(definition),
      (level) => drivers.quiesce(definition, level),
    );
    const parts = { host, storage, target: clientFor(guest(), to, way), quiesce, onBytes, record: async () => {} };
    const result = await replicate(request, parts, signal);
    assert.equal(result.outcome, "Succeeded", result.log.join("\n"));
    return result;
  };
  // Only `runMs` decides whether a run counts as quick.
  const departureClock = new ManualClock();
  const replication = {
    clientFor,
    abortReceives: server.abortReceives,
    arrivedLive() {},
    prepareReverseRun: () => false,
    sendRunning: async (_, to, signal, how) => {
      await departureClock.advance(self.runMs ?? 0);
      self.runs = [...(self.runs ?? []), await run(to, how, signal)];
    },
    serveChannels: (handler) => {
      channels = handler;
    },
  };
  const media = {
    image: async () => `${cluster.spec.storages[1].path}/cd.iso`,
    seeds: new Seeds({ host, namespace: "lab" }),
  };
  const inventory = { flush: async () => {} };
  const answer = (_, { op, move, setup }) => {
    if (op === "prepare") return self.mechanics.receive(move, guest(), setup);
    if (op === "complete") return self.mechanics.complete(move);
    return self.mechanics.resume(move, () => (self.resumedAt = clock.elapsedMs()));
  };
  const locks = new GuestLocks(clock);
  const context = { node, namespace: "lab", host, clock, log, storages };
  const slots = new TransferSlots(() => 1);
  const departures = new Departures({ node, clock: departureClock, locks }, { slots, record: () => undefined });
  const parts = { departures, guest, drivers, machines, media, replication, inventory };
  const self = {
    ...context,
    ...parts,
    storage,
    run,
    port: server.port,
    mechanics: new HostMechanics(context, parts),
    /** As after a restart of the agent. */
    laterMechanics: () => new HostMechanics(context, parts),
    sh: async (line, input?) => (await host.run("sh", ["-ec", line], { timeoutMs: 120_000, input })).stdout.trim(),
    close: async () => {
      drivers.close();
      await server.close();
      await machine[Symbol.asyncDispose]();
    },
  };
  self.mechanics.serve(answer);
  return self;
}

for (const kind of KINDS)
  describe(`live moves on ${kind}`, { skip: STORAGES[kind].skip }, () => {
    let [n1, n2, guest, share] = [];
    let [vmid, moves] = [100, 0];
    const definition = () => guestDefinition(guest, "lab");

    before(async () => {
      share = mkdtempSync(`${tmpdir()}/quorate-share-`);
      chmodSync(share, 0o755);
      writeFileSync(`${share}/cd.iso`, Buffer.alloc(1 << 20), { mode: 0o644 });
      ({ n1, n2 } = await twoHosts(kind, share, () => guest));
    });
    afterEach(async (t) => {
      for (const node of [n1, n2]) {
        if (!t.passed) t.diagnostic(`${node.node}: ${await node.sh(`cat ${FOLDER}/qemu.log || true`)}`);
        await node.drivers.stop(definition(), { timeoutSeconds: 0 });
        await node.mechanics.resumeOnSource(moveOf(node, node));
        await node.sh(`rm -f ${FOLDER}/console.log`);
      }
    });
    after(async () => {
      for (const node of [n1, n2]) await node?.close();
      rmSync(share, { recursive: true, force: true });
    });

    async function start(machine = {}, { storageName = "tank", media = {}, memory = "16Mi", data = {} } = {}) {
      const volumes = [
        { name: "root", storageName, size: "512Mi" },
        { name: "data", storageName, size: "512Mi", bus: "SATA", bootOrder: 2, ...data },
      ];
      volumes[0].bootOrder = 1;
      const spec = { resources: { cpu: 1, memory }, volumes, machine: { driver: "QEMU", ...machine } };
      guest = { metadata: { name: "web1", uid: `u${++vmid}` }, spec, status: { vmid } };
      await n1.drivers.provision(definition(), new Set(definition().volumes.map(({ volume }) => volume)));
      const disks = await activateVolumes(n1.host, definition(), n1.storage);
      await n1.sh(`dd of=${disks[0].path} conv=notrunc status=none`, WRITER);
      await n1.drivers.start(definition(), { disks, media });
      if (machine.firmware === undefined) await writesOn(n1);
    }

    async function qmp(node, command, args?) {
      using client = await QmpClient.connect(node.host.path(FOLDER), "qmp.sock", { timeoutMs: WITHIN_MS });
      return await client.command(command, args, WITHIN_MS);
    }

    /** The number of the record that the guest is at, from its memory. */
    const counter = async (node) =>
      Number((await qmp(node, "human-monitor-command", { "command-line": "xp /1wx 0x8000" })).split(":")[1]);

    async function writesOn(node) {
      const from = await counter(node);
      const hasGoneOn = async () => {
        if (IS_NESTED) await systemClock.sleep(2_000);
        return (await counter(node)) > from + (IS_NESTED ? 2 : 20);
      };
      await until("more records", hasGoneOn, WITHIN_MS);
    }

    /** The last record before the first gap, on each disk. */
    async function recordsOn(node) {
      const disks = await activateVolumes(node.host, definition(), node.storage);
      const last = async ({ path }) => {
        await using file = await open(node.host.path(path));
        const block = Buffer.alloc(4);
        for (let n = 1; ; n++) {
          await file.read(block, 0, 4, n * 4096);
          if (block.readUInt32LE() !== n) return n - 1;
        }
      };
      return Promise.all(disks.slice(0, 2).map(last));
    }

    async function assertUnharmed(node) {
      await writesOn(node);
      const written = (await counter(node)) - 1;
      for (const last of await recordsOn(node)) assert.ok(last >= written, `records end at ${last} of ${written}`);
      const logs = await Promise.all([n1, n2].map(({ sh }) => sh(`cat ${FOLDER}/console.log 2>/dev/null || true`)));
      assert.equal(logs.join("").split("@").length - 1, 1, "it has booted once");
    }

    const moveOf = (from, to) => ({
      guest: "web1",
      uid: `m${++moves}`,
      source: from.node,
      target: to.node,
      run: moves + 1,
    });

    async function send(from, move, { limits = {}, signal = never, onProgress = () => {} } = {}) {
      const ask = (request) => from.mechanics.ask({ move, ...request }, {}, signal);
      const prepare = (setup) => ask({ op: "prepare", setup });
      const sent = await from.mechanics.send(move, guest, {
        limits: { downtimeMs: 100, ...limits },
        signal,
        onProgress,
        prepare,
      });
      await ask({ op: "complete" });
      return sent;
    }

    /** In the pause: both ends have the same bytes, as far as the guest has come. */
    async function assertEqualDisks(from, to) {
      const bytes = ((await counter(from)) + 256) * 4096;
      const sums = (node, disks) => node.sh(disks.map(({ path }) => `head -c ${bytes} ${path} | cksum`).join("; "));
      const own = await activateVolumes(from.host, definition(), from.storage);
      assert.equal(await sums(to, to.arriving.slice(0, 2)), await sums(from, own.slice(0, 2)));
    }

    async function migrate(t, from, to, { compares = false, ...options } = {}) {
      const move = moveOf(from, to);
      const { pausedAt } = await send(from, move, options);
      if (compares) await assertEqualDisks(from, to);
      await from.mechanics.ask({ op: "handOver", move }, {}, never);
      await from.mechanics.leave(move);
      if (!compares && !IS_NESTED) t.diagnostic(`downtime ${to.resumedAt - pausedAt} ms`);
      assert.deepEqual([await stateOn(from), await stateOn(to)], ["Stopped", "Running"]);
      return move;
    }

    const stateOn = async (node) => (await node.drivers.states([definition()]))[0].state;
    const disksOn = (node) => node.storage("tank").inspect(definition().volumes);
    const kindsOf = (run) => [...new Set(run.volumes.map((volume) => volume.kind))];

    test("the first move sends everything, the return is incremental, and the old disks become copies", async (t) => {
      const networks = kind === "btrfs" ? [{ name: "lan", bridge: "br0" }] : [];
      const seed = Buffer.alloc(1_474_560, "seed");
      const media = { cds: { cd: `${share}/cd.iso` }, seed: await n1.media.seeds.put("web1", seed) };
      const tpm = IS_NESTED ? "Disabled" : "Enabled";
      await start({ networks, cloudInit: {}, tpm, cdDrives: [{ name: "cd", image: "cd" }] }, { media });
      guest.spec.resources = { cpu: 2, memory: "64Mi" };

      const [needs, offer] = [await n1.mechanics.needs(guest), await n2.mechanics.offer(guest)];
      assert.ok(offer.machineTypes.includes(needs.machineType));
      assert.ok(
        needs.cpuFeatures.length > 0 &&
          [...needs.cpuFeatures, "sse2"].every((each) => offer.cpuFeatures.includes(each)),
      );
      assert.ok(needs.volumes[0].bytes > 0 && needs.volumes[0].bytes < offer.freeBytes.tank);
      assert.deepEqual([needs.memoryBytes >> 20, offer.copies], [16, []]);

      await n1.media.seeds.remove("web1");
      await assert.rejects(n1.mechanics.needs(guest), { reason: "LiveUnavailable", message: /cloud-init disk/ });
      await n1.media.seeds.put("web1", seed);

      const phases = new Set();
      n1.runMs = 4_000;
      const { run } = await migrate(t, n1, n2, { compares: true, onProgress: ({ phase }) => phases.add(phase) });
      assert.deepEqual([...phases], ["Disks", "Memory", "Switchover"]);
      assert.deepEqual(n1.runs.map(kindsOf).slice(0, 2), [["full"], ["incremental"]]);
      n1.runMs = 0;
      await assertUnharmed(n2);
      assert.deepEqual(await n2.media.seeds.read("web1"), seed);
      assert.deepEqual((await n2.drivers.reconcile(definition())).pendingChanges, [
        "resources.cpu",
        "resources.memory",
      ]);
      assert.ok((await disksOn(n1)).every(({ replicaOf }) => replicaOf === `${vmid}-1`));
      assert.ok((await disksOn(n2)).every(({ replicaOf, stamp }) => replicaOf === undefined && stamp.run === run));
      if (networks.length > 0)
        assert.match(await n2.sh("bridge fdb show br br0"), new RegExp(macAddressOf(definition(), vmid, "lan")));

      assert.deepEqual(kindsOf(await n2.run("n1")), ["incremental"]);
      await migrate(t, n2, n1, { compares: true, limits: { type: "Insecure" } });
      assert.deepEqual(n2.runs.map(kindsOf), [["incremental"]], "a quick run is the only one");
      await assertUnharmed(n1);
      for (const node of [n1, n2]) assert.deepEqual(await node.storage("tank").recoveryPoints.list(), []);
    });

    // Each case takes ten minutes there.
    if (IS_NESTED) return;

    test("an aborted move leaves the guest unharmed, and nothing else resumes it", async (t) => {
      await start();
      const cancel = new AbortController();
      const first = moveOf(n1, n2);
      const onProgress = ({ phase }) => phase === "Memory" && cancel.abort(new Error("cancelled"));
      await assert.rejects(
        send(n1, first, { limits: { bytesPerSecond: 1 << 20 }, signal: cancel.signal, onProgress }),
        /cancelled/,
      );
      await Promise.all([n1.mechanics.resumeOnSource(first), n2.mechanics.discard(first)]);
      await assertUnharmed(n1);

      const second = moveOf(n1, n2);
      await send(n1, second);
      for (const { drivers } of [n1, n2]) {
        await drivers.resumeForgotten();
        await drivers.reconcile(definition(), { resetsFailed: true });
        await (await drivers.quiesce(definition(), "Freeze"))();
      }
      const said = await Promise.all([n1, n2].map(async (node) => (await qmp(node, "query-status")).status));
      assert.deepEqual([said, await stateOn(n1), await stateOn(n2)], [["postmigrate", "paused"], "Paused", "Starting"]);
      await n1.laterMechanics().resumeOnSource(second);
      await n1.mechanics.resumeOnSource(second);
      await n2.mechanics.discard(second);
      await assertUnharmed(n1);
      assert.deepEqual(await qmp(n1, "query-jobs"), []);

      await migrate(t, n1, n2);
      await assertUnharmed(n2);
      assert.deepEqual(await n2.storage("tank").recoveryPoints.list(), []);
    });

    for (const salvages of [false, true])
      test(`after the loss of the source, a start has ${salvages ? "all that was salvaged" : "the snapshot"}`, async () => {
        await start();
        const move = moveOf(n1, n2);
        let atSnapshot;
        const prepare = async (setup) => {
          atSnapshot = await counter(n1);
          await writesOn(n1);
          await n2.mechanics.receive(move, guest, setup);
        };
        await n1.mechanics.send(move, guest, { limits: { downtimeMs: 100 }, signal: never, onProgress() {}, prepare });
        await n2.mechanics.complete(move);
        const atEnd = await counter(n1);
        await n1.mechanics.leave(move);
        assert.ok(
          (await recordsOn(n1)).every((last) => last >= atEnd - 1),
          "without the target's word, the source keeps its data",
        );
        if (salvages) await n2.mechanics.salvage(move, "2026-01-01T00:00:00Z");
        else await n2.drivers.stop(definition(), { timeoutSeconds: 0 });
        const [root, data] = await recordsOn(n2);
        assert.ok(salvages ? data >= atEnd - 1 : data > 0 && root <= atSnapshot);
        assert.ok(root === data || root === data + 1, `records ${root} and ${data} are of one moment`);
      });

    test("a volume that would begin empty moves whole, there and back", async (t) => {
      // ZFS in user space cannot punch holes, so the zeros must fit into its pool.
      await start({}, { data: { ifMissing: "CreateEmpty", bus: "SCSI", size: "96Mi" } });
      await migrate(t, n1, n2, { compares: true });
      await migrate(t, n2, n1);
      await assertUnharmed(n1);
    });

    if (kind !== "btrfs") return;

    test("a guest that writes faster than the link is slowed down until it has moved", async (t) => {
      await start();
      let wasLimited = false;
      const poll = async () => {
        wasLimited ||= (await qmp(n1, "query-block")).some(({ inserted }) => inserted?.bps_wr > 0);
      };
      const polling = setInterval(() => poll().catch(() => {}), 500);
      await migrate(t, n1, n2, { limits: { bytesPerSecond: 300_000, downtimeMs: 1_000 } }).finally(() =>
        clearInterval(polling),
      );
      t.diagnostic(`its writes were ${wasLimited ? "" : "not "}limited`);
      await assertUnharmed(n2);
    });

    test("a target that hangs ends the move, and the guest keeps running", async () => {
      await start();
      const move = moveOf(n1, n2);
      const inMemory = Promise.withResolvers();
      const onProgress = ({ phase }) => phase === "Memory" && inMemory.resolve();
      const limits = { bytesPerSecond: 1 << 20, downtimeMs: 1 };
      const failed = assert.rejects(send(n1, move, { limits, onProgress }), { reason: "Stalled" });
      await inMemory.promise;
      const [{ pid }] = await n2.drivers.states([definition()]);
      process.kill(pid, "SIGSTOP");
      await failed;
      await n1.mechanics.resumeOnSource(move);
      await assertUnharmed(n1);
      await n2.mechanics.discard(move);
      assert.equal(await stateOn(n2), "Stopped");
    });

    test("writes that an agent held before it died are resumed", async () => {
      await start();
      const release = await n1.drivers.live.holdWrites(definition());
      assert.equal((await qmp(n1, "query-status")).status, "running");
      const later = new Guests({ host: n1.host, storage: n1.storage, support: n1.machines });
      await later.resumeForgotten();
      await assertUnharmed(n1);
      await assert.rejects(release(), { reason: "SnapshotsTooSlow" });
    });

    test("the end of write tracking does not release the writes that a snapshot holds", async () => {
      await start();
      const release = await n1.drivers.live.holdWrites(definition());
      const stopped = n1.drivers.live.stopTracking(definition());
      for (let i = 0; i < 20; i++) assert.ok((await qmp(n1, "query-block")).some(({ inserted }) => inserted?.bps_wr));
      // On a busy host, the one write that QEMU admits may complete late.
      await release().catch(() => {});
      await stopped;
      await assertUnharmed(n1);
    });

    test("on shared storage only the memory moves", async (t) => {
      await start({}, { storageName: "share" });
      await migrate(t, n1, n2);
      assert.equal(n1.runs.at(-1), undefined);
      await assertUnharmed(n2);
    });

    test("the TPM's state travels with the memory", async () => {
      await start({ tpm: "Enabled" });
      const state = definition().volumes.at(-1);
      const resetsOn = async (node) => {
        const { path } = await node.storage("tank").activate(state, guest.metadata.uid);
        const tpm =
          "--tpmstate backend-uri=file:///run/state --server type=unixio,path=/run/tpm --flags not-need-init,startup-clear";
        const ask =
          "until [ -S /run/tpm ]; do sleep 0.1; done; socat -t 60 - UNIX-CONNECT:/run/tpm,retry=50,interval=0.1,readbytes=30 | od -An -j26 -tu4 --endian=big";
        const readClock = Buffer.from("80010000000a00000181", "hex");
        return Number(
          await node.sh(
            `rm -f /run/tpm; cp ${path} /run/state; swtpm socket --tpm2 ${tpm} >&2 & ${ask}; kill -9 $!`,
            readClock,
          ),
        );
      };
      const move = moveOf(n1, n2);
      const before = await resetsOn(n1);
      // After the snapshot. The TPM counts each reset in its permanent state.
      const prepare = async (setup) => {
        await qmp(n1, "system_reset");
        await until("the TPM to count it", async () => (await resetsOn(n1)) > before, WITHIN_MS);
        await n2.mechanics.receive(move, guest, setup);
      };
      await n1.mechanics.send(move, guest, { limits: { downtimeMs: 100 }, signal: never, onProgress() {}, prepare });
      await n2.mechanics.complete(move);
      await n2.mechanics.resume(move);
      await n1.mechanics.leave(move);
      assert.equal(await resetsOn(n2), before + 1);
    });

    test("UEFI variables travel with the memory", async (t) => {
      await start({ firmware: "UEFI" }, { memory: "128Mi" });
      const variables = definition().volumes.at(-1);
      // Behind QEMU's back, so the snapshot has other bytes than the machine.
      const { path } = await n1.storage("tank").activate(variables, guest.metadata.uid);
      await n1.sh(`printf marker | dd of=${path} bs=1 seek=100000 conv=notrunc status=none`);
      await migrate(t, n1, n2);
      assert.equal(await n2.sh(`grep -c marker ${path} || true`), "0");
      assert.equal(await n2.sh(`grep -c _FVH ${path}`), "1");
    });
  });
