import assert from "node:assert/strict";
import { test } from "node:test";
import { pausesWithoutTarget } from "../../../crds/index.ts";
import { nextStamp } from "../../storage/drivers/index.ts";
import { afterReading, stampOfClones } from "./copies.ts";
import { requirePolicyJob } from "./first-start.ts";
import { hasMajorityContact, sourceStep } from "./step.ts";

const machine = { machine: {}, volumes: [{ name: "root", storageName: "tank", replicate: true }] };

test("a target stops confirming after a gap, a reboot or a restore, and never starts again", () => {
  const first = { bootId: "a", restores: "", askedAt: 0, askedWallMs: 0 };
  const copy = { ...first, guest: "db1", id: "1", volumes: [], isConfirmed: true };
  const next = { ...first, askedAt: 5_000 };
  assert.deepEqual(afterReading(copy, next, 30_000), { ...copy, askedAt: 5_000 });
  for (const after of [
    afterReading(copy, next, 30_001),
    afterReading(copy, { ...next, bootId: "b" }, 5_000),
    afterReading(copy, { ...next, restores: "True" }, 5_000),
  ])
    assert.partialDeepStrictEqual(afterReading(after, next, 5_000), { ...copy, isConfirmed: false });
});

test("clones are not combined with the snapshot of a volume that was written outside their session", () => {
  const copy = { id: "1", wasInSync: true, isStamped: true, askedWallMs: 0, unreplicated: ["logs"] };
  const stamp = { run: 1, sequence: 2, dataTime: "2026-01-01T00:00:00Z", sessionId: "1" };
  const sessionWith = (other) =>
    stampOfClones(
      copy,
      ["root", other].map((volume) => ({ ...stamp, volume })),
      {},
    )?.sessionId;
  assert.deepEqual([sessionWith("new"), sessionWith("logs")], ["1", undefined]);
});

test("Pause lapses only for the run that cannot join, or a job that has no other node", () => {
  const spec = { guestName: "db1", mode: "Synchronous", onTargetFailure: "Pause" };
  const pauses = (synchronous, sourceNodeName = "n1") => {
    const status = { nodeName: "n2", lastNodeName: "n2", run: { number: 2 }, synchronous };
    const job = { metadata: {}, spec, status: { sourceNodeName, targetNodeName: "n2" } };
    return pausesWithoutTarget({ metadata: { name: "db1" }, spec: machine, status }, [job]);
  };
  const record = { reason: "NotSupported", sourceNodeName: "n2", run: 2 };
  assert.deepEqual([pauses(record), pauses(undefined, "n2")], [false, false]);
  assert.ok(pauses(undefined) && pauses({ ...record, run: 1 }) && pauses({ ...record, sourceNodeName: "n1" }));
});

test("Pause applies to a deleted or unbound Guest, but not to one without replicable disks", () => {
  const jobs = [{ metadata: {}, spec: { guestName: "db1", mode: "Synchronous", onTargetFailure: "Pause" } }];
  const pauses = (guest) =>
    pausesWithoutTarget(guest, jobs, { spec: { storages: [{ name: "tank", type: "Directory" }] } });
  const unbound = { metadata: { name: "db1" }, spec: machine };
  assert.deepEqual(["db1", unbound, "db2", { ...unbound, status: { nodeName: "n1" } }].map(pauses), [
    true,
    true,
    false,
    false,
  ]);
});

test("a first start waits for the job of a policy with Pause", async () => {
  const spec = { guestName: "db1", guestSelector: {}, mode: "Synchronous", onTargetFailure: "Pause" };
  const start = (policy, jobs = [], status = {}) => {
    const client = { list: async () => ({ items: [{ metadata: { name: "all" }, spec: { ...spec, ...policy } }] }) };
    const caches = { jobs: () => jobs, cluster() {} };
    return requirePolicyJob({ client, caches }, { metadata: { name: "db1" }, spec: machine, status });
  };
  await assert.rejects(start({}), { name: "StartRefused", reason: "TargetNotReady" });
  await start({}, [{ metadata: {}, spec }]);
  await start({}, [], { startTime: "2026-01-01T00:00:00Z" });
  for (const policy of [
    { onTargetFailure: "Continue" },
    { suspend: true },
    { guestSelector: { matchLabels: { a: "b" } } },
  ])
    await start(policy);
});

test("a majority counts only the members that have reported since the failure", () => {
  const heard = (ids, ...silences) => {
    const members = ids.map((nodeId) => ({ nodeId, votes: 1 }));
    silences.push([1, 60_000]);
    return hasMajorityContact(
      { state: "Running", nodeId: 1, members, votes: { needed: 2 }, contact: { silences } },
      1_000,
      7_000,
    );
  };
  assert.equal(heard([1, 2, 3], [2, 3_000], [3, 0]), true);
  assert.equal(heard([1, 2, 3], [2, 900], [3, 900]), false);
  assert.equal(heard([1, 2], [2, 3_000]), false, "the QDevice has not chosen yet");
  assert.equal(heard([1, 2, 3]), false, "the keeper does not answer");
  assert.equal(heard([1], [2, 9_000]), true);
});

test("an overgrown session is renewed, after a run, and a growth that keeps failing seldom ends one", () => {
  const synchronous = { state: "InSync", id: "1", run: 1, reservedRun: 0, sourceNodeName: "n1", targetNodeName: "n2" };
  const view = {
    node: "n1",
    guest: { metadata: {}, spec: {}, status: { nodeName: "n1", lastNodeName: "n1", run: { number: 1 }, synchronous } },
    job: { spec: { targetNodeName: "n2" } },
    session: { id: "1", state: "Joined", sizes: {} },
    disks: [],
    running: true,
    hasMajority: true,
    sessionAgeMs: 3_600_000,
    isOvergrown: true,
  };
  assert.equal(sourceStep({ ...view, isOvergrown: false }).type, "Wait");
  assert.equal(sourceStep(view).type, "Replicate");
  assert.partialDeepStrictEqual(sourceStep({ ...view, isCaughtUp: true }), { type: "Leave", reason: "Renewing" });
  view.isOvergrown = false;
  view.guest.spec = { volumes: [{ name: "root", size: "2Mi" }] };
  view.session.sizes = { root: 2 ** 20 };
  assert.match(sourceStep(view).message, /a volume was removed, or is not replicated/);
  view.disks = ["root"];
  const growth = (keepsLeaving, sessionAgeMs) => sourceStep({ ...view, keepsLeaving, sessionAgeMs }).type;
  assert.deepEqual([growth(false, 0), growth(true, 0), growth(true, 700_000)], ["Leave", "Wait", "Leave"]);
});

test("Pause holds while the statuses of two jobs follow a failover", () => {
  const job = (node) => ({
    metadata: { name: `db1.${node}` },
    spec: { guestName: "db1", mode: "Synchronous", onTargetFailure: "Pause" },
    status: { sourceNodeName: node, targetNodeName: node },
  });
  for (const lastNodeName of ["n1", "n2"]) {
    const guest = { metadata: { name: "db1" }, spec: machine, status: { nodeName: lastNodeName, lastNodeName } };
    assert.ok(pausesWithoutTarget(guest, [job("n1"), job("n2")]));
    assert.ok(!pausesWithoutTarget(guest, [job(lastNodeName)]));
    assert.ok(pausesWithoutTarget(guest, [job(lastNodeName)], undefined, "Next"));
  }
});

test("a snapshot includes the earlier sessions although a hot-plugged disk lacks them", () => {
  const added = { run: 1, sequence: 0, dataTime: "2026-01-01T00:00:00Z", sessionId: "2".repeat(16) };
  const includedSessionIds = ["1".repeat(16)];
  const disks = [{ ...added, includedSessionIds }, added].map((stamp) => ({ stamp, versions: [] }));
  assert.deepEqual(nextStamp(disks, { atRest: false, wallMs: 0 }).includedSessionIds, includedSessionIds);
});

test("a snapshot outranks an idle run's stamp although the clock was set back", () => {
  const stamp = { run: 1, sequence: 0, dataTime: "2026-01-01T00:00:00Z" };
  const next = (after) => nextStamp([{ stamp, versions: [] }], { atRest: false, wallMs: 0, after }).sequence;
  assert.deepEqual([next({ ...stamp, sequence: 5000 }), next({ ...stamp, run: 2, sequence: 5000 })], [5001, 1]);
});

test("disks that may be outdated date from just after their last snapshot, unless that was final", () => {
  const stamp = { run: 1, sequence: 0, dataTime: "2026-01-01T00:00:00Z" };
  const moment = { atRest: false, mayBeStale: true, wallMs: Date.parse("2026-01-02") };
  const after = (last) => nextStamp([{ stamp, versions: [{ stamp: { ...stamp, sequence: 1, ...last } }] }], moment);
  assert.deepEqual([after({}).dataTime, after({ final: true }).dataTime], ["2026-01-01T00:00:01Z", stamp.dataTime]);
});

test("copies that an idle run has only partly restamped pass on their lowest stamp", () => {
  const disks = (...sequences) => sequences.map((sequence) => ({ stamp: { run: 4, sequence }, versions: [] }));
  assert.deepEqual(nextStamp(disks(6, 5), { atRest: true, wallMs: 0 }), { run: 4, sequence: 5 });
  assert.equal(nextStamp(disks(6, 0), { atRest: true, wallMs: 0 }), undefined);
});

test("a paused guest does not resume at a demoted site", () => {
  const view = { node: "n1", isHeld: true, pauses: false };
  assert.deepEqual(
    [false, true].map((isDemoted) => sourceStep({ ...view, isDemoted }).type),
    ["Resume", "Wait"],
  );
});
