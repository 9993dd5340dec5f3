import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { GuestLocks, TransferSlots } from "../../runtime/index.ts";
import { Departures } from "./departures.ts";

const { signal } = new AbortController();

function node() {
  const record = { nodeName: "n1", targetNodeName: "n2", command: { uid: "move" } };
  const clock = new ManualClock();
  const [locks, slots] = [new GuestLocks(clock), new TransferSlots(() => 1)];
  const departures = new Departures({ node: "n1", clock, locks }, { slots, record: () => record });
  return { clock, record, locks, slots, departures, mirrors: () => !locks.whyBusy("web1", { operation: "Mirror" }) };
}

test("a guest is mirrored while it waits for its lock or a slot, and while its bulk is sent", async () => {
  const { slots, departures, mirrors } = node();
  const seen = [mirrors()];
  const other = slots.tryTake("Incremental");
  const begun = departures.begin("web1", "n2", signal, async () => void seen.push(mirrors()));
  await setImmediate();
  assert.equal(seen.push(mirrors()), 2, "the bulk waits for a slot");
  other?.release();
  const cutover = await begun;
  assert.deepEqual([...seen, mirrors(), slots.isFree("Full")], [true, true, true, false, false]);
  cutover.release();
  assert.ok(slots.isFree("Full"));
  assert.ok(mirrors(), "the migration has failed");
});

test("a relocation that keeps its session waits for a backup first, and ends the session after the shutdown", async () => {
  const { locks, departures } = node();
  const [session, backup] = ["Synchronous", "Backup"].map((operation) => locks.tryAcquire("web1", { operation }));
  session.signal.addEventListener("abort", session.release);
  const begun = departures.begin("web1", "n2", signal, async () => {}, undefined, true);
  assert.equal(await Promise.race([begun, setImmediate("waits")]), "waits");
  backup.release();
  const shutdown = async () =>
    assert.ok(!session.signal.aborted && !locks.whyBusy("web1", { operation: "Synchronous" }));
  await departures.shareDuringShutdown(await begun, "n2", shutdown, true);
  assert.ok(session.signal.aborted);
});

for (const [name, runMs, holder, expected] of [
  ["is its final sync if it is quick", 2_000, undefined, ["start", "run", "exclusive"]],
  ["lets jobs continue if it is slow", 4_000, undefined, ["start", "run", "stop", "shared"]],
  ["does not abort a job that is running", 2_000, "Replication", ["run", "shared"]],
] as const)
  test(`the first run of a live migration ${name}`, async () => {
    const { clock, locks, departures, mirrors } = node();
    const job = holder && locks.tryAcquire("web1", { operation: holder, target: "n3" });
    const seen: string[] = [];
    const tracking = { start: async () => seen.push("start"), stop: async () => void seen.push("stop") };
    const run = async () => {
      seen.push("run");
      await clock.sleep(runMs);
      seen.push(mirrors() ? "shared" : "exclusive");
      assert.ok(!job?.signal.aborted);
      job?.release();
    };
    const begun = departures.begin("web1", "n2", signal, run, tracking);
    await setImmediate();
    await clock.advance(runMs);
    const cutover = await begun;
    assert.deepEqual([seen, mirrors()], [expected, false]);
    cutover.release();
    assert.deepEqual(locks.guests(), []);
  });

test("no snapshot is taken after the final sync, unless the migration is cancelled", async () => {
  const { record, locks, departures, mirrors } = node();
  const cutover = await departures.begin("web1", "n2", signal, undefined);
  departures.complete("web1");
  cutover.release();
  await assert.rejects(locks.acquire("web1", { operation: "Snapshot" }), { message: "web1 is busy: migration to n2" });
  record.command = { uid: "start" };
  assert.ok(mirrors());
});

test("a restarted agent knows from the record that the final sync is complete", () => {
  const { record, mirrors } = node();
  Object.assign(record, { result: { uid: "move", outcome: "Ok" } });
  assert.equal(mirrors(), false);
});

test("a migration begins after 30 seconds although a first copy holds the only slot", async () => {
  const { clock, slots, departures } = node();
  slots.tryTake("Full");
  let isSent = false;
  const begun = departures.begin("web1", "n2", signal, async () => {
    isSent = true;
  });
  await clock.advance(29_000);
  assert.equal(isSent, false);
  await clock.advance(1_000);
  await begun;
  assert.ok(isSent);
});

test("jobs to other nodes and the mirror run during a long memory phase, and the pause aborts them", async () => {
  const { clock, locks, departures, mirrors } = node();
  const cutover = await departures.begin("web1", "n2", signal, undefined);
  const endRuns = departures.shareDuringMemory(cutover, "n2");
  void locks.acquire("web1", { operation: "Snapshot" });
  await clock.advance(9_000);
  assert.equal(mirrors(), false);
  await clock.advance(1_000);
  assert.ok(mirrors());
  assert.equal(locks.tryAcquire("web1", { operation: "Replication", target: "n2" }), undefined);
  const run = locks.tryAcquire("web1", { operation: "Replication", target: "n3" });
  let haveEnded = false;
  void endRuns().then(() => (haveEnded = true));
  await setImmediate();
  assert.deepEqual([run?.signal.aborted, haveEnded, mirrors()], [true, false, false]);
  run?.release();
  await setImmediate();
  assert.deepEqual([haveEnded, locks.isHeld("web1", "Snapshot")], [true, false]);
});

test("all jobs and the mirror run during a slow shutdown, and have ended before the final sync", async () => {
  const { clock, locks, departures, mirrors } = node();
  const cutover = await departures.begin("web1", "n2", signal, undefined);
  const shutdown = Promise.withResolvers<void>();
  let maySync = false;
  void departures.shareDuringShutdown(cutover, "n2", () => shutdown.promise).then(() => (maySync = true));
  await clock.advance(9_000);
  assert.equal(mirrors(), false);
  await clock.advance(1_000);
  assert.ok(mirrors());
  const run = locks.tryAcquire("web1", { operation: "Replication", target: "n2" });
  shutdown.resolve();
  await setImmediate();
  assert.deepEqual([run?.signal.aborted, maySync, mirrors()], [true, false, false]);
  run?.release();
  await setImmediate();
  assert.ok(maySync);
});
