/** The data path between two sites on real storages, with fixed objects. */
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import {
  checksum,
  configure,
  failed,
  scribble,
  shell,
  snapshots,
  succeeded,
  TwoNodes,
} from "../replication/jobs/testing/index.ts";
import { snapshotName, stampOfRun } from "../storage/drivers/index.ts";
import { anyStorage, underTest } from "../storage/drivers/testing/under-test.ts";
import { FixedSite, siteIdentity } from "./testing/index.ts";

const MIB = 2 ** 20;

/**
 * In a virtual machine, a kill only reaches ssh, and the receive outlives it. The end of its input does end it, and ssh
 * with it.
 */
function withSureEnds(host) {
  const spawn = (command, args, options) => {
    const child = host.spawn(command, args, options);
    return underTest.isKernelZfs && args[0] === "receive" ? Object.assign(child, { kill: () => true }) : child;
  };
  return { ...host, spawn };
}

describe("a standby", anyStorage, () => {
  let lab: TwoNodes;
  let [east, west] = [] as unknown as [FixedSite, FixedSite];
  let vmid = 100;

  const create = async (options: object = {}) => {
    const made = await east.storage.ensureVolume(east.volume, { sizeBytes: 16 * MIB, guest: "web", ...options });
    await east.storage.replication?.stamp(east.volume, stampOfRun(1, Date.now()));
    return made.path;
  };
  const write = (mib: number) => scribble(lab.n1, east.volume, { mib });
  const same = async () => assert.equal(await checksum(lab.n2, west.volume), await checksum(lab.n1, east.volume));
  const copy = async () => (await west.storage.inspect([west.volume]))[0] ?? assert.fail();

  before(async () => {
    lab = await TwoNodes.start();
    [east, west] = [lab.n1, lab.n2].map(
      ({ machine, storage }) => new FixedSite(withSureEnds(machine.host), storage, 0, 0),
    ) as [FixedSite, FixedSite];
    const [near, far] = await Promise.all([siteIdentity("n1"), siteIdentity("n1")]);
    await west.pair({ identity: far, trustRoot: near.ca, own: ["127.0.0.1"], addresses: [] });
    await east.pair({ identity: near, trustRoot: far.ca, own: [], addresses: [`127.0.0.1:${west.links.port}`] });
    await east.linked();
  });
  beforeEach(() => {
    [east.vmid, west.vmid, east.epoch, west.epoch, west.spec] = [++vmid, vmid + 100, 1, 1, {}];
    [west.accept, west.size] = [east.accept, east.size];
  });
  after(async () => {
    await Promise.all([east, west].map((site) => site?.links.close()));
    await lab?.[Symbol.asyncDispose]();
  });

  it("keeps snapshots under its own vmid, by the retention, and is only confirmed while nothing is written", async () => {
    await create();
    for (const kind of ["full", "incremental", "incremental"]) {
      await write(1);
      assert.equal(succeeded(await east.send({ retention: { source: 1, target: 2 } })).volumes[0]?.kind, kind);
    }
    const [own, kept] = [await snapshots(lab.n1, east.volume), await snapshots(lab.n2, west.volume)];
    assert.deepEqual([own.length, kept.length, kept[1]], [1, 2, own[0]?.replace(`-${east.vmid}-`, `-${west.vmid}-`)]);
    assert.equal(succeeded(await east.send({ skipsUnchanged: true })).bytes, 0);
    assert.deepEqual(await snapshots(lab.n2, west.volume), kept);
    await same();
  });

  it("keeps its minimum retention, although the peer asks for none", async () => {
    await create();
    west.accept = { ...east.accept, minimumRetention: "1x9999w" };
    const history = [];
    for (let run = 0; run < 3; run++) {
      await write(1);
      succeeded(await east.send());
      history.push((await snapshots(lab.n2, west.volume)).at(-1));
    }
    assert.deepEqual(await snapshots(lab.n2, west.volume), [history[0], history[2]]);
    west.accept = east.accept;
    await write(1);
    succeeded(await east.send());
    assert.equal((await snapshots(lab.n2, west.volume)).length, 1);
  });

  it("lets a peer touch only the mirror's own snapshots, in its epoch, and within its quota", async () => {
    await create();
    await write(1);
    east.epoch = west.epoch = 2;
    succeeded(await east.send());
    const [user, job] = [`${west.vmid}-user`, `${east.vmid}-mirror`];
    await west.storage.activate(west.volume, "web");
    failed(await east.send(), "TargetNotReady");
    await west.storage.replication?.snapshot([west.volume], snapshotName(user, Date.now(), new Set()), user);
    await west.storage.replication?.becomeCopy(
      west.volume,
      `${west.vmid}-mirror`,
      (await copy()).versions[1] ?? assert.fail(),
    );
    const before = await copy();
    const [, foreign = assert.fail()] = before.versions;
    const { target, volume } = east;
    await assert.rejects(target.remove(job, volume), { reason: "NotOurs" });
    await assert.rejects(target.discard(job, volume, [foreign]), { reason: "NotOurs" });
    await assert.rejects(target.rollBack(job, volume, foreign), { reason: "NotOurs" });
    await assert.rejects(target.describe([{ ...volume, storage: "other" }]), { reason: "NotAccepted" });
    await assert.rejects(target.describe([{ ...volume, volume: "other" }]), { reason: "TargetNotReady" });
    // As if the objects of both sites were from a backup.
    east.epoch = west.epoch = 1;
    failed(await east.send(), "StaleEpoch");
    assert.deepEqual(await copy(), before);
  });

  it("ends a stream that is longer than the quota, and keeps nothing of it", async () => {
    [west.size, west.accept] = ["4Mi", { ...west.accept, room: "5Mi" }];
    await create();
    await write(2);
    succeeded(await east.send());
    const before = await copy();
    await write(4);
    assert.match(failed(await east.send(), "NotAccepted").message, /further bytes/);
    const { versions, partial } = await copy();
    assert.deepEqual([versions, partial], [before.versions, undefined]);
  });

  if (underTest.name !== "zvol")
    it("takes a container's file system only for a container", async () => {
      const path = await create({ fileSystem: {} });
      await shell(lab.n1, `ln -s /etc ${path}/link; echo one >${path}/file; sync`);
      if (underTest.name === "btrfs") failed(await east.send(), "StreamRefused");
      west.spec = { container: {} };
      succeeded(await east.send());
      await shell(lab.n1, `echo two >>${path}/file; sync`);
      assert.equal(succeeded(await east.send()).volumes[0]?.kind, "incremental");
      const active = await west.storage.activate(west.volume, "web");
      assert.equal(await shell(lab.n2, `cat ${active.path}/file; readlink ${active.path}/link`), "one\ntwo\n/etc");
    });

  if (underTest.isKernelZfs)
    it("resumes an interrupted raw stream, full or incremental", async () => {
      for (const node of [lab.n1, lab.n2]) {
        await shell(node, "echo a passphrase >/root/guests.key");
        configure(node, { keyFile: "/root/guests.key" });
      }
      [east.storage, west.storage] = [lab.n1.storage, lab.n2.storage];
      await create();
      const { host } = lab.n1.machine;
      const spawn: typeof host.spawn = (command, args, options) =>
        host.spawn("sh", ["-c", `"$@" | head -c ${3 * MIB}`, "-", command, ...args], options);
      for (let run = 0; run < 2; run++) {
        await write(4);
        failed(await east.send({}, { host: { ...host, spawn } }), "StreamBroken");
        assert.ok(succeeded(await east.send()).bytes < 2 * MIB);
        assert.deepEqual(
          [(await copy()).encrypted, (await copy()).versions.map(({ job }) => job)],
          [true, [`${west.vmid}-mirror`]],
        );
        await same();
      }
    });
});
