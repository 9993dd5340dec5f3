import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  API_VERSION,
  type Cluster,
  type ClusterNode,
  type Guest,
  type ReplicationJob,
  type ReplicationJobStatus,
} from "../../crds/index.ts";
import { withDefaults } from "../../crds/testing/validate.ts";
import { awaitsSibling, decideJob, type JobsView } from "./jobs.ts";
import { lateFrom } from "./lateness.ts";
import { COPIES_REMOVED, decideRelease } from "./removal.ts";

const created = "2026-11-21T00:00:00Z";
const meta = (name: string) => ({ name, namespace: "lab", creationTimestamp: created, generation: 1 });
const cluster = (storages: object[] = [{ name: "tank", type: "ZFS", dataset: "tank/guests" }]): Cluster => ({
  apiVersion: API_VERSION,
  kind: "Cluster",
  metadata: meta("lab"),
  ...defaulted<Cluster>("Cluster", { spec: { links: [{ network: "10.6.0.0/24" }], storages } }),
});
const node = (name: string, agentReady = true): ClusterNode => ({
  apiVersion: API_VERSION,
  kind: "ClusterNode",
  metadata: meta(name),
  ...defaulted<ClusterNode>("ClusterNode", { spec: {} }),
  status: {
    nodeId: Number(name.slice(1)),
    conditions: [
      {
        type: "AgentReady",
        status: agentReady ? "True" : "False",
        reason: "R",
        message: "",
        lastTransitionTime: created,
      },
    ],
  },
});
const guest = (spec: object = {}, name = "web1", nodeName = "n1"): Guest => ({
  apiVersion: API_VERSION,
  kind: "Guest",
  metadata: meta(name),
  ...defaulted<Guest>("Guest", {
    spec: {
      service: { unit: "x.service" },
      volumes: [{ name: "root", storageName: "tank", size: "1Gi" }],
      ...spec,
    },
  }),
  status: { vmid: 100, nodeName },
});
const job = (status?: ReplicationJobStatus, spec: object = {}): ReplicationJob => {
  const { targetNodeName = "n2" } = spec as { targetNodeName?: string };
  return {
    apiVersion: API_VERSION,
    kind: "ReplicationJob",
    metadata: meta(`web1.${targetNodeName}`),
    ...defaulted<ReplicationJob>("ReplicationJob", {
      spec: { guestName: "web1", targetNodeName, ...spec },
    }),
    ...(status ? { status } : {}),
  };
};
const wallMs = Date.parse("2026-11-21T00:07:00Z");
const world = (changes: Partial<JobsView> = {}): JobsView => ({
  cluster: cluster(),
  nodes: [node("n1"), node("n2"), node("n3")],
  guests: [guest()],
  jobs: [],
  wallMs,
  ...changes,
});
const decide = (one: ReplicationJob, changes: Partial<JobsView> = {}) =>
  decideJob(one, world({ jobs: [one], ...changes }));
const ready = (one: ReplicationJob, changes: Partial<JobsView> = {}) => {
  const found = decide(one, changes).status.conditions?.[0];
  return `${found?.status} ${found?.reason}: ${found?.message}`;
};

describe("two jobs for one guest and target", () => {
  const hyphenated = (one: ReplicationJob) => ({ ...one, metadata: meta(one.metadata.name.replace(".", "-")) });
  const settled = (one: ReplicationJob, changes: Partial<JobsView>) => ({
    ...one,
    status: decide(one, changes).status,
  });

  test("only one gets the id: the one that has it, or else the older", () => {
    const ids = (...jobs: ReplicationJob[]) => jobs.map((one) => decide(one, { jobs }).status.jobId);
    assert.deepEqual(ids(job(), hyphenated(job())), [undefined, "100-2"]);
    assert.deepEqual(ids(job({ jobId: "100-2" }), hyphenated(job())), ["100-2", undefined]);
    assert.deepEqual(ids(job({ jobId: "100-2" }), hyphenated(job({ jobId: "100-2" }))), [undefined, "100-2"]);
  });

  test("the duplicate names the other, promises no copy, and takes over its reversed direction", () => {
    const guests = [guest({}, "web1", "n2")];
    const original = job({ jobId: "100-2", sourceNodeName: "n2", targetNodeName: "n1" });
    const jobs = [original, hyphenated(job())];
    assert.match(ready(hyphenated(job()), { guests, jobs }), /^False DuplicateJob: job "web1.n2" already replicates/);
    const duplicate = settled(hyphenated(job()), { guests, jobs });
    assert.deepEqual([duplicate.status.sourceNodeName, lateFrom(duplicate, Infinity)], [undefined, undefined]);
    assert.match(ready(duplicate, { guests }), /^True Scheduled: from n2 to n1/);
  });

  test("a reversed job does not wait for a duplicate to take over its target", () => {
    const heir = job({ jobId: "100-3", sourceNodeName: "n3", targetNodeName: "n1" }, { targetNodeName: "n3" });
    const twin = hyphenated(job(undefined, { targetNodeName: "n3" }));
    const reversed = job({ jobId: "100-2", sourceNodeName: "n2", targetNodeName: "n1" });
    const jobs = [settled(twin, { jobs: [twin, heir] }), heir, reversed];
    assert.equal(awaitsSibling(reversed, world({ guests: [guest({}, "web1", "n3")], jobs })), false);
  });
});

describe("a valid job", () => {
  test("that was reversed finds its target by the disks, after an adoption", () => {
    const holding = (name, run, uid = "old") => ({
      metadata: meta(name),
      status: { disks: [{ vmid: 100, uid, role: "Copy", run }] },
    });
    const inventories = [holding("n1", 1), holding("n2", 2), holding("n3", 2), holding("n4", 9, "stranger")];
    const moved = guest({}, "web1", "n2");
    const adopted = { ...moved, status: { ...moved.status, adoptedFrom: ["old"] } };
    assert.match(ready(job(), { guests: [adopted], inventories }), /^True Scheduled: from n2 to n3/);
    assert.match(ready(job(), { guests: [moved], inventories }), /TargetIsSource/);
  });
  test("has its id, both ends, and is due at once when it is new", () => {
    const { status, state } = decide(job());
    const { jobId, sourceNodeName, targetNodeName, nextSyncTime } = status;
    assert.deepEqual(
      { jobId, sourceNodeName, targetNodeName, nextSyncTime, state },
      { jobId: "100-2", sourceNodeName: "n1", targetNodeName: "n2", nextSyncTime: created, state: "Idle" },
    );
    assert.equal(ready(job()), "True Scheduled: from n1 to n2");
  });
  test("runs next by its schedule and its own delay, counted from the last try, in its time zone", () => {
    assert.equal(
      decide(job({ lastAttemptTime: "2026-11-21T00:16:10Z", state: "Idle" })).status.nextSyncTime,
      "2026-11-21T00:30:18Z",
    );
    const vienna = job(
      { lastAttemptTime: "2026-11-21T00:16:10Z", state: "Idle" },
      { schedule: "3:00", timeZone: "Europe/Vienna" },
    );
    assert.equal(decide(vienna).status.nextSyncTime, "2026-11-21T02:00:18Z");
  });
  test("reports the schedule's warnings", () =>
    assert.match(ready(job(undefined, { schedule: "*/00" })), /True Scheduled: .*repeats nothing/));
});

describe("a failed job", () => {
  const failed = job({
    lastAttemptTime: "2026-11-21T00:00:00Z",
    failCount: 2,
    state: "Failed",
    lastRun: { outcome: "Failed", reason: "NoSpace", message: "tank is full" },
  });
  test("is tried again after its delay, and Ready says why it failed", () => {
    assert.equal(decide(failed).status.nextSyncTime, "2026-11-21T00:10:00Z");
    assert.equal(
      ready(failed),
      "False NoSpace: 2 runs in a row failed, the last with NoSpace: tank is full; it is tried again at 2026-11-21T00:10:00Z",
    );
  });
  test("is retried within seconds if the guest has left the node on which it failed", () => {
    const next = (sourceNodeName: string) =>
      decide(job({ ...failed.status, lastRun: { ...failed.status?.lastRun, sourceNodeName } })).status.nextSyncTime;
    assert.deepEqual([next("n1"), next("n2")], ["2026-11-21T00:10:00Z", "2026-11-21T00:00:05Z"]);
  });
  test("waits for its target", () => {
    const nodes = [node("n1"), node("n2", false)];
    assert.equal(decide(failed, { nodes }).status.nextSyncTime, undefined);
    assert.match(ready(failed, { nodes }), /False TargetOffline: .* tried again when n2 is back/);
  });
});

describe("a suspended job", () => {
  test("has no next time; its state comes and goes with the suspension, but not over a run", () => {
    const suspended = (state?: "Idle" | "Running" | "Suspended" | "Failed") =>
      decide(job(state ? { state } : {}, { suspend: true }));
    assert.equal(suspended().status.nextSyncTime, undefined);
    assert.deepEqual(
      [suspended().state, suspended("Failed").state, suspended("Running").state, suspended("Suspended").state],
      ["Suspended", "Suspended", undefined, undefined],
    );
    assert.equal(decide(job({ state: "Suspended" })).state, "Idle");
    assert.equal(decide(job({ state: "Suspended", failCount: 1, lastAttemptTime: created })).state, "Failed");
    assert.equal(decide(job({ state: "Idle" })).state, undefined, "the agent's");
  });
});

describe("a job that cannot run says why", () => {
  const shared = { name: "nfs", type: "Directory", path: "/srv/nfs", shared: true };
  const cases: [string, ReplicationJob, Partial<JobsView>, RegExp][] = [
    ["no cluster", job(), { cluster: undefined }, /ClusterNotFound: no Cluster in namespace "lab"/],
    [
      "no guest",
      job(),
      { guests: [] },
      /GuestNotFound: no Guest "web1" in namespace "lab"; apply it first, or delete this job/,
    ],
    ["guest without node", job(), { guests: [{ ...guest(), status: {} }] }, /GuestUnbound/],
    [
      "two guests of one vmid",
      job(),
      { guests: [guest(), guest({}, "web2")] },
      /VmidNotUnique: Guests "web1" and "web2" both have vmid 100/,
    ],
    ["to its own node", job(undefined, { targetNodeName: "n1" }), {}, /TargetIsSource: Guest "web1" lives on "n1"/],
    [
      "no such target",
      job(undefined, { targetNodeName: "n9" }),
      {},
      /TargetNotFound: no ClusterNode "n9" in namespace "lab"/,
    ],
    [
      "unknown storage",
      job(),
      { cluster: cluster([]) },
      /StorageNotFound: volume "root" of Guest "web1" is on storage "tank"/,
    ],
    [
      "storage not on the target",
      job(),
      { cluster: cluster([{ name: "tank", type: "ZFS", dataset: "t/g", nodeNames: ["n1"] }]) },
      /StorageMissing: "n2" does not have storage "tank"/,
    ],
    [
      "nothing to replicate",
      job(),
      { cluster: cluster([shared]), guests: [guest({ volumes: [{ name: "root", storageName: "nfs", size: "1Gi" }] })] },
      /NothingToReplicate/,
    ],
    [
      "a bad schedule",
      job(undefined, { schedule: "*/25:00" }),
      {},
      /ScheduleRefused: schedule "\*\/25:00" at position 3: repetition 25/,
    ],
    ["a schedule that never fires", job(undefined, { schedule: "02-30" }), {}, /ScheduleRefused: .*never fires/],
    [
      "a bad time zone",
      job(undefined, { timeZone: "Mars/Olympus", schedule: "12-24" }),
      {},
      /ScheduleRefused: time zone "Mars\/Olympus" is unknown/,
    ],
    [
      "a bad time zone, every day",
      job(undefined, { timeZone: "Mars/Olympus" }),
      {},
      /ScheduleRefused: time zone "Mars\/Olympus" is unknown/,
    ],
    ["source without agent", job(), { nodes: [node("n1", false), node("n2")] }, /SourceOffline/],
  ];
  for (const [name, one, changes, message] of cases) {
    test(name, () => {
      assert.match(ready(one, changes), /^False /);
      assert.match(ready(one, changes), message);
      if (name !== "source without agent") assert.equal(decide(one, changes).status.nextSyncTime, undefined);
    });
  }
});

describe("a job reverses when its guest moves", () => {
  const ends = (one: ReplicationJob, nodeName: string, siblings: ReplicationJob[] = []) => {
    const { status } = decide(one, { guests: [guest({}, "web1", nodeName)], jobs: [one, ...siblings] });
    return `${status.sourceNodeName} -> ${status.targetNodeName}`;
  };
  test("when the guest moved to the target, to where it came from, and stays so", () => {
    assert.equal(ends(job({ sourceNodeName: "n1", targetNodeName: "n2" }), "n2"), "n2 -> n1");
    assert.equal(ends(job({ sourceNodeName: "n2", targetNodeName: "n1" }), "n2"), "n2 -> n1");
    assert.equal(ends(job({ sourceNodeName: "n2", targetNodeName: "n1" }), "n1"), "n1 -> n2");
    assert.match(
      ready(job({ sourceNodeName: "n1" }), { guests: [guest({}, "web1", "n2")] }),
      /from n2 to n1, in the other direction/,
    );
  });
  test("the other jobs continue from the new node", () =>
    assert.equal(ends(job({ sourceNodeName: "n1" }, { targetNodeName: "n3" }), "n2"), "n2 -> n3"));
  test("never to a node that another job of the guest copies to", () => {
    // The guest went n1 -> n2 -> n3.
    const toN2 = job({ sourceNodeName: "n2", targetNodeName: "n1" });
    const toN3 = job({ sourceNodeName: "n2", targetNodeName: "n3" }, { targetNodeName: "n3" });
    assert.equal(ends(toN2, "n3", [toN3]), "n3 -> n2");
    assert.equal(ends(toN3, "n3", [toN2]), "n3 -> n1");
  });
  test("and reverses again only when another job has taken over the node that it alone names", () => {
    const toN2 = job({ sourceNodeName: "n2", targetNodeName: "n1" });
    const waiting = (sourceNodeName, targetNodeName) => {
      const jobs = [toN2, job({ sourceNodeName, targetNodeName }, { targetNodeName: "n3" })];
      return jobs.map((one) => awaitsSibling(one, world({ guests: [guest({}, "web1", "n3")], jobs })));
    };
    assert.deepEqual(waiting("n2", "n3"), [true, false]);
    assert.deepEqual(waiting("n3", "n1"), [false, false]);
  });
});

describe("a deleted job", () => {
  const deleted = (status?: ReplicationJobStatus, spec: object = {}) => {
    const one = job(status, spec);
    return { ...one, metadata: { ...one.metadata, deletionTimestamp: "2026-11-21T00:07:00Z" } };
  };
  const ran = { sourceNodeName: "n1", targetNodeName: "n2", lastAttemptTime: created };
  const nodes = [node("n1"), node("n2")];
  const answer = (status: "True" | "False") => ({
    conditions: [{ type: COPIES_REMOVED, status, reason: "R", message: "", lastTransitionTime: created }],
  });
  test("is removed at once when there are no copies, or they are retained", () => {
    assert.deepEqual(decideRelease(deleted({ sourceNodeName: "n1" }), nodes, wallMs, undefined), { release: true });
    assert.deepEqual(decideRelease(deleted(ran, { removalPolicy: "Keep" }), nodes, wallMs, undefined), {
      release: true,
    });
  });
  test("waits for the agent that removes them", () => {
    assert.deepEqual(decideRelease(deleted(ran), nodes, wallMs, undefined), { release: false, requeueAfterMs: 5_000 });
    assert.deepEqual(decideRelease(deleted(ran), nodes, wallMs + 5_000, undefined), {
      release: false,
      requeueAfterMs: 30_000,
    });
    assert.equal(
      decideRelease(deleted({ ...ran, ...answer("False") }), nodes, wallMs + 3_600_000, undefined).release,
      false,
    );
    assert.deepEqual(decideRelease(deleted({ ...ran, ...answer("True") }), nodes, wallMs, undefined), {
      release: true,
    });
  });
  test("stops waiting after a timeout, and reports the remaining copies", () => {
    assert.deepEqual(decideRelease(deleted(ran), nodes, wallMs + 35_000, undefined), {
      release: true,
      left: "the agent of n1 did not remove them",
    });
    assert.deepEqual(decideRelease(deleted(ran), [node("n1")], wallMs, undefined), {
      release: true,
      left: "n2 is no node of the cluster any more",
    });
  });
  test("leaves its copies when it is deleted with other objects", () => {
    const kept = 'Guest "web1" is being deleted';
    assert.deepEqual(decideRelease(deleted(ran), nodes, wallMs, kept), { release: true, left: kept });
    const removing = deleted({ ...ran, ...answer("False") });
    assert.deepEqual(decideRelease(removing, nodes, wallMs, kept), { release: true, left: kept });
  });
  test("has no next time", () => assert.equal(decide(deleted(ran)).status.nextSyncTime, undefined));
});

/** The spec as the API server would store it. */
function defaulted<T extends { spec: object }>(kind: string, object: { spec: object }): Pick<T, "spec"> {
  return withDefaults(kind, object) as Pick<T, "spec">;
}

describe("the id of a job", () => {
  const away = { nodes: [node("n1")] };
  test("stays while its node is unreachable, and when the guest lives there", () => {
    assert.equal(decide(job({ jobId: "100-2" }), away).status.jobId, "100-2");
    assert.equal(decide(job(), { guests: [guest({}, "web1", "n2")] }).status.jobId, "100-2");
  });
  test("is missing until its node has one", () => {
    const { nodeId: _, ...status } = node("n2").status ?? {};
    const nodes = [node("n1"), { ...node("n2"), status }];
    assert.match(ready(job(), { nodes }), /^False Preparing: ClusterNode "n2" has no node id yet/);
    assert.equal(decide(job(), { nodes }).status.jobId, undefined);
  });
});

describe("a job avoids needless delays", () => {
  const later = { wallMs: Date.parse("2026-11-21T01:00:00Z") };
  const failed = (lastAttemptTime: string, reason: string, failCount = 1, view = {}) =>
    decide(job({ lastAttemptTime, failCount, lastRun: { outcome: "Failed", reason } }), view).status.nextSyncTime;

  test("it is tried at once when its target is back, and again while that does not receive yet", () => {
    assert.equal(failed("2026-11-20T23:59:00Z", "NetworkUnreachable", 9), created);
    assert.equal(failed("2026-11-21T00:00:01Z", "NetworkUnreachable", 10), "2026-11-21T00:00:06Z");
    assert.equal(failed("2026-11-21T00:01:00Z", "NetworkUnreachable", 11), "2026-11-21T00:02:00Z");
    assert.equal(failed("2026-11-21T01:00:00Z", "NetworkUnreachable", 17, later), "2026-11-21T01:30:00Z");
    assert.equal(failed(created, "TargetNotReady", 7), "2026-11-21T00:00:05Z");
  });

  test("a connection that broke is tried again in seconds, then less and less often", () => {
    assert.equal(failed("2026-11-21T00:05:00Z", "ConnectionLost"), "2026-11-21T00:05:05Z");
    assert.equal(failed("2026-11-21T00:05:00Z", "NetworkUnreachable", 4), "2026-11-21T00:05:40Z");
  });

  test("a transient refusal by the target is retried within seconds at first", () => {
    for (const reason of ["NotOwner", "NotAllowed", "TooManyConnections", "ApiServerTimeout"])
      assert.equal(failed("2026-11-21T00:05:00Z", reason), "2026-11-21T00:05:05Z");
    assert.equal(failed("2026-11-21T00:05:00Z", "NotOwner", 7), "2026-11-21T00:10:00Z");
    assert.equal(failed("2026-11-21T01:00:00Z", "NotOwner", 10, later), "2026-11-21T01:30:00Z");
    assert.equal(failed("2026-11-21T00:05:00Z", "NoSpace"), "2026-11-21T00:10:00Z");
  });

  test("a try in the future counts as now, and the condition says whose clock is ahead", () => {
    const lastAttemptTime = "2036-01-01T00:00:00Z";
    assert.equal(decide(job({ lastAttemptTime })).status.nextSyncTime, "2026-11-21T00:15:00Z");
    assert.equal(failed(lastAttemptTime, "NoSpace"), "2026-11-21T00:15:00Z");
    assert.match(ready(job({ lastAttemptTime })), /^False ClockAhead: .*the clock of n1 is ahead/);
  });
});
