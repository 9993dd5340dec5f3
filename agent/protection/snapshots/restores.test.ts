import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../lib/clock.ts";
import { GuestLocks } from "../../runtime/index.ts";
import { discardDuplicates } from "../../storage/drivers/index.ts";
import { restoreAsAsked } from "./restores.ts";

const stopped = { whileStopped: () => assert.fail("it was resumed") };

test("half a restore stays locked while the guest runs elsewhere, until replication has replaced it, and is never resumed", async () => {
  let journal: string | undefined = JSON.stringify({ vmid: 100, set: "s", volumes: [] });
  const reconcile = (lastNodeName: string, run: number) => {
    const host = {
      readFile: async () => journal,
      writeFileAtomic: async (_: string, text: string) => (journal = text),
      removeFile: async () => (journal = undefined),
    };
    const storages = {
      localVolumes: () => [{}],
      of: () => ({ inspect: async () => [{ exists: true, stamp: { run } }] }),
    };
    const parts = { host, storages, node: "n1", locks: new GuestLocks(systemClock), stopped };
    const guest = { metadata: {}, status: { vmid: 100, lastNodeName } };
    return restoreAsAsked(parts as never, guest as never, [], new Map(), new AbortController().signal);
  };
  await reconcile("n2", 5);
  await reconcile("n1", 5);
  assert.match(journal ?? "", /"abandonedInRun":5/);
  await reconcile("n1", 6);
  assert.equal(journal, undefined);
});

test("half a restore is resumed during a handover, and keeps its journal at a standby", async () => {
  const journal = JSON.stringify({ vmid: 100, set: "s", volumes: [] });
  const host = { readFile: async () => journal, removeFile: () => assert.fail("the journal was removed") };
  const guest = { metadata: { name: "web1" }, status: { vmid: 100, lastNodeName: "n1" } };
  const resume = (operation) => {
    const locks = new GuestLocks(systemClock);
    locks.addState(() => ({ operation }));
    const whileStopped = (name, { isRepair }) => locks.acquire(name, { operation: "Restore", isRepair });
    const parts = { host, node: "n1", locks, stopped: { whileStopped } };
    return restoreAsAsked(parts, guest, [], new Map(), new AbortController().signal);
  };
  await resume("Handover");
  await assert.rejects(resume("Standby"), { reason: "NotPrimary" });
});

test("a GuestSnapshot is no duplicate, whatever it holds", async () => {
  const storage = { isSame: async () => true, discard: async () => ({ kept: [] }) };
  const base = { id: "1", name: "base" };
  const isDiscarded = (job: string) =>
    discardDuplicates(storage as never, { versions: [base, { job }] } as never, "100-2", base);
  assert.deepEqual([await isDiscarded("100-3"), await isDiscarded("100-user")], [true, false]);
});

test("an agent that stops during a restore reports no failure, and leaves it to the next agent", async () => {
  const journal = JSON.stringify({ vmid: 100, set: "s", volumes: [], request: 1 });
  const written = [];
  const end = new AbortController();
  const parts = {
    node: "n1",
    clock: systemClock,
    host: { readFile: async () => journal },
    client: { applyStatus: async (_, object) => written.push(object.status.restore) && object },
    stopped: { whileStopped: (_name, _restore, work) => work() },
    sets: { restore: async () => end.abort() ?? end.signal.throwIfAborted() },
  };
  const guest = { metadata: { name: "web1" }, status: { vmid: 100, lastNodeName: "n1" } };
  const status = { snapshotName: "s", nodeName: "n1", restore: { request: 1, state: "Running" } };
  const object = { metadata: { name: "before", namespace: "lab", uid: "u" }, spec: { restoreRequest: 1 }, status };
  await assert.rejects(restoreAsAsked(parts, guest, [object], new Map(), end.signal), { name: "AbortError" });
  assert.deepEqual(written, []);
});

test("a restore is not confirmed after the guest has left the node that did it", async () => {
  const confirmed = async (restoredOn, guestOn) => {
    const guest = { metadata: { name: "web1" }, status: { vmid: 100, nodeName: guestOn } };
    const client = { get: async () => guest, applyStatus: async (_, object) => object };
    const parts = {
      node: "n2",
      clock: systemClock,
      host: { readFile: async () => undefined },
      client,
      locks: new GuestLocks(systemClock),
      finalSync() {},
    };
    const status = { nodeName: "n2", restore: { request: 1, state: "Succeeded", nodeName: restoredOn } };
    const objects = [{ metadata: { name: "before", namespace: "lab", uid: "u" }, spec: { restoreRequest: 1 }, status }];
    await restoreAsAsked(parts, guest, objects, new Map(), new AbortController().signal);
    return objects[0].status.restore.state;
  };
  const states = [await confirmed("n2", "n2"), await confirmed("n1", "n2"), await confirmed("n2", "n3")];
  assert.deepEqual(states, ["Succeeded", "Failed", "Failed"]);
});
