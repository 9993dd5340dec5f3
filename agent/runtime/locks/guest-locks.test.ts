import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { conflictOf, OPERATIONS, type Operation, STATES, type State } from "./conflicts.ts";
import { type GuestLock, GuestLocks, type LockRequest } from "./guest-locks.ts";

/** Rows hold the guest. Columns request it, in the order of `OPERATIONS`: runs (.), Waits, Refused, Aborts. */
const EXPECTED = {
  Start: "RR.....RR....W..WW.W..R",
  Lineage: "RW......W....W..WW.W..R",
  Replication: "........A...AAW....A...",
  Mirror: "...W....A...AAW....A...",
  Snapshot: "....W...W.WWWWW.WW.W..R",
  Backup: ".....W..W.WWWWW.W..W..R",
  BackupUpload: "...............A...W..R",
  RestoreDownload: "A......W.AAAAA...W.W..R",
  Restore: "RRWWWW..WWWWWWW.WW.WW.R",
  MigrationTransfer: ".......RRR...AR.RW.WW.R",
  MigrationMemory: "R...WW.RRRRRRWR.WW.WW.R",
  MigrationShutdown: "R...WW.RRRRRRWR.WW.WW.R",
  MigrationCutover: "R.WWWW.RRRRRRWR.WW.WW.R",
  Promotion: "RRWWWW.RRWWWWWW.WW.WW.R",
  Removal: "..WWWW..WWWWWWW..W.W..R",
  Rewind: "......W..........W.W.WR",
  VolumeChange: "R...WW..WWWWWW..W..WW.R",
  VolumeMove: "AA..W..AAAAAAA...W.WW.R",
  VolumeMoveRestart: "RA..W..AAAAAAA...W.WW.R",
  VolumeSwitch: "RRWWWW.RWWWWWWW.WW.WWWR",
  Synchronous: "........AAAAAA..AAAA...",
  DiskExport: "...............A...W..R",
  DiskRemoval: "RR..WW.WWWWWWW..WW.W.WR",
  Arrival: "R.WWWW.RRWWWW.W.WW.WW.R",
  Departure: "...WRW.RR.....R.WW.WW..",
  Handover: ".......RR.......WW.W..R",
  Demotion: ".......RR.......WW.WW.R",
  Standby: "..RRRR.RR.......RW.WW.R",
  Activation: "..WWWW.WW.......WW.WW.R",
  UnfinishedSwitch: "RRWWWW.RWWWWWWW.WW.WWWR",
} satisfies Record<Operation | State, string>;
const operations = Object.keys(OPERATIONS) as Operation[];

function request(locks: GuestLocks, asked: LockRequest, signal?: AbortSignal) {
  const result: { lock?: GuestLock; error?: Error } = {};
  locks.acquire("web1", asked, signal).then(
    (lock) => Object.assign(result, { lock }),
    (error) => Object.assign(result, { error }),
  );
  return result;
}

async function hold(locks: GuestLocks, operation: Operation | State) {
  if (!(operation in STATES)) return locks.acquire("web1", { operation: operation as Operation, name: "first" });
  let holds = true;
  locks.addState((guest) => (holds && guest === "web1" ? { operation: operation as State, name: "first" } : undefined));
  const release = () => {
    holds = false;
    locks.refresh();
  };
  return { release, signal: new AbortController().signal };
}

describe("the conflict table", () => {
  for (const [holder, row] of Object.entries(EXPECTED))
    it(`decides each request while ${holder} holds the guest`, async () => {
      let found = "";
      for (const operation of operations) {
        const locks = new GuestLocks(new ManualClock());
        const first = await hold(locks, holder as Operation);
        const messages: string[] = [];
        const second = request(locks, { operation, onWait: (message) => messages.push(message) });
        await setImmediate();
        found += second.lock ? "." : second.error ? "R" : first.signal.aborted ? "A" : "W";
        if (second.lock === undefined)
          assert.match(second.error?.message ?? messages.join(), /^web1 is busy: .* first/);
        assert.ok(locks.tryAcquire("web2", { operation }), "another guest is not affected");
        first.release();
        await setImmediate();
        assert.ok(second.lock ?? second.error, `${operation} still waits`);
      }
      assert.equal(found, row);
    });

  it("never lets a start wait for more than an aborted download", () => {
    for (const operation of Object.keys(EXPECTED) as Operation[])
      assert.notEqual(conflictOf({ operation }, { operation: "Start" }), "Waits");
  });

  it("refuses what would hold up the final sync while it waits for a session without quorum", () => {
    const session = { operation: "Synchronous", lacksQuorum: () => true } as const;
    assert.deepEqual(
      operations.filter((operation) => conflictOf(session, { operation }) === "Refused"),
      ["Restore", "MigrationCutover", "Promotion", "VolumeSwitch"],
    );
  });

  it("has no deadlock for operations that hold one lock while they request the next", () => {
    // A switch is requested only with the lock of a move, which both abort.
    for (const [held, next] of [
      ["MigrationTransfer", "MigrationCutover"],
      ["RestoreDownload", "Restore"],
    ] as const)
      for (const operation of operations.filter((each) => each !== "VolumeSwitch")) {
        const waits = conflictOf({ operation: held, target: "n2" }, { operation, target: "n2" }) === "Waits";
        if (waits && ["Replication", "RestoreDownload", "VolumeMove", "Synchronous"].includes(operation))
          assert.notEqual(conflictOf({ operation }, { operation: next }), "Waits");
        else assert.notEqual(conflictOf({ operation: held }, { operation }), "Waits");
      }
  });
});

describe("GuestLocks", () => {
  it("runs transfers to different nodes together, and those to one node one at a time", () => {
    const locks = new GuestLocks(new ManualClock());
    assert.ok(locks.tryAcquire("web1", { operation: "MigrationTransfer", name: "to n2", target: "n2" }));
    assert.ok(locks.tryAcquire("web1", { operation: "Replication", target: "n3" }));
    assert.equal(locks.tryAcquire("web1", { operation: "Replication", target: "n3" }), undefined);
    assert.equal(locks.whyBusy("web1", { operation: "Replication", target: "n2" }), "web1 is busy: migration to n2");
  });

  it("admits no new run before a waiting request, until that is cancelled", async () => {
    const locks = new GuestLocks(new ManualClock());
    locks.tryAcquire("web1", { operation: "Replication", target: "n2" });
    const abort = new AbortController();
    const removal = request(locks, { operation: "Removal" }, abort.signal);
    assert.equal(locks.tryAcquire("web1", { operation: "Replication", target: "n3" }), undefined);
    assert.equal(locks.isHeld("web1", "Removal"), false);
    abort.abort(new Error("too late"));
    await setImmediate();
    assert.equal(removal.error?.message, "too late");
    assert.ok(locks.tryAcquire("web1", { operation: "Replication", target: "n3" }));
  });

  it("lets a promotion pass a backup that waits for its end", async () => {
    const locks = new GuestLocks(new ManualClock());
    const activation = await hold(locks, "Activation");
    const backup = request(locks, { operation: "Backup" });
    const promotion = request(locks, { operation: "Promotion" });
    await setImmediate();
    assert.ok(promotion.lock);
    activation.release();
    await setImmediate();
    assert.equal(backup.lock, undefined, "the promotion still holds the guest");
    promotion.lock.release();
    await setImmediate();
    assert.ok(backup.lock);
  });

  it("names the holder when a wait times out", async () => {
    const clock = new ManualClock();
    const locks = new GuestLocks(clock);
    locks.tryAcquire("web1", { operation: "Backup", name: "web1-20260131" });
    const restore = request(locks, { operation: "Restore", timeoutMs: 1_000 });
    await clock.advance(1_000);
    assert.equal(restore.error?.message, "web1 is busy: backup web1-20260131");
  });

  it("tells an aborted holder who needs the guest, and forgets released locks", async () => {
    const locks = new GuestLocks(new ManualClock());
    const run = await locks.acquire("web1", { operation: "Replication", name: "web1-n2" });
    const restore = locks.acquire("web1", { operation: "Restore", name: "monday" });
    assert.equal(run.signal.reason.message, "replication job web1-n2 of web1 was aborted by restore monday");
    run.release();
    const lock = await restore;
    run.release();
    assert.deepEqual(locks.holders("web1"), [{ operation: "Restore", name: "monday" }]);
    lock.release();
    assert.deepEqual(locks.guests(), []);
  });

  it("refuses a waiting request when a state begins that forbids it", async () => {
    const locks = new GuestLocks(new ManualClock());
    const cutover = await locks.acquire("web1", { operation: "MigrationCutover" });
    const snapshot = locks.acquire("web1", { operation: "Snapshot" });
    locks.addState(() => ({ operation: "Departure", name: "to n2" }));
    cutover.release();
    await assert.rejects(snapshot, { reason: "Locked", message: "web1 is busy: migration to n2" });
    assert.deepEqual(locks.guests(), []);
  });
});
