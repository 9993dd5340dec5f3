import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type Cluster,
  DATA_LOSS_ANNOTATION,
  type Guest,
  type HAResource,
  type ReplicationJob,
  UNKNOWN_TIME,
} from "../../crds/index.ts";
import { dataOf } from "./data-loss.ts";
import { freshness } from "./freshness.ts";
import { limitTo } from "./limit-to.ts";
import type { GuestRecord } from "./step/index.ts";

const at = (minute: number) => Date.parse(`2026-12-24T10:${minute}:00Z`);
const cluster = { spec: { storages: [{ name: "tank", type: "ZFS" }] } } as Cluster;
const nodes = ["n1", "n2", "n3"];
const copies = { n2: at(50), n3: at(20) };
const jobs = Object.entries(copies).map(([nodeName, time]) => {
  const copy = { nodeName, snapshotName: "s", creationTime: new Date(time).toISOString() };
  return { spec: { guestName: "web1" }, status: { copies: [copy] } } as ReplicationJob;
});
const inventories = Object.entries(copies).map(([name, time]) => {
  const copy = { vmid: 100, volume: "root", storageName: "tank", role: "Copy", snapshotName: "s" };
  return { metadata: { name }, status: { disks: [{ ...copy, dataTime: new Date(time).toISOString() }] } };
});

const runEnd = () => "Vanished";

/** A disposable guest whose node was a member until 10:55. */
function web1(
  { limit, accepted, wallMs = at(55) }: { wallMs?: number; limit?: number; accepted?: string } = {},
  own = jobs,
) {
  const annotations = accepted === undefined ? {} : { [DATA_LOSS_ANNOTATION]: accepted };
  const resource = {
    metadata: { name: "web1", namespace: "lab", annotations },
    spec: { failoverPolicy: "PreferAvailability", maxDataAgeSeconds: limit },
    status: { nodeName: "n1", command: { uid: "c1" } },
  } as unknown as HAResource;
  const guest = {
    metadata: { name: "web1" },
    spec: { volumes: [{ name: "root", storageName: "tank", replicate: true }] },
    status: { vmid: 100, lastNodeName: "n1", volumes: [{ name: "root" }] },
  } as unknown as Guest;
  const until = (node: string) => (node === "n1" ? at(55) : 0);
  return {
    resource,
    data: dataOf(resource, guest, own, { cluster, inventories, nodes, ranUntil: until, runEnd, wallMs }),
  };
}

describe("the data of a guest", () => {
  it("may be of any age, or as old as was allowed when its node was lost", () => {
    assert.equal(web1().data.oldestData, 0);
    assert.equal(web1({ limit: 600 }).data.oldestData, at(45));
  });

  it("admit no rejected copy whose time equals that of an accepted one", () => {
    const copy = (rank) => ({ is: "Older", rank, time: at(50), chosen: {} });
    const { data, oldestData } = limitTo({ n2: copy(2), n3: copy(1) }, ({ rank }) => rank === 2);
    assert.deepEqual([data.n2.time >= oldestData, data.n3.time >= oldestData], [true, false]);
  });

  it("is the oldest of all where a clock that was ahead has stamped it", () => {
    const ranks = Object.values(web1({ wallMs: at(30) }).data.data).map(({ rank, time }) => [rank, time]);
    assert.deepEqual(ranks.slice(1), [
      [0, UNKNOWN_TIME],
      [1, at(20)],
    ]);
  });

  it("may be older with a person's consent, which is for one recovery", () => {
    assert.equal(web1({ limit: 60, accepted: "c1" }).data.oldestData, undefined);
    assert.equal(web1({ limit: 60, accepted: "c0" }).data.oldestData, at(54));
  });
});

describe("the copies that a failover may use by default", () => {
  const [START, FAILURE] = ["2026-12-24T10:00:00Z", "2026-12-24T10:54:59Z"];
  /** @param specs those of the jobs to n2, whose copy is 5 minutes old, and to n3, whose copy is 35 minutes old */
  function judged({ specs = [{}, {}], end = "Vanished", spec = {}, state = "Recovery", pool, ready, accepted } = {}) {
    const own = specs.map((each, i) => ({
      metadata: {},
      spec: { guestName: "web1", targetNodeName: nodes[i + 1], schedule: "*/15", ...each },
      status: jobs[i].status,
    }));
    const resource = {
      ...web1({ accepted }).resource,
      spec,
      status: { state, nodeName: "n1", command: { uid: "c1" } },
    };
    const guest = {
      metadata: { name: "web1" },
      spec: { volumes: [{ name: "root", storageName: "tank", replicate: true }] },
      status: {
        vmid: 100,
        lastNodeName: "n1",
        startTime: START,
        volumes: [{ name: "root" }],
        conditions: ready ? [ready] : [],
      },
    };
    const failed = pool
      ? [{ metadata: { name: "n1" }, status: { storages: [{ name: "tank", state: pool, failureTime: FAILURE }] } }]
      : [];
    const places = {
      cluster,
      inventories: [...inventories, ...failed],
      nodes,
      ranUntil: () => at(55),
      reportedUntil: () => at(55),
      runEnd: () => end,
      wallMs: at(55),
    };
    const limits = dataOf(resource, guest, own, places);
    const updated = own.flatMap((job) => (job.spec.suspend ? [] : job.spec.targetNodeName));
    const { reason, message } = freshness(resource, { state, node: "n1" }, limits, () => true, updated);
    return {
      usable: ["n2", "n3"].filter((node) => limits.data[node].time >= (limits.oldestData ?? 0)),
      reason,
      message,
    };
  }
  const usable = (given) => judged(given).usable.join();
  const [suspended, eachMinute] = [{ suspend: true }, { schedule: "*/1" }];

  it("are at most two periods and five minutes old", () => {
    assert.equal(usable(), "n2,n3");
    assert.equal(usable({ specs: [eachMinute, { schedule: "*/10" }] }), "n2");
    assert.equal(usable({ specs: [suspended, { intervalSeconds: 899 }] }), "");
  });

  it("are updated by an active job, or newer than one that is", () => {
    assert.equal(usable({ specs: [{}, suspended] }), "n2");
    assert.equal(usable({ specs: [suspended, {}] }), "n2,n3");
    const unused = { specs: [suspended, suspended], spec: { maxDataAgeSeconds: 86_400 } };
    assert.equal(usable(unused), "");
    assert.match(judged(unused).message, /not updated by an active ReplicationJob.*consent web1 -n lab$/);
    assert.equal(judged({ ...unused, state: "Started", end: "Running" }).reason, "NotReplicated");
  });

  it("obey the lowest maxDataAgeSeconds of the HAResource and the jobs", () => {
    const limited = (ofResource, ofJob) =>
      usable({
        spec: { maxDataAgeSeconds: ofResource },
        specs: [{ ...eachMinute, maxDataAgeSeconds: ofJob }, eachMinute],
      });
    const cases = [[3600], [undefined, 3600], [3600, 600], [600, 3600], [undefined, 60]];
    assert.deepEqual(
      cases.map((both) => limited(...both)),
      ["n2,n3", "n2,n3", "n2", "n2", ""],
    );
  });

  it("need consent unless the guest was running when its host vanished", () => {
    for (const end of ["Stopped", "Running"]) {
      assert.deepEqual([usable({ end }), judged({ end }).reason], ["", "ConsentNeeded"]);
      assert.equal(usable({ end, accepted: "c1" }), "n2,n3");
      assert.equal(usable({ end, spec: { failoverPolicy: "PreferAvailability" } }), "n2,n3");
    }
    assert.equal(judged({ end: "Running", state: "Started" }).reason, "Copied");
    assert.match(
      judged({ end: "Stopped", state: "Stopped" }).message,
      /where the guest has stopped or may have: if n1 is lost/,
    );
  });

  it("need consent while its host is up and its pool has failed", () => {
    const [up, paused] = [
      { end: "Running", state: "Started" },
      { type: "Ready", status: "False", reason: "NoSpace" },
    ];
    assert.equal(judged({ ...up, pool: "Full" }).reason, "Copied");
    for (const failed of [{ pool: "Full", ready: paused }, { pool: "Suspended" }, { pool: "Missing" }]) {
      assert.deepEqual([usable({ ...up, ...failed }), judged({ ...up, ...failed }).reason], ["", "ConsentNeeded"]);
      assert.equal(usable({ ...up, ...failed, accepted: `${START} ${FAILURE}` }), "n2,n3");
      assert.equal(usable({ ...up, ...failed, accepted: `${START} ${START}` }), "", "that was an earlier failure");
    }
    assert.equal(usable({ end: "Stopped", accepted: `${START} ${FAILURE}` }), "", "the pool has recovered since");
  });
});

describe("a volume whose disk is on another node than the guest ran on", () => {
  const leftBehind = (entry, { nodeName = "n1", hotPlug = "Enabled", names = ["root", "data"] } = {}) => {
    const guest = {
      metadata: { name: "web1" },
      spec: { machine: { hotPlug }, volumes: names.map((name) => ({ name, storageName: "tank", replicate: true })) },
      status: {
        nodeName,
        lastNodeName: "n1",
        volumes: [{ name: "root" }, { name: "data", lastNodeName: "n2", ...entry }],
      },
    };
    const places = { cluster, inventories: [], nodes, ranUntil: () => at(55), runEnd, wallMs: at(55) };
    return dataOf(web1().resource, guest, jobs, places).leftBehind?.node;
  };

  it("blocks a failover if the next start needs it", () => {
    assert.deepEqual([leftBehind({}), leftBehind({ detached: true }, { hotPlug: "Disabled" })], ["n2", "n2"]);
  });

  it("blocks none if it is removed, unused or detached", () => {
    assert.equal(leftBehind({}, { names: ["root"] }), undefined);
    assert.equal(leftBehind({ unused: true }), undefined);
    for (const nodeName of ["n1", "n2"]) assert.equal(leftBehind({ detached: true }, { nodeName }), undefined);
  });
});

describe("a guest on a failed storage", () => {
  const time = (minute) => new Date(at(minute)).toISOString();
  const oldest = (states, ready = { status: "True", lastTransitionTime: time(10) }, others = {}) => {
    const storages = states.map((state, i) => ({
      name: `s${i}`,
      state,
      ...(state !== "Available" && { failureTime: time(50) }),
    }));
    const guest = {
      metadata: { name: "web1" },
      spec: { volumes: storages.map(({ name }) => ({ name, storageName: name })) },
      status: { lastNodeName: "n1", startTime: time(10), conditions: [{ type: "Ready", ...ready }] },
    };
    const inventories = [{ metadata: { name: "n1" }, status: { storages } }];
    const times = { ranUntil: () => at(55), reportedUntil: () => at(55) - 10_000, wallMs: at(55) };
    const places = { cluster, inventories, nodes, runEnd, ...times, ...others };
    return dataOf(web1({ limit: 60 }).resource, guest, [], places).oldestData;
  };
  const downSince = (minute, reason = "NoSpace") => ({ status: "False", reason, lastTransitionTime: time(minute) });

  it("loses no writes after all its storages were suspended, or after it ceased to work", () => {
    assert.equal(oldest(["Suspended"]), at(49));
    assert.equal(oldest(["Full"], downSince(52)), at(51));
    assert.equal(oldest(["Missing", "Available"], downSince(51, "IOError")), at(50));
  });

  it("may have resumed writing if the report of the failure is outdated", () => {
    const restored = (minute) => ({
      cluster: { ...cluster, status: { conditions: [{ type: "StoreWentBack", lastTransitionTime: time(minute) }] } },
    });
    for (const outdated of [{ reportedUntil: () => at(54) }, { reportedUntil: () => -Infinity }, restored(55)])
      for (const ready of [undefined, downSince(52)]) assert.equal(oldest(["Suspended"], ready, outdated), at(54));
    assert.equal(oldest(["Suspended"], undefined, restored(54)), at(49));
  });

  it("may still write otherwise", () => {
    for (const states of [["Full"], ["Missing"], ["Suspended", "Available"]]) assert.equal(oldest(states), at(54));
    assert.equal(oldest(["Available"], downSince(20)), at(54));
    assert.equal(oldest(["Missing"], downSince(20, "ProbeFailed")), at(54));
  });
});

describe("the condition Fresh", () => {
  const fresh = (
    limit: number | undefined,
    state: string,
    online: readonly string[] = ["n1", "n2", "n3"],
    updated = nodes,
  ) => {
    const { resource, data } = web1(limit === undefined ? {} : { limit });
    const found = freshness(
      resource,
      { state, node: "n1" } as GuestRecord,
      data,
      (node) => online.includes(node),
      updated,
    );
    return [found?.status, found?.reason, found?.message];
  };

  it("names a volume that is left out of replication, and the remedy", () => {
    const data = { n2: { is: "NoCopy", volume: { name: "swap", replicate: false } } };
    const { message } = freshness(web1().resource, { state: "Started", node: "n1" }, { data }, () => true, []);
    assert.match(message, /Volume "swap" has replicate: false.*ifMissing: CreateEmpty/);
  });

  it("names the nodes that have a current copy", () => {
    assert.deepEqual(fresh(undefined, "Started"), ["True", "Copied", "n2, n3 have a current copy"]);
    assert.equal(fresh(600, "Started")[2], "n2 has a current copy");
  });

  it("counts a copy that can be forwarded, except to the node of the last run", () => {
    const { resource, data } = web1({ limit: 600 });
    const [mayTake, maySend] = [(node) => node === "n3", () => true];
    const reason = (more) =>
      freshness(resource, { state: "Started", node: "n1" }, { ...data, ...more }, mayTake, nodes, maySend).reason;
    assert.deepEqual([reason({ ranOn: "n1" }), reason({ ranOn: "n3" })], ["Copied", "TooOld"]);
    assert.equal(reason({ data: { ...data.data, n3: { ...data.data.n3, isOutdated: true } } }), "TooOld");
  });

  it("warns before its node is lost: there is no copy, or only old ones", () => {
    assert.deepEqual(fresh(undefined, "Started", ["n1"]).slice(0, 2), ["False", "NoCopy"]);
    assert.match(fresh(undefined, "Started", ["n1"])[2], /There is a copy on n2, n3, where it cannot start now/);
    assert.deepEqual(fresh(60, "Started").slice(0, 2), ["False", "TooOld"]);
    assert.equal(fresh(600, "Started", ["n1", "n3"])[1], "TooOld", "the newer copy is on a node that is off");
  });

  it("counts only copies that a job updates, until the node is lost", () => {
    assert.equal(fresh(undefined, "Started", nodes, ["n3"])[2], "n3 has a current copy");
    assert.deepEqual(fresh(undefined, "Started", nodes, []).slice(0, 2), ["False", "NotReplicated"]);
    assert.match(fresh(undefined, "Started", nodes, ["n4"])[2], /the copy on n4 is missing/);
    assert.equal(fresh(undefined, "Recovery", nodes, [])[1], "Copied");
  });

  it("says how to accept the loss", () => {
    const [, reason, message] = fresh(60, "Recovery");
    assert.equal(reason, "ConsentNeeded");
    assert.match(message ?? "", /copy, on n2, dates from 2026-12-24T10:50:00Z.*kubectl quorate consent web1 -n lab$/);
  });

  it("is not there for a guest that finds its data everywhere", () => {
    const { resource } = web1();
    assert.equal(
      freshness(resource, { state: "Started", node: "n1" } as GuestRecord, {}, () => true, []),
      undefined,
    );
  });
});
