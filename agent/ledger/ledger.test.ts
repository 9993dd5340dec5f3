import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  BEAT_ANNOTATION,
  disputeOf,
  HOST_OFF_ANNOTATION,
  LEDGER_ANNOTATION,
  MIRROR_ANNOTATION,
  missingSuccessors,
  parseLedger,
  WITHOUT_PEER_ANNOTATION,
} from "../../crds/index.ts";
import { ManualClock } from "../../lib/kube/testing/index.ts";
import { Ledger, Witnesses } from "./index.ts";

const PATH = "/var/lib/quorate/ledger/lab.json";
const FORMER_PATH = "/var/lib/quorate/mirrored/lab.releases.json";
const guest = ({ uid = "g1", run = 1, annotations = {} } = {}) => ({
  metadata: { uid, name: "web1", annotations },
  status: { lastNodeName: `n${run}`, run: { number: run } },
});
const mirrored = guest({ annotations: { [MIRROR_ANNOTATION]: "m" } });
const released = (value) => guest({ annotations: { [WITHOUT_PEER_ANNOTATION]: value } });

/** Boots a host with these files, which then sees each revision of a Guest. */
async function boot(files, ...revisions) {
  let guests = revisions.slice(0, 1);
  const ledger = new Ledger({
    namespace: "lab",
    clock: new ManualClock(),
    log: { error: () => {} },
    caches: { guests: () => guests, resources: () => files.resources ?? [], cluster: () => undefined },
    host: {
      readFile: async (path) => files[path],
      writeFileAtomic: async (path, text) => {
        if (files.isFull) throw new Error("disk full");
        files[path] = text;
      },
      folders: { make: async () => {} },
    },
  });
  await ledger.load();
  for (const revision of revisions) {
    guests = [revision];
    await ledger.save();
  }
  return ledger;
}

const publishedBy = (ledger) => parseLedger(ledger.annotations()[LEDGER_ANNOTATION]);

function renew(ledger) {
  const lease = { metadata: { annotations: { ...ledger.annotations(), [BEAT_ANNOTATION]: "b:1" } } };
  assert.equal(ledger.observeLease(lease), false);
  return lease;
}

describe("the ledger", () => {
  it("publishes a later run after a reboot, but not for a recreated Guest", async () => {
    const files = {};
    assert.deepEqual(publishedBy(await boot(files, guest(), guest({ run: 2 }))), []);
    assert.deepEqual(publishedBy(await boot(files, guest({ uid: "g2" }))), []);
    assert.deepEqual(publishedBy(await boot(files, guest())), [{ uid: "g1", run: { number: 2, nodeName: "n2" } }]);
  });

  it("publishes the uids and the last run of a restored Guest's successors, until it has them", async () => {
    const adopted = (uid, run, ...adoptedFrom) => {
      const { metadata, status } = guest({ uid, run });
      return { metadata, status: { ...status, adoptedFrom } };
    };
    const files = {};
    const revisions = [guest({ run: 2 }), adopted("g2", 3, "g1"), adopted("g3", 4, "g2"), adopted("g4", 1, "g3")];
    assert.deepEqual(publishedBy(await boot(files, ...revisions)), []);
    assert.deepEqual(publishedBy(await boot(files, guest({ run: 2 }))), [
      {
        uid: "g1",
        run: { number: 4, nodeName: "n4" },
        successors: ["g4", "g3", "g2"].map((uid) => ({ uid, name: "web1" })),
      },
    ]);
    assert.deepEqual(publishedBy(await boot(files, adopted("g1", 4, "g2", "g3", "g4"))), []);
  });

  it("gives a restored Guest the last run of a renamed successor, but not the disks on which that may still run", async () => {
    const { status } = guest({ run: 2 });
    const renamed = { metadata: { uid: "g2", name: "web2" }, status: { ...status, adoptedFrom: ["g1"] } };
    const entries = publishedBy(await boot({}, guest(), renamed, guest()));
    assert.deepEqual([disputeOf(guest(), entries).run.number, missingSuccessors(guest(), entries)], [2, []]);
  });

  it("tells two histories apart, and compares only numbers if a time is missing", async () => {
    const ran = (lastNodeName, number, day?) => ({
      metadata: { uid: "g1", name: "web1" },
      status: { lastNodeName, run: { number }, historyTime: day && `2026-01-0${day}T00:00:00Z` },
    });
    const correction = async (seen, restored) => {
      return disputeOf(restored, publishedBy(await boot({}, seen, restored)))?.is;
    };
    for (const number of [7, 9]) {
      assert.equal(await correction(ran("n1", 9, 1), ran("n2", number, 2)), "Abandoned");
      assert.equal(await correction(ran("n2", number, 2), ran("n1", 9, 1)), "Rival");
    }
    assert.equal(await correction(ran("n1", 9, 2), ran("n2", 7, 1)), "Later");
    assert.equal(await correction(ran("n1", 9, 1), ran("n2", 10, 2)), undefined);
    assert.equal(await correction(ran("n1", 9), ran("n2", 7, 2)), "Later");
    assert.equal(await correction(ran("n1", 7, 2), ran("n2", 9)), undefined);
    const run = { number: 1, nodeName: "n1", historyTime: "soon" };
    assert.deepEqual(parseLedger(JSON.stringify([{ uid: "g1", run }])), []);
  });

  it("remembers a mirror until a release that is not spent", async () => {
    const files = {};
    const ledger = await boot(files, released("1"), mirrored, released("1"));
    assert.deepEqual(
      [guest(), released("1"), released("2")].map((one) => ledger.isAheadOf(one)),
      [true, true, false],
    );
    assert.deepEqual(publishedBy(await boot(files, released("2"), guest())), []);
  });

  it("recognizes an older Lease after a reboot, also if the disk was full for a while", async () => {
    const files = {};
    const ledger = await boot(files, guest());
    const leases = [renew(ledger), renew(ledger)];
    files.isFull = true;
    await assert.rejects(ledger.save(), /disk full/);
    files.isFull = false;
    await ledger.save();
    const rebooted = await boot(files);
    assert.deepEqual(
      leases.map((lease) => rebooted.observeLease(lease)),
      [true, false],
    );
  });

  const releases = [{ uid: "g1", key: WITHOUT_PEER_ANNOTATION, value: "1", isSpent: true }];
  for (const [title, files] of Object.entries({
    "takes over the spent releases of 0.2.0": {
      [FORMER_PATH]: JSON.stringify({ releases }),
    },
    "trusts no present release if its file is damaged": { [PATH]: "{" },
  }))
    it(title, async () => {
      await boot(files, released("1"));
      const ledger = await boot(files);
      assert.deepEqual(ledger.withoutSpentReleases(released("1")), guest());
      assert.deepEqual(ledger.withoutSpentReleases(released("2")), released("2"));
    });

  it("detects, after a reboot, a restore that revives an unplanned Promotion", async () => {
    const files = {};
    const ledger = await boot(files);
    const observe = async (contactRequest) => {
      ledger.observeMirror("web", { metadata: {}, spec: { id: "m" }, status: { contactRequest } });
      const [, lease] = [renew(ledger), renew(ledger)];
      await ledger.save();
      return lease;
    };
    const backup = await observe("with the Promotion");
    await observe("without it");
    assert.equal((await boot(files)).observeLease(backup), true);
  });

  it("detects, after a reboot, a restore that erases a disarm", async () => {
    const files = {};
    const ledger = await boot(files, guest());
    const observe = async (guarded) => {
      files.resources = [{ metadata: { name: "web1" }, status: { state: "Started", guarded } }];
      await ledger.save();
      const [, lease] = [renew(ledger), renew(ledger)];
      await ledger.save();
      return lease;
    };
    const backup = await observe(true);
    await observe(false);
    assert.equal((await boot(files)).observeLease(backup), true);
  });

  it("ignores invalid entries in a Lease", () => {
    for (const text of [
      "{",
      "{}",
      "null",
      '[null,1,{"uid":"g","run":null},{"uid":"g","run":{"number":1e9,"nodeName":"n"}}]',
    ])
      assert.deepEqual(parseLedger(text), []);
  });
});

it("a gap in renewals restarts the check only with more than two hosts that have joined", () => {
  const isVerifiedWith = (status) => {
    const nodes = [{ votes: 1 }, { votes: 1 }, status].map((status, i) => ({ metadata: { name: `n${i}` }, status }));
    const ledger = { verification: { verifiedBootId: "b" }, setVerification: () => (ledger.verification = {}) };
    const witnesses = new Witnesses({ bootId: "b", ledger, caches: { nodes: () => nodes }, members: () => [] });
    witnesses.expire();
    return witnesses.isVerified;
  };
  assert.deepEqual([{}, { votes: 1 }].map(isVerifiedWith), [true, false]);
});

describe("after a boot, n1", () => {
  const override = (expirationTime) => ({ spec: { quorumOverride: { expirationTime } } });
  for (const [title, given, expected] of [
    ["needs only a majority", { hosts: 3, members: ["n2", "n3"], renewed: ["n2"] }, []],
    [
      "waits for a member that reports a restore",
      { hosts: 3, members: ["n3"], renewed: ["n2", "n3"], restored: "n3" },
      ["n3"],
    ],
    ["waits for the other of two hosts", {}, ["n2"]],
    ["waits for a silent member, even one that is confirmed off", { members: ["n2"], off: "n2@3" }, ["n2"]],
    ["ignores the confirmation of another boot", { off: "n2@2" }, ["n2"]],
    ["ignores an expired override", { cluster: override("1960-01-01T00:00:00Z") }, ["n2"]],
    [
      "waits for a lost member that never reported their ring",
      { members: ["n2"], leaves: true, ringId: "1.5" },
      ["n2"],
    ],
    ["accepts a lost member's report of their ring", { members: ["n2"], leaves: true, ringId: "1.9" }, []],
    ["accepts a confirmation", { off: "n2@3" }, []],
    ["ignores an override from before the boot", { before: override("2999-01-01T00:00:00Z") }, ["n2"]],
    ["accepts an override", { cluster: override("2999-01-01T00:00:00Z") }, []],
    ["does not wait for a host that left first", { verification: { absent: ["n2"] } }, []],
    ["does not wait for an absent host after an upgrade", { verification: {} }, []],
  ])
    it(title, () => {
      const { hosts = 2, members = [], renewed = [], verification = { absent: [] }, off, restored } = given;
      let cluster = given.before;
      const names = ["n1", "n2", "n3"];
      const nodes = names
        .slice(0, hosts)
        .map((name) => ({ metadata: { name, annotations: { [HOST_OFF_ANNOTATION]: off } }, status: { votes: 1 } }));
      const witnesses = new Witnesses({
        node: "n1",
        bootId: "b",
        clock: new ManualClock(),
        ledger: { verification, setVerification: () => {} },
        caches: { nodes: () => nodes, cluster: () => cluster },
        members: () => members,
      });
      witnesses.observe("1.9");
      cluster ??= given.cluster;
      if (given.leaves) members.pop();
      const testimony = (node) => ({
        node,
        ringId: given.ringId,
        term: `${node}@3`,
        isRenewed: renewed.includes(node),
        reportsRestore: node === restored,
      });
      assert.deepEqual(witnesses.verify(names.map(testimony)), expected);
    });
});
