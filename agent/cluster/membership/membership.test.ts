import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { nextKeyOf, type WantedKey } from "../../../crds/index.ts";
import { fingerprintOf } from "../../../lib/corosync/key/index.ts";
import type { KubeApi } from "../../../lib/kube/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { GuestWatch } from "../../guests/drivers/index.ts";
import type { KeeperSupervisor } from "../../ha/watchdog/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { AUTHKEY_PATH, CONF_PATH, type CorosyncObserver, startCorosync } from "../corosync/index.ts";
import { sampleConf } from "../corosync/testing/recorded.ts";
import { CorosyncKey } from "./corosync-key.ts";
import { KeyReport } from "./key-report.ts";
import { Membership } from "./membership.ts";

const OLD = Buffer.alloc(256, 1);
const NEW = Buffer.alloc(256, 2);
const [oldPrint, newPrint] = [OLD, NEW].map(fingerprintOf) as [string, string];

test("while a key is rotated, a member replaces the file, reloads nothing, and reports which order it followed", async () => {
  using host = new FakeHost().on(["systemctl"], "");
  await startCorosync(host);
  const before = host.commands.length;
  await host.writeFileAtomic(CONF_PATH, sampleConf(4), { mode: 0o644 });
  await host.writeFileAtomic(AUTHKEY_PATH, OLD, { mode: 0o400 });
  let key: WantedKey = { fingerprint: oldPrint, revision: 1 };
  const published = { "corosync.conf": sampleConf(4), version: "4", admitted: '["n1"]', keysNamespace: "quorate" };
  const caches = {
    self: () => ({ metadata: { name: "n1" }, spec: {}, status: { nodeId: 1 } }),
    cluster: () => ({ metadata: { name: "lab" } }),
    corosyncConfig: () => ({
      metadata: { name: "quorate-corosync" },
      data: { ...published, key: JSON.stringify(key) },
    }),
  } as unknown as NodeCaches;
  const running = { configVersion: 4, configuredNodes: [1] };
  const votes = { expected: 1, highestExpected: 1, total: 1, needed: 1 };
  const quorum = { state: "Running", nodeId: 1, quorate: true, votes };
  const corosync = { quorum, status: { running } } as unknown as CorosyncObserver;
  const entries = { lab: OLD.toString("base64"), [nextKeyOf("lab")]: NEW.toString("base64") };
  const client = { get: async () => ({ metadata: {}, data: entries }) } as unknown as KubeApi;
  const clock = new ManualClock();
  const log = pino({ level: "silent" });
  const membership = new Membership(
    { node: "n1", host, clock, log, caches },
    {
      corosync,
      keeper: { rejoin() {} } as KeeperSupervisor,
      guests: {} as GuestWatch,
      key: new CorosyncKey({ secrets: client, clock, namespace: "lab" }),
    },
  );
  const revision = () => membership.keyRevision;
  const report = new KeyReport({ host, log, namespace: "lab" }, { recipient: () => undefined, revision });
  assert.deepEqual(await report.observe(), { keyFingerprint: oldPrint });

  await membership.follow();
  assert.deepEqual(await report.observe(), { keyFingerprint: oldPrint, keyRevision: 1 });
  key = { fingerprint: newPrint, revision: 2, replaces: oldPrint };
  assert.deepEqual(await report.observe(), { keyFingerprint: oldPrint, keyRevision: 1 }, "it has not followed it yet");
  await membership.follow();
  assert.deepEqual(await report.observe(), { keyFingerprint: newPrint, keyRevision: 2 });
  key = { fingerprint: oldPrint, revision: 3, replaces: newPrint };
  await membership.follow();
  assert.deepEqual(await report.observe(), { keyFingerprint: oldPrint, keyRevision: 3 });
  assert.deepEqual(host.commands.slice(before), []);
});

test("a member that has rejoined reports its corosync.conf, and stays, when an etcd restore detaches it", async () => {
  using host = new FakeHost();
  await host.writeFileAtomic(CONF_PATH, sampleConf(9), { mode: 0o644 });
  let version = 4;
  const caches = {
    self: () => ({ metadata: { name: "n1" }, spec: { detach: { confirm: "n1" } } }),
    cluster: () => ({ metadata: { name: "lab" } }),
    corosyncConfig: () => ({ data: { "corosync.conf": sampleConf(version), version: `${version}`, admitted: "[]" } }),
  };
  const corosync = { quorum: { state: "Running", quorate: true }, status: { running: { configVersion: 9 } } };
  const guests = { observe: () => Promise.reject(new Error("it leaves")) };
  const membership = new Membership({ node: "n1", host, clock: new ManualClock(), caches }, { corosync, guests });
  await membership.follow();
  assert.equal(membership.newerConf, sampleConf(9));
  version = 9;
  await assert.rejects(membership.follow(), /it leaves/);
  assert.equal(membership.newerConf, undefined);
});

test("a host that has left does not start corosync from a restored configuration", async () => {
  using host = new FakeHost();
  const follow = (uid, version, detach) => {
    const data = { "corosync.conf": sampleConf(version), version: `${version}`, admitted: detach ? "[]" : '["n1"]' };
    const caches = {
      self: () => ({ metadata: { name: "n1", uid }, spec: { detach } }),
      cluster: () => ({ metadata: { name: "lab" } }),
      corosyncConfig: () => ({ data }),
    };
    const parts = {
      corosync: { quorum: { state: "Stopped" } },
      guests: { observe() {}, here: () => [] },
      keeper: { disarmToLeave() {}, remove() {}, rejoin() {} },
      key: { read: () => Promise.reject(new Error("it joins")) },
    };
    const log = pino({ level: "silent" });
    return new Membership({ node: "n1", host, clock: new ManualClock(), caches, log }, parts).follow();
  };
  await follow("first", 7, { confirm: "n1" });
  await assert.rejects(follow("first", 6), /left the cluster after version 6/);
  await assert.rejects(follow("first", 9), /it joins/);
  await assert.rejects(follow("recreated", 1), /it joins/);
});

test("a host that has left serves again when it is readmitted, without a restart of its agent", async (t) => {
  using host = new FakeHost();
  let [version, detach] = [7, { confirm: "n1" }];
  const caches = {
    self: () => ({ metadata: { name: "n1", uid: "first" }, spec: { detach } }),
    cluster: () => ({ metadata: { name: "lab" } }),
    corosyncConfig: () => ({
      data: { "corosync.conf": sampleConf(version), version: `${version}`, admitted: detach ? "[]" : '["n1"]' },
    }),
  };
  const keeper = { disarmToLeave() {}, remove() {}, rejoin: t.mock.fn() };
  const parts = {
    corosync: { quorum: { state: "Stopped" } },
    guests: { observe() {}, here: () => [] },
    keeper,
    key: { read: async () => Buffer.alloc(256) },
  };
  const log = pino({ level: "silent" });
  const membership = new Membership({ node: "n1", host, clock: new ManualClock(), caches, log }, parts);
  await membership.follow();
  assert.deepEqual([membership.hasLeft, keeper.rejoin.mock.callCount()], [true, 0]);
  [version, detach] = [9, undefined];
  await membership.follow();
  assert.deepEqual([membership.hasLeft, keeper.rejoin.mock.callCount()], [false, 1]);
});
