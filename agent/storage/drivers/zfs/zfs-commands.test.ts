/** When the driver saves a command, and when it must not. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../../lib/kube/testing/index.ts";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { openStorage } from "../testing/open-storage.ts";
import { ZfsCli } from "./zfs-cli.ts";
import { type Listing, ZfsListings } from "./zfs-listings.ts";

const root = { vmid: 100, volume: "root" };
const ids = Array.from({ length: 20 }, (_, i) => ({ ...root, vmid: 100 + i }));
const stamp = { run: 1, sequence: 1, dataTime: "2026-11-21T00:00:01Z" };
const nameOf = (vmid: number, second: number) => `quorate-${vmid}-0-20261121T00000${second}Z`;
const snapshotOf = (vmid: number, second: number) => `tank/guests/vm-${vmid}-root@${nameOf(vmid, second)}`;

/** Each volume has a held and marked snapshot with GUID 7, and another with GUID 8. */
async function kernelZfs(host: FakeHost) {
  const rows = ids.flatMap(({ vmid }) => [
    `tank/guests/vm-${vmid}-root\twritten\t0\t-`,
    ...["guid\t7\t-", "userrefs\t1\t-", "dev.quorate:newest-on\tn1\tlocal"].map(
      (row) => `${snapshotOf(vmid, 0)}\t${row}`,
    ),
    `${snapshotOf(vmid, 1)}\tguid\t8\t-`,
  ]);
  host.on(["zpool"], "").on(["zfs"], "").on(["zfs", "get"], rows.join("\n"));
  host.on(["zfs", "program"], '{"return": "stored"}');
  const storage = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
  const verbs = () => host.commands.splice(0).map((line) => line.split(" ")[1]);
  await storage.inspect(ids);
  verbs();
  return { storage, replication: storage.replication ?? assert.fail(), verbs };
}

test("a received snapshot gets its stamp and mark before the old mark ends, also without channel programs", async () => {
  using host = new FakeHost();
  const { replication } = await kernelZfs(host);
  const [old, received, json] = [snapshotOf(100, 0), snapshotOf(100, 1), JSON.stringify(stamp)];
  const commit = async () => {
    const receiving = await replication.receive(root, { from: "7", to: "8" });
    await receiving.commit({ job: "100-0", stamp, marks: [{ node: "n1", id: "8" }] });
    return host.commands.splice(0).filter((line) => /^zfs (program|set|inherit) .*@/.test(line));
  };
  const program = `zfs program -j tank - ${received} dev.quorate:stamp ${json} ${received} dev.quorate:newest-on n1 ${old} dev.quorate:newest-on `;
  assert.deepEqual(await commit(), [program]);
  for (const failure of [{ exitCode: 1, stderr: "Permission denied" }, '{"return": 28}']) {
    host.on(["zfs", "program"], failure);
    assert.deepEqual(await commit(), [
      program,
      `zfs set dev.quorate:stamp=${json} ${received}`,
      `zfs set dev.quorate:newest-on=n1 ${received}`,
      `zfs inherit dev.quorate:newest-on ${old}`,
    ]);
  }
});

test("two commands list and confirm any number of idle copies; a failure stays with its copy", async () => {
  using host = new FakeHost();
  const { storage, replication, verbs } = await kernelZfs(host);
  const confirm = async (id: typeof root) => {
    await storage.inspect([id], "Batched");
    await replication.stamp(id, stamp, { name: nameOf(id.vmid, 0), id: "7" });
  };
  await Promise.all(ids.map(confirm));
  assert.deepEqual(verbs(), ["get", "program"]);
  host.on(["zfs", "program"], '{"return": "missing"}');
  host.on(["zfs", "set"], (args) => ({ exitCode: Number(args.includes(snapshotOf(101, 0))) }));
  const outcomes = await Promise.allSettled(ids.map(confirm));
  assert.deepEqual(
    ids.filter((_, i) => outcomes[i]?.status === "rejected"),
    [ids[1]],
  );
});

test("the GUID of a snapshot without a hold is read again before it is destroyed", async () => {
  using host = new FakeHost();
  const { replication } = await kernelZfs(host);
  host.on(["zfs", "get"], `${snapshotOf(100, 1)}\tguid\t9\t-`);
  await assert.rejects(replication.discard(root, "100-0", [{ name: nameOf(100, 1), id: "8" }]), { reason: "NotOurs" });
});

test("an observation needs no query only if all transaction groups since the last one were empty", async () => {
  using host = new FakeHost();
  const { replication, verbs } = await kernelZfs(host);
  const observe = async (...rows: string[]) => {
    const text = ["txg birth state ndirty nread nwritten reads", ...rows].join("\n");
    await host.writeFileAtomic("/proc/spl/kstat/zfs/tank/txgs", text, { mode: 0o644, untilReset: true });
    await replication.observe?.(ids);
    return verbs();
  };
  const last = "5 50 C 9 0 9";
  await observe(last);
  assert.deepEqual(await observe(last, "6 60 C 0 9 0", "7 70 O 0 0 0"), ["sync"]);
  for (const rows of [
    [last, "6 60 C 0 0 9", "7 70 C 0 0 0"],
    [last, "6 60 C 9 0 0"],
    [last, "6 60 S 0 0 0"],
    [last, "7 70 C 0 0 0"],
    ["5 51 C 0 0 0", "6 60 C 0 0 0"],
    [],
  ]) {
    await observe(last);
    assert.deepEqual(await observe(...rows), ["sync", "get"], rows.join());
  }
});

test("a listing is dropped by an unknown or failed change, by one that overlaps its query, and by age", async () => {
  const clock = new ManualClock();
  const listings = new ZfsListings(clock);
  const nothing = async () => {};
  const list = async (during = nothing) =>
    void (await listings.record(["p/a"], () => during().then((): Listing => new Map([["p/a", new Map()]]))));
  const hold = (work = nothing) => listings.change(["p/a@1"], work, () => {});
  const survives = async (event: () => Promise<unknown>) => {
    await list();
    await event();
    return listings.recent("p/a") !== undefined;
  };
  assert.ok(await survives(() => hold(async () => assert.equal(listings.recent("p/a"), undefined))));
  assert.ok(await survives(() => listings.change(["p/b@1"], nothing)));
  for (const event of [
    () => listings.change(["p/a#1"], nothing),
    () => listings.change("All", nothing),
    () => assert.rejects(hold(() => Promise.reject(new Error("failed")))),
    () => hold(list),
    () => list(hold),
    () => clock.advance(30_000),
  ])
    assert.equal(await survives(event), false, String(event));
});

test("a rename that only fails to mount a clone again has succeeded", async () => {
  using host = new FakeHost();
  const zfs = ZfsCli.of(host);
  host.on(["zpool"], "").on(["zfs"], "");
  host.on(["zfs", "rename"], { exitCode: 1, stderr: "cannot mount '/tank/clone': directory is not empty" });
  host.on(["zfs", "get"], "tank/new\tguid\t7\t-");
  await zfs.rename("tank/old", "tank/new");
  host.on(["zfs", "get"], "tank/old\tguid\t7\t-");
  await assert.rejects(zfs.rename("tank/old", "tank/new"), /cannot mount/);
});
