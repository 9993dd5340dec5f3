/** A client commits numbered transactions to SQLite in a guest on btrfs, and remembers each acknowledgement. */

import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { type DiskInventory, findCondition, type HAResource, IN_SYNC } from "../../crds/index.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { upgradeToCheckout } from "../compatibility/release.ts";
import { type LabHost, whyNoLab, writeSqliteGuest } from "../lab/index.ts";
import { NAMESPACE } from "../lab/installed/index.ts";
import { profileTimings } from "./failover-profile.ts";
import { RecordClient } from "./live-clients.ts";
import { beginMove, installLiveCluster, PATIENCE_MS, startLiveGuest, untilMoveEnds } from "./live-guest.ts";
import { removeNodes, untilRolledOut } from "./membership.ts";
import { qdeviceOn, startQnetd } from "./own-qnetd.ts";
import { sceneOf } from "./scene.ts";
import { explainFailures, typeInto, until } from "./web1.ts";

const ROUNDS = Number(process.env.QUORATE_ROUNDS ?? sized(1, 20));
const [GUEST, JOB] = ["db1", "db1.n2"];
const EXPORT = `quorate-export-${NAMESPACE}.${GUEST}.service`;
const BACKUPS = "/srv/shared/backups";
const BALLAST = "/srv/btrfs/ballast";
const FILL = `for size in 1G 64M 1M; do while fallocate -l $size $(mktemp ${BALLAST}.XXXXXX); do :; done; done
cat /dev/zero >${BALLAST}; sync`;

const HALVE = `fallocate -l $(($(df -B1 --output=avail /srv/btrfs | tail -1) * 6 / 10)) ${BALLAST}; sync -f ${BALLAST}`;
const BLOCK =
  "add table inet cut; add chain inet cut in { type filter hook input priority 0; tcp dport 8480-8607 drop; }";

type Change = (target: LabHost) => Promise<unknown>;
const FAULTS: Record<string, readonly [strike: Change, mend: Change]> = {
  "cut off": [(host) => host.cut(), (host) => host.heal().then(() => host.powerOn())],
  killed: [(host) => host.kill(EXPORT), async () => {}],
  // The next session ends the frozen export.
  frozen: [(host) => host.freeze(EXPORT), async () => {}],
  full: [(host) => host.run("sh", ["-c", FILL]), (host) => host.run("sh", ["-c", `rm ${BALLAST}*; sync`])],
};

describe("synchronous replication", { skip: whyNoLab() ?? false }, () => {
  let address: string;
  let client: RecordClient;
  const scene = sceneOf("synchronous", async (lab) => {
    for (const host of lab.hosts) await writeSqliteGuest(host.diskPath("/var/lib/quorate/images/sqlite.raw"));
    const installed = await installLiveCluster(lab, profileTimings());
    const machine = { image: "sqlite", agent: "Enabled", hotPlug: "Enabled" };
    address = await startLiveGuest(installed, { name: GUEST, storageName: "trees", copies: ["n2"], machine });
    ({ client } = await RecordClient.connect(lab, address));
    // This image ignores the power button.
    await installed.patch("guest", GUEST, { stopTimeoutSeconds: 60 });
    await installed.patch("replicationjob", JOB, { mode: "Synchronous" });
    return installed;
  });
  explainFailures(() => scene().installed, "guests,haresources,replicationjobs,diskinventories");
  after(() => client?.[Symbol.dispose]());

  const record = async () => (await scene().installed.guest(GUEST)).status?.synchronous;
  const lastFailover = async () => (await scene().installed.get<HAResource>("haresource", GUEST)).status?.lastFailover;

  const inGuest = (line: string) => typeInto(scene(), GUEST, line);
  const edit = (op: string, path: string, value?: unknown) => {
    const patch = JSON.stringify([{ op, path: `/spec/volumes/${path}`, value }]);
    return scene().installed.kubectl(["patch", "guest", GUEST, "--type=json", "-p", patch]);
  };
  const extra = async () =>
    (await scene().installed.guest(GUEST)).status?.volumes?.find(({ name }) => name === "extra");

  async function untilInSync(former?: string) {
    const { lab, installed } = scene();
    const isInSync = async () => {
      const { synchronous, nodeName } = (await installed.guest(GUEST)).status ?? {};
      const isNew =
        synchronous?.state === "InSync" && synchronous.id !== former && synchronous.sourceNodeName === nodeName;
      return isNew && findCondition((await installed.jobs())[0], IN_SYNC)?.status === "True";
    };
    await until("the job to be in sync", isInSync, PATIENCE_MS);
    await client.writesOn();
    const { id, sourceNodeName = "", targetNodeName = "" } = (await record()) ?? {};
    return { id, source: lab.host(sourceNodeName), target: lab.host(targetNodeName) };
  }

  /** Waits for the failover from a host that is off. @returns how many acknowledged records are missing */
  async function recoveryFrom(source: LabHost, promised?: number) {
    const hasStarted = async () => {
      const { state, lastNodeName } = (await scene().installed.guest(GUEST)).status ?? {};
      return state === "Running" && lastNodeName !== source.name;
    };
    await until("the failover", hasStarted, PATIENCE_MS);
    assert.equal((await lastFailover())?.sourceNodeName, source.name);
    await source.powerOn();
    using before = client;
    const connected = await RecordClient.connect(scene().lab, address);
    client = connected.client;
    assert.ok(connected.found.last.every(Number.isInteger), "the database is damaged");
    const acknowledged = promised ?? before.acknowledged;
    const missing = Math.max(0, acknowledged - Math.min(...connected.found.last));
    console.log(`    ${missing} of ${acknowledged} acknowledged records are missing`);
    return { missing, lossless: (await lastFailover())?.lossless === true };
  }

  async function losesNothing() {
    const { source } = await untilInSync();
    // Without pauses, the cut meets a transaction.
    client.pauseMs = 0;
    await clock.sleep(Math.random() * 3_000);
    await source.powerOff();
    assert.deepEqual(await recoveryFrom(source), { missing: 0, lossless: true });
  }

  it("joins again after a hot-plug", async () => {
    const { id } = await untilInSync();
    await edit("add", "-", { name: "extra", storageName: "trees", size: "8Mi" });
    await inGuest("test -b /dev/vdc");
    await untilInSync(id);
  });

  it("joins again after a volume has grown", async () => {
    const { id } = await untilInSync();
    await edit("replace", "2/size", "16Mi");
    await inGuest("grep -x 32768 /sys/block/vdc/size");
    await untilInSync(id);
  });

  it("joins again after a storage move", async () => {
    const { id } = await untilInSync();
    await edit("replace", "2/storageName", "tank");
    await until("the move", async () => (await extra())?.storageName === "tank");
    await untilInSync(id);
  });

  it("keeps its session through a snapshot and a backup", async () => {
    const { lab, installed } = scene();
    const { id } = await untilInSync();
    await installed.kubectl(["create", "secret", "generic", "vault", "--from-literal=RESTIC_PASSWORD=lab"]);
    await lab.host("n1").run("mkdir", [BACKUPS]);
    const spec = { secretName: "vault", folder: { path: BACKUPS } };
    await installed.apply({ kind: "BackupStore", metadata: { name: "folder" }, spec });
    await installed.plugin("snapshot", "create", GUEST, "joined");
    assert.equal((await untilInSync()).id, id);
    await installed.plugin("backup", "create", GUEST, "--store", "folder");
    assert.equal((await untilInSync()).id, id);
  });

  it("then loses nothing in a power cut, also in the grown part of the new volume", async () => {
    await untilInSync();
    await inGuest("echo kept | dd of=/dev/vdc bs=1M seek=15 conv=fsync");
    await losesNothing();
    assert.equal(await inGuest("dd if=/dev/vdc bs=1M skip=15 2>/dev/null | head -c 5"), "kept");
  });

  it("joins again after a volume is removed", async () => {
    const { id } = await untilInSync();
    await edit("remove", "2");
    await until("the removal", async () => (await extra())?.detached === true);
    await untilInSync(id);
  });

  for (const [name, [strike, mend]] of Object.entries(FAULTS))
    it(`continues when the target is ${name}, and makes no false claim when the source dies too`, async () => {
      const { id, source, target } = await untilInSync();
      client.slowestMs = 0;
      await strike(target);
      await until("the end of the session", () => record().then((now) => now?.state !== "InSync" || now.id !== id));
      await client.writesOn();
      console.log(`    ${name}: the slowest transaction took ${client.slowestMs} ms`);
      await source.powerOff();
      await mend(target);
      const { missing, lossless } = await recoveryFrom(source);
      assert.ok(missing === 0 || !lossless);
    });

  it("keeps its session while both agents are upgraded, and then killed", async () => {
    const { id, source, target } = await untilInSync();
    client.slowestMs = 0;
    // New pods have no restart back-off from earlier power cuts, which could outlast the target's 30 s of trust.
    await upgradeToCheckout(scene().lab);
    for (const host of [source, target]) await host.kill("/quorate.mjs agent/");
    await client.writesOn();
    // A run needs both agents.
    await until(
      "a run",
      () =>
        scene()
          .installed.replicate(JOB, PATIENCE_MS)
          .then(() => true),
      PATIENCE_MS,
    );
    assert.equal((await untilInSync()).id, id);
    console.log(`    upgrade: the slowest transaction took ${client.slowestMs} ms`);
  });

  it("joins again after a live migration", async () => {
    const { installed } = scene();
    const { id, target } = await untilInSync();
    const ended = await untilMoveEnds(
      installed,
      await beginMove(installed, { guestName: GUEST, targetNodeName: target.name }),
    );
    assert.equal(ended.status?.state, "Succeeded", findCondition(ended, "Succeeded")?.message);
    assert.equal((await untilInSync(id)).source, target);
  });

  /** Runs a test with `onTargetFailure: Pause`, from a session that is in sync. */
  function withPause(name: string, test: (session: Awaited<ReturnType<typeof untilInSync>>) => Promise<void>) {
    it(`with Pause, ${name}`, async () => {
      await scene().installed.patch("replicationjob", JOB, { onTargetFailure: "Pause" });
      try {
        await test(await untilInSync());
      } finally {
        await scene().installed.patch("replicationjob", JOB, { onTargetFailure: "Continue" });
      }
    });
  }

  withPause("acknowledges nothing until a new session is in sync", async ({ id, target }) => {
    await target.kill(EXPORT);
    await client.writesOn();
    const found = await record();
    assert.ok(found?.state === "InSync" && found.id !== id, JSON.stringify(found));
  });

  withPause("acknowledges nothing alone during a hot-plug and an unplug", async () => {
    const { installed } = scene();
    const place = (await installed.guest(GUEST)).spec.volumes.length;
    const isDetached = async () =>
      (await installed.guest(GUEST)).status?.volumes?.find(({ name }) => name === "held")?.detached === true;
    const holdsFor = async (change: () => Promise<unknown>) => {
      const { id } = await untilInSync();
      await change();
      await until("the end of the session", async () => (await record())?.id !== id);
      await client.writesOn();
      const found = await record();
      assert.ok(found?.state === "InSync" || (found?.pausedAfterId ?? id) !== id, JSON.stringify(found));
    };
    await holdsFor(() => edit("add", "-", { name: "held", storageName: "trees", size: "8Mi" }));
    await inGuest("test -b /dev/vdc");
    await holdsFor(() => edit("remove", `${place}`));
    await inGuest("test ! -b /dev/vdc");
    await until("the removal", isDetached);
    const isApplied = async () => findCondition(await installed.guest(GUEST), "RestartRequired")?.status !== "True";
    await until("QEMU to close the disk", isApplied);
  });

  withPause("refuses a live migration and a live storage move, and stays in sync", async ({ id, target }) => {
    const { installed } = scene();
    const move = await beginMove(installed, {
      guestName: GUEST,
      targetNodeName: target.name,
      onLiveUnavailable: "Fail",
    });
    const remedy = /to allow that, set onTargetFailure: Continue/;
    assert.match(findCondition(await untilMoveEnds(installed, move), "Succeeded")?.message, remedy);
    await edit("replace", "1/storageName", "tank");
    await until("the move to wait", async () => remedy.test(JSON.stringify((await installed.guest(GUEST)).status)));
    await edit("replace", "1/storageName", "trees");
    assert.equal((await untilInSync()).id, id);
  });

  withPause("relocates, and boots only in sync", async ({ source, target }) => {
    const { lab, installed } = scene();
    await source.run("nft", [BLOCK]);
    try {
      await beginMove(installed, { guestName: GUEST, targetNodeName: target.name, mode: "Relocate" });
      await until("a join in reverse", async () => (await record())?.sourceNodeName === target.name, PATIENCE_MS);
      await target.run("pgrep", ["-f", `guest=${NAMESPACE}.${GUEST},.* -S `]);
      const waits = async () =>
        (await installed.guest(GUEST)).status?.conditions?.some(({ reason }) => reason === "WaitingForCopy");
      await until("the guest to wait for its copy", waits);
    } finally {
      await source.run("nft", ["delete table inet cut"]);
    }
    await until("the join", async () => (await record())?.state === "InSync", PATIENCE_MS);
    using before = client;
    const connected = await RecordClient.connect(lab, address);
    client = connected.client;
    assert.ok(Math.min(...connected.found.last) >= before.acknowledged);
  });

  for (let round = 1; round <= ROUNDS; round++) it(`loses no transaction in power cut ${round}`, losesNothing);

  let recordsMiB = 16;
  /** What ends a session, and how to undo it. */
  const ENDS: Record<string, readonly [begin: Change, undo?: Change]> = {
    "a link failure": [(host) => host.run("nft", [BLOCK]), (host) => host.run("nft", ["delete table inet cut"])],
    "a growth": [() => edit("replace", "1/size", `${++recordsMiB}Mi`)],
    "a renewal": [(host) => host.run("sh", ["-ec", HALVE]), (host) => host.run("sh", ["-c", `rm ${BALLAST}; sync`])],
  };

  async function keepsWhatWasInSync([begin, undo]: (typeof ENDS)[string]) {
    const { id, source, target } = await untilInSync();
    let promised = client.acknowledged;
    await begin(target);
    const hasEnded = async () => {
      const [{ acknowledged }, now] = [{ ...client }, await record()];
      if (now?.state !== "InSync" || now.id !== id) return true;
      promised = acknowledged;
      return false;
    };
    await until("the end of the session", hasEnded);
    await clock.sleep(Math.random() * 5_000);
    await source.powerOff();
    await undo?.(target);
    assert.equal((await recoveryFrom(source, promised)).missing, 0);
  }

  for (let round = 1; round <= Math.ceil(ROUNDS / 2); round++)
    for (const [name, end] of Object.entries(ENDS))
      it(`keeps what was in sync in power cut ${round} after ${name}`, () => keepsWhatWasInSync(end));

  it("is in sync while a new volume waits for another job, and fails over without loss", async () => {
    const { installed } = scene();
    const { id } = await untilInSync();
    const spec = { guestName: GUEST, targetNodeName: "n3", transfer: { network: "10.6.99.0/24" } };
    await installed.apply({ kind: "ReplicationJob", metadata: { name: `${GUEST}.n3` }, spec });
    await edit("add", "-", { name: "late", storageName: "trees", size: "8Mi" });
    await untilInSync(id);
    await inGuest("test ! -b /dev/vdc");
    await losesNothing();
    await inGuest("test -b /dev/vdc");
    // The job cannot reach its target, so its deletion must not wait for the removal of a copy.
    await installed.patch("replicationjob", `${GUEST}.n3`, { suspend: true, removalPolicy: "Keep" });
  });

  it("starts a run when the TPM's state changes, and fails over with it", async () => {
    const { lab, installed } = scene();
    const reconnect = async () => {
      client[Symbol.dispose]();
      ({ client } = await RecordClient.connect(lab, address));
    };
    const { id } = await untilInSync();
    await installed.patch("guest", GUEST, { machine: { tpm: "Enabled" } });
    await installed.plugin("restart", GUEST, "--wait");
    await reconnect();
    const { target, id: session } = await untilInSync(id);
    const copied = async () => {
      const { status } = await installed.get<DiskInventory>("diskinventory", target.name);
      return status?.disks?.find(({ volume }) => volume === "tpm-state")?.sequence;
    };
    const isSettled = async () => (await copied()) === (await clock.sleep(10_000).then(copied));
    await until("the runs of the join to end", isSettled);
    const before = await copied();
    // The TPM counts each reset in its permanent state.
    await inGuest("(sleep 1; reboot -f) & true");
    await until("a run", async () => (await copied()) > before);
    await reconnect();
    assert.equal((await record())?.id, session);
    await losesNothing();
  });

  it("keeps what was in sync with two hosts and a QDevice", async () => {
    const { lab, installed } = scene();
    await untilInSync();
    await installed.kubectl(["delete", "replicationjob", `${GUEST}.n3`, "--ignore-not-found", "--wait=false"]);
    await removeNodes(installed, ["n3"]);
    await installed.patch("cluster", "lab", { qdevice: await qdeviceOn(lab.host("n3")) });
    await startQnetd(lab, lab.host("n3"));
    await installed.untilCondition("QDeviceConnected", PATIENCE_MS);
    await untilRolledOut(installed);
    await keepsWhatWasInSync(ENDS["a link failure"]);
  });
});
