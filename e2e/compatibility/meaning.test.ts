/** Today's rules draw the same conclusions from the data of 0.3.0 as that release did. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FakeHost } from "../../agent/host/testing/fake-host.ts";
import { readLedger } from "../../agent/ledger/file.ts";
import { isIncludedIn, SyncCopies } from "../../agent/replication/sync/copies.ts";
import { asStamp } from "../../agent/storage/drivers/stamp.ts";
import * as api from "../../crds/index.ts";
import { disputeOf, missingMirror } from "../../crds/rules/ledger.ts";
import { fixtureOf } from "./fixtures.ts";

const { recovered, hosts, fork } = fixtureOf("bfa8d9cb");

const all = (objects, kind, namespace = "lab") =>
  objects.filter((object) => object.kind === kind && object.metadata.namespace === namespace);
const named = (objects, kind, name, namespace = "lab") =>
  all(objects, kind, namespace).find(({ metadata }) => metadata.name === name);

async function hostWith({ files }): Promise<FakeHost> {
  const host = new FakeHost();
  for (const [path, text] of Object.entries(files))
    if (/\/(ledger|sync-copies)\//.test(path)) await host.writeFileAtomic(path, text, { mode: 0o600 });
  return host;
}

async function ledgerOf(stored) {
  using host = await hostWith(stored);
  return (await readLedger(host, "lab")).guests;
}

/** The stamp of the newest snapshot of a guest's root volume. */
function lastStamp({ datasets }, vmid) {
  const [, properties] = Object.entries(datasets).findLast(([name]) => name.includes(`/vm-${vmid}-root@`));
  return asStamp(JSON.parse(properties["dev.quorate:stamp"]));
}

function dataOf(objects, guest, nodes, inventories = all(objects, "DiskInventory")) {
  const [cluster] = all(objects, "Cluster");
  const times = inventories.flatMap(({ status }) => status.disks.flatMap(({ dataTime }) => dataTime ?? []));
  const wallMs = Math.max(...times.map((time) => Date.parse(time)));
  return Object.fromEntries(api.dataByNode(guest, nodes, { cluster, inventories, wallMs }));
}

describe("synchronous clones of 0.3.0", () => {
  const reportsOf = (guest) => api.disksOf(guest, named(recovered, "DiskInventory", "n2").status.disks);

  it("a confirmed clone has every write", () => {
    assert.equal(dataOf(recovered, named(recovered, "Guest", "db1"), ["n2"]).n2.is, "Newest");
  });

  it("sealed clones are reported in place of their snapshots, which do not allow their deletion", async () => {
    const guest = named(recovered, "Guest", "db2");
    const snapshot = lastStamp(hosts.n2, guest.status.vmid);
    using host = await hostWith(hosts.n2);
    const copies = new SyncCopies({ host, namespace: "lab" });
    const copy = JSON.parse(hosts.n2.files["/var/lib/quorate/sync-copies/lab.db2.json"]);
    // A reboot would make the time of the clones doubtful.
    host.bootId = async () => copy.bootId;
    assert.equal(JSON.parse(hosts.n2.files["/var/lib/quorate/sync/lab.db2.json"]).state, "Closed");
    assert.equal(isIncludedIn(copy, snapshot), false);

    const recorded = reportsOf(guest);
    const { run, sequence, dataTime, sessionId } = snapshot;
    const ofSnapshots = recorded.map(({ includedSessionIds: _, ...disk }) => ({
      ...disk,
      run,
      sequence,
      dataTime,
      sessionId,
    }));
    assert.deepEqual(recorded.map(api.isSealed), [true, true]);
    assert.deepEqual(await copies.shownIn(ofSnapshots, guest), recorded);
  });

  it("sealed clones may lack writes, but outrank their snapshots", () => {
    const guest = named(recovered, "Guest", "db2");
    const snapshot = lastStamp(hosts.n2, guest.status.vmid);
    const { n2, n3 } = dataOf(recovered, guest, ["n2", "n3"]);
    assert.deepEqual([n2.is, n3.is], ["Older", "Newest"]);
    assert.equal(api.compare({ ...n2, ...n2.chosen }, snapshot), "Descendant");
    assert.ok(n2.time > Date.parse(snapshot.dataTime));
  });
});

describe("mirrors of 0.3.0", () => {
  it("each site tells its peer what the peer has on record", () => {
    for (const [name, epoch] of [
      ["web1", 1],
      ["ct1", 3],
    ])
      for (const [site, peer, role] of [
        ["lab", "west", "Primary"],
        ["west", "lab", "Standby"],
      ]) {
        const statement = api.statementOf(
          named(recovered, "GuestMirror", name, site),
          named(recovered, "Guest", name, site),
        );
        // The receiver adds two fields, and gives the snapshot's name its own vmid.
        const { answers, heardTime, snapshotName, ...heard } = named(recovered, "GuestMirror", name, peer).status.peer;
        assert.partialDeepStrictEqual(statement, { ...heard, role, epoch }, `${name} in ${site}`);
      }
  });

  it("the standby's snapshot has the epoch and the time of its GuestMirror", () => {
    const { vmid, epoch, dataTime, volumes } = named(recovered, "GuestMirror", "web1", "west").status;
    assert.partialDeepStrictEqual(lastStamp(hosts.n4, vmid), { epoch, dataTime, volumes: volumes.length });
  });

  it("a ledger knows the mirror that an etcd restore erases from a Guest", async () => {
    const [guest, entries] = [named(recovered, "Guest", "web1"), await ledgerOf(hosts.n2)];
    assert.equal(missingMirror(guest, entries), undefined);
    const restored = { ...guest, metadata: { ...guest.metadata, annotations: {} } };
    assert.equal(missingMirror(restored, entries), named(recovered, "GuestMirror", "web1").spec.id);
  });
});

describe("a history that an etcd restore forked under 0.3.0", () => {
  const { diverged, renumbered } = fork;
  const [before, after] = [diverged, renumbered].map(({ objects }) => named(objects, "Guest", "web1"));

  it("the ledger's run is abandoned", async () => {
    const entries = await ledgerOf(diverged.hosts.n2);
    assert.ok(entries[0].run.number > before.status.run.number);
    assert.equal(disputeOf(before, entries).is, "Abandoned");
  });

  it("once renumbered, both ledgers agree with the Guest", async () => {
    for (const host of Object.values(renumbered.hosts)) {
      const entries = await ledgerOf(host);
      assert.deepEqual(entries[0].run.fork, after.status.fork);
      assert.equal(disputeOf(after, entries), undefined);
    }
  });

  it("the abandoned disk ranks below a copy of the later run, even one with that run's former number", () => {
    const [disk] = named(diverged.objects, "DiskInventory", "n1").status.disks;
    const copy = {
      metadata: { name: "n3" },
      status: { disks: [{ ...disk, role: "Copy", final: false, sequence: 1 }] },
    };
    const inventories = [...all(renumbered.objects, "DiskInventory"), copy];
    const { n1, n2, n3 } = dataOf(renumbered.objects, after, ["n1", "n2", "n3"], inventories);
    assert.deepEqual([n1.is, n2.is, n3.is], ["Newest", "Older", "Older"]);
    assert.ok(n2.chosen.run > n3.chosen.run && n2.rank < n3.rank);
  });
});
