import assert from "node:assert/strict";
import { it } from "node:test";
import { manualLock } from "../../../crds/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { GuestLocks } from "./guest-locks.ts";
import { LockStatus } from "./lock-status.ts";

function node(status = {}) {
  const guest = { metadata: { namespace: "lab", name: "web1", uid: "u1" }, status: { nodeName: "n1", ...status } };
  const writes = [];
  const mergePatch = async (_type, _key, change) => {
    writes.push(change);
    const merged = { ...guest.status, ...change.status };
    guest.status = JSON.parse(JSON.stringify(merged, (_, value) => value ?? undefined));
  };
  const locks = new GuestLocks(new ManualClock());
  const caches = {
    guests: () => [guest],
  };
  const reporter = new LockStatus({ node: "n1", client: { mergePatch }, locks, caches });
  const report = async () => {
    for (let i = 0; i < 3; i++) await reporter.report();
  };
  const backUp = () => locks.acquire("web1", { operation: "BackupUpload", name: "web1-20260131" });
  return { guest, writes, locks, report, backUp };
}

const message = "web1 is busy: backup web1-20260131";

it("shows a lock while it is held, and writes nothing for replication runs", async () => {
  const { guest, writes, locks, report, backUp } = node();
  locks.tryAcquire("web1", { operation: "Replication", target: "n2" });
  await report();
  const lock = await backUp();
  await report();
  assert.deepEqual(guest.status, { nodeName: "n1", lock: "Backup", lockHolder: { lock: "Backup", message } });
  assert.equal(manualLock(guest), undefined, "HA does not obey it");
  lock.release();
  await report();
  assert.deepEqual([guest.status, writes.length], [{ nodeName: "n1" }, 2]);
});

it("names the run for which a migration waits", async () => {
  const { guest, locks, report } = node();
  const run = locks.tryAcquire("web1", { operation: "Replication", name: "web1.n2", target: "n2" });
  const migration = locks.acquire("web1", { operation: "MigrationTransfer", name: "to n2", target: "n2" });
  await report();
  assert.equal(guest.status.lockHolder.message, "web1 is busy: replication job web1.n2; migration to n2 waits");
  assert.equal(guest.status.lock, undefined, "the migration does not hold it yet");
  run.release();
  await migration;
  await report();
  assert.equal(guest.status.lockHolder.message, "web1 is busy: migration to n2");
});

it("removes the lock of an agent that has died, or of the guest's previous node", async () => {
  const { guest, report } = node({ lock: "Backup", lockHolder: { lock: "Backup", message } });
  await report();
  assert.deepEqual(guest.status, { nodeName: "n1" });
});

it("leaves a lock that an administrator has set", async () => {
  const { guest, report, backUp } = node({ lock: "Backup" });
  const lock = await backUp();
  await report();
  assert.deepEqual([manualLock(guest), guest.status.lockHolder], ["Backup", { message }]);
  lock.release();
  await report();
  assert.deepEqual(guest.status, { nodeName: "n1", lock: "Backup" });
});
