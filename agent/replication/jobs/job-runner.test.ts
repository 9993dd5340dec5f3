import assert from "node:assert/strict";
import { beforeEach, describe, test } from "node:test";
import {
  API_VERSION,
  type Cluster,
  type Condition,
  type Guest,
  type ReplicationJob,
  type ReplicationJobStatus,
} from "../../../crds/index.ts";
import { withDefaults } from "../../../crds/testing/validate.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { KubeClient } from "../../../lib/kube/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { until } from "../../../lib/kube/testing/until.ts";
import { processLog } from "../../../lib/log.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { GuestLocks, TransferSlots } from "../../runtime/index.ts";
import { JobRunner } from "./job-runner.ts";
import { FakeCopies, root } from "./testing/jobs.ts";

/** The agent of n1 with one guest, and other nodes that take what they are sent. */
class Lab extends FakeCopies {
  readonly clock = new ManualClock();
  readonly written: ReplicationJobStatus[] = [];
  job: ReplicationJob = job();
  guest: Guest | undefined = guest();
  cluster: Cluster | undefined = cluster();
  readonly locks = new GuestLocks(this.clock);
  fails: QuorateError | undefined;
  /** Delays the API server's reply to a progress update. */
  progressWritten: Promise<void> | undefined;
  isApiAway = false;
  readonly runner: JobRunner;

  others: ReplicationJob[] = [];

  constructor() {
    super();
    const client = {
      applyStatus: async (_: unknown, { metadata, status = {} }: ReplicationJob) => {
        if (this.isApiAway) throw new Error("no answer");
        if (status.progress !== undefined) await this.progressWritten;
        this.written.push(status);
        if (metadata.name !== this.job.metadata.name) return { metadata, status };
        const { jobId, sourceNodeName, targetNodeName, nextSyncTime } = this.job.status ?? {};
        const controllers = Object.fromEntries(
          Object.entries({ jobId, sourceNodeName, targetNodeName, nextSyncTime }).filter(
            ([, value]) => value !== undefined,
          ),
        );
        const theirs = this.job.status?.conditions?.filter(({ type }) => type === "CopiesUnwanted") ?? [];
        const conditions = [...theirs, ...(status.conditions ?? [])];
        this.job = {
          ...this.job,
          status: { ...controllers, ...status, ...(conditions.length > 0 ? { conditions } : {}) },
        };
        return this.job;
      },
      mergePatch: async (_: unknown, __: unknown, { status }: { status: Record<string, unknown> }) => {
        const merged = { ...this.job.status, ...status };
        const left = Object.entries(merged).filter(([, value]) => value !== null);
        this.job = { ...this.job, status: Object.fromEntries(left) as ReplicationJobStatus };
        this.written.push(this.job.status ?? {});
      },
    } as unknown as KubeClient;
    this.runner = new JobRunner({
      node: "n1",
      namespace: "lab",
      client,
      clock: this.clock,
      log: Object.assign(processLog("test"), { level: "silent" }),
      jobs: () => [this.job, ...this.others],
      guest: () => this.guest,
      cluster: () => this.cluster,
      nodes: () => ["n1", "n2", "n3"],
      volumes: () => [root],
      storage: () => this.driver(),
      parts: async (target) => this.parts(target),
      locks: this.locks,
      isRemovalConfirmed: async () => true,
      slots: new TransferSlots(() => this.cluster?.spec.replication.maxParallelRuns ?? Infinity),
    });
  }

  held: { consistency: "Frozen" | "Crash" | "Stopped" } | undefined;

  parts(target: string) {
    if (this.fails !== undefined) throw this.fails;
    return {
      host: new FakeHost(),
      storage: () => this.driver(),
      target: this.client(target),
      quiesce: async () => async () => this.held,
    };
  }

  /** The final sync before the guest moves to n2. */
  async move(job: string): Promise<void> {
    await this.clock.advance(60_000);
    const order = { job, target: "n2", volumes: [root] };
    await this.runner.runNow(order, this.guest ?? assert.fail(), this.parts("n2"), new AbortController().signal);
  }

  get status(): ReplicationJobStatus {
    return this.written.at(-1) ?? assert.fail("nothing was written");
  }

  /** One tick, and all that it began. */
  async tick(): Promise<void> {
    this.runner.tick(new AbortController().signal);
    await this.runner.idle();
  }

  async run(): Promise<void> {
    await this.clock.advance(60_000);
    this.job = { ...this.job, spec: { ...this.job.spec, runNow: String(this.written.length) } };
    await this.tick();
  }
}

function job(): ReplicationJob {
  return {
    apiVersion: API_VERSION,
    kind: "ReplicationJob",
    metadata: { name: "web1.n2", namespace: "lab", uid: "j1" },
    ...(withDefaults("ReplicationJob", { spec: { guestName: "web1", targetNodeName: "n2" } }) as Pick<
      ReplicationJob,
      "spec"
    >),
    status: { jobId: "100-0", sourceNodeName: "n1", targetNodeName: "n2" },
  };
}

function cluster(metadata: object = {}): Cluster {
  return {
    apiVersion: API_VERSION,
    kind: "Cluster",
    metadata: { name: "lab", namespace: "lab", uid: "c1", ...metadata },
    ...(withDefaults("Cluster", { spec: { links: [{ network: "10.6.0.0/24" }] } }) as Pick<Cluster, "spec">),
  };
}

function guest(lastOn = "n1", nodeName = "n1"): Guest {
  return {
    apiVersion: API_VERSION,
    kind: "Guest",
    metadata: { name: "web1", namespace: "lab", uid: "u1" },
    ...(withDefaults("Guest", {
      spec: { service: { unit: "x.service" }, resources: { cpu: 1, memory: "1Mi" } },
    }) as Pick<Guest, "spec">),
    status: { nodeName, vmid: 100, lastNodeName: lastOn, volumes: [{ name: "root" }] },
  };
}

let lab: Lab;
beforeEach(() => {
  lab = new Lab();
});

describe("the log of a run", () => {
  test("is kept in full after a success", async () => {
    await lab.run();
    assert.equal(lab.status.state, "Idle");
    assert.match(lab.status.log?.[0] ?? "", /^2026-01-01T00:01:00.000Z job 100-0 from n1 to n2$/);
    assert.match(lab.status.log?.at(-1) ?? "", / is on n2: 1000 bytes in 0 s$/);
  });

  test("covers only the last run, and has a bounded size", async () => {
    await lab.run();
    lab.fails = new QuorateError("NetworkUnreachable", "n2 is away");
    await lab.run();
    assert.equal(lab.status.state, "Failed");
    assert.deepEqual(lab.status.log, ["2026-01-01T00:02:00.000Z failed: NetworkUnreachable: n2 is away"]);
    lab.fails = undefined;
    lab.send = () => Promise.reject(new QuorateError("NoSpace", "x".repeat(5000)));
    await lab.run();
    assert.equal(lab.status.log?.at(-1)?.length, 300);
    assert.ok((lab.status.log?.join("").length ?? 0) <= 2000);
  });
});

describe("the status writes of a run", () => {
  const shown = () => lab.written.map(({ state, progress }) => [state, progress?.bytes]);
  /** By schedule, after an earlier run. */
  const due = async () => {
    await lab.run();
    await lab.clock.advance(60_000);
    const nextSyncTime = new Date(lab.clock.wallMs()).toISOString();
    lab.job = { ...lab.job, status: { ...lab.job.status, nextSyncTime } };
    lab.written.length = 0;
  };

  test("a scheduled run writes only its outcome", async () => {
    await due();
    const before = lab.job;
    await lab.tick();
    assert.deepEqual(shown(), [["Idle", undefined]]);
    assert.match(lab.status.log?.at(-1) ?? "", / is on n2: /);
    lab.job = before;
    await lab.tick();
    assert.equal(lab.written.length, 1, "it does not run again before the caches show this run");
    await lab.clock.advance(300_000);
    await lab.tick();
    assert.equal(lab.written.length, 2, "a run that never was written is made up for");
  });

  test("a run whose outcome was not written is repeated after 30 s, and then less often", async (t) => {
    await due();
    lab.isApiAway = true;
    const runs = t.mock.method(lab, "parts");
    const counts = [];
    for (const seconds of [0, 29, 1, 59, 1]) {
      await lab.clock.advance(seconds * 1000);
      await lab.tick();
      counts.push(runs.mock.callCount());
    }
    assert.deepEqual(counts, [1, 1, 2, 2, 3]);
  });

  test("a first or requested run also writes its start", async () => {
    await lab.run();
    await lab.run();
    assert.deepEqual(
      shown().map(([state]) => state),
      ["Running", "Idle", "Running", "Idle"],
    );
  });

  test("a long run occasionally writes its progress", async () => {
    await due();
    lab.beforePiece = () => lab.clock.advance(12_000);
    lab.afterPiece = () => lab.clock.advance(3_600);
    await lab.tick();
    assert.deepEqual(shown(), [
      ["Running", undefined],
      ["Idle", undefined],
    ]);
    await due();
    lab.afterPiece = () => lab.clock.advance(3_600_000);
    await lab.tick();
    assert.deepEqual(shown(), [
      ["Running", undefined],
      ["Running", 1000],
      ["Idle", undefined],
    ]);
  });
});

describe("a job with an interval", () => {
  let sent: number;
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      await lab.clock.advance(1_000);
      await lab.tick();
    }
  };
  beforeEach(async () => {
    lab.job = { ...lab.job, spec: { ...lab.job.spec, intervalSeconds: 5 } };
    await lab.run();
    [sent, lab.written.length] = [0, 0];
    lab.beforePiece = async () => void sent++;
  });

  test("runs each time, and reports once a minute", async () => {
    await pass(120);
    assert.deepEqual([sent, lab.written.length], [24, 2]);
  });

  test("of a minute reports each run, also if the ticks come a little early", async () => {
    lab.job = { ...lab.job, spec: { ...lab.job.spec, intervalSeconds: 60 } };
    for (let run = 0; run < 4; run++) {
      await lab.clock.advance(59_700);
      await lab.tick();
    }
    assert.deepEqual([sent, lab.written.length], [4, 4]);
  });

  test("spares a guest that was slow to freeze, unless a user asks for the run", async (t) => {
    lab.job = { ...lab.job, spec: { ...lab.job.spec, intervalSeconds: 60 } };
    const quiesce = t.mock.fn(async () => () => lab.clock.advance(5_000));
    const parts = lab.parts("n2");
    t.mock.method(lab, "parts", () => ({ ...parts, quiesce }));
    await pass(200);
    assert.deepEqual([sent, quiesce.mock.callCount()], [3, 1]);
    await lab.run();
    assert.equal(quiesce.mock.callCount(), 2);
  });

  test("reports a failure and the next success immediately", async () => {
    lab.fails = new QuorateError("NoSpace", "full");
    await pass(64);
    assert.deepEqual([lab.written.length, lab.status.state], [1, "Failed"]);
    lab.fails = undefined;
    await pass(1);
    assert.deepEqual([lab.written.length, lab.status.state], [2, "Idle"]);
  });

  test("continues after a failure that never reached the API server", async () => {
    [lab.isApiAway, lab.fails] = [true, new QuorateError("OutOfTouch", "n2 refuses everybody")];
    await pass(5);
    [lab.isApiAway, lab.fails] = [false, undefined];
    await pass(70);
    assert.equal(sent, 3);
  });

  test("shares scarce slots evenly, and takes a free one without a tick", async () => {
    lab.cluster = { ...cluster(), spec: { ...cluster().spec, replication: { maxParallelRuns: 1 } } };
    const status = { ...lab.job.status, jobId: "100-3", targetNodeName: "n3", lastSyncTime: undefined };
    lab.others = [{ ...lab.job, metadata: { name: "web1.n3", namespace: "lab", uid: "j3" }, status }];
    await lab.clock.advance(5_000);
    await lab.tick();
    assert.equal(sent, 2);
    // Each run takes longer than the interval.
    const targets: string[] = [];
    lab.afterPiece = () => lab.clock.advance(6_000);
    lab.beforePiece = async () => void targets.push(lab.here.at(-1)?.job ?? "");
    await lab.clock.advance(5_000);
    await pass(4);
    assert.deepEqual(targets.toSorted(), ["100-0", "100-0", "100-3", "100-3"]);
  });
});

test("a job runs at once when its guest has started or stopped, and once only", async () => {
  await lab.run();
  const at = () => new Date(lab.clock.wallMs()).toISOString();
  const stopped = () => ({ state: "Stopped", conditions: [{ type: "Ready", lastTransitionTime: at() }] });
  for (const change of [() => ({ state: "Running", startTime: at() }), stopped]) {
    await lab.clock.advance(10_000);
    lab.written.length = 0;
    lab.guest = { ...guest(), status: { ...guest().status, ...change() } };
    await lab.tick();
    await lab.tick();
    assert.deepEqual([lab.written.length, lab.status.state], [1, "Idle"]);
  }
});

test("a final sync replaces a hung run, and is recorded before it returns", async () => {
  await lab.run();
  const sending = Promise.withResolvers<void>();
  lab.send = (signal) => {
    lab.send = undefined;
    sending.resolve();
    return new Promise((_, reject) => signal?.addEventListener("abort", () => reject(signal.reason)));
  };
  const hanging = lab.run();
  await sending.promise;
  const last = lab.runner.runFinalSync(lab.job, new AbortController().signal);
  await hanging;
  await lab.clock.advance(100);
  await last;
  assert.deepEqual([lab.status.state, lab.status.snapshot?.name], ["Idle", lab.there.get("n2")?.at(-1)?.name]);
});

test("a copy records its Guest", async () => {
  await lab.run();
  assert.equal(lab.sentAs, "u1");
});

describe("snapshot retention", () => {
  const destroyed = () => lab.calls.filter((call) => call.includes("destroys"));
  beforeEach(async () => {
    const retention = { source: { last: 5 }, target: { last: 5 } };
    lab.job = { ...lab.job, spec: { ...lab.job.spec, retention } };
    for (let i = 0; i < 5; i++) await lab.run();
    assert.deepEqual([lab.here.length, lab.there.get("n2")?.length], [5, 5]);
    lab.calls.length = 0;
  });

  test("applies on the source when the copy is gone", async () => {
    lab.there.delete("n2");
    lab.send = async () => {
      assert.deepEqual(destroyed(), []);
      throw new QuorateError("ConnectionLost", "n2 went away");
    };
    await lab.run();
    assert.deepEqual([lab.status.lastRun?.reason, lab.here.length], ["ConnectionLost", 6]);
    lab.send = undefined;
    await lab.run();
    assert.deepEqual(destroyed(), ["n1: 100-0 destroys 1 snapshots", "n1: 100-0 destroys 1 snapshots"]);
    assert.equal(lab.here.length, 5);
  });

  test("follows the job when the guest moves", async () => {
    await lab.move("100-0");
    assert.deepEqual(destroyed(), ["n2: 100-0 destroys 1 snapshots", "n1: 100-0 destroys 1 snapshots"]);
    assert.deepEqual([lab.here.length, lab.there.get("n2")?.length], [5, 5]);
  });

  test("keeps all snapshots of jobs when the guest moves to a node that no job targets", async () => {
    lab.here.shift();
    await lab.move("100-9999");
    await lab.move("100-9999");
    assert.deepEqual(destroyed(), ["n2: 100-9999 destroys 1 snapshots", "n1: 100-9999 destroys 1 snapshots"]);
    assert.deepEqual([lab.here.length, lab.there.get("n2")?.length], [5, 6]);
  });
});

test("the outcome of a run stays when a progress report is late", async () => {
  const late = Promise.withResolvers<void>();
  lab.progressWritten = late.promise;
  lab.beforePiece = () => lab.clock.advance(3_000);
  lab.afterPiece = () => lab.clock.advance(10_000);
  const run = lab.run();
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(lab.status.state, "Running");
  late.resolve();
  await run;
  assert.deepEqual(
    lab.written.map(({ state, progress }) => [state, progress?.bytes]),
    [
      ["Running", undefined],
      ["Running", 1000],
      ["Idle", undefined],
    ],
  );
});

test("a job whose id another job of the guest has too does nothing to the copies of either", async () => {
  lab.others = [{ ...job(), metadata: { name: "web1.n3", namespace: "lab", uid: "j2" } }];
  await lab.run();
  assert.deepEqual(lab.written, []);
  await assert.rejects(lab.move("100-0"), { reason: "JobIdNotUnique" });
  lab.others = [];
  await lab.run();
  assert.equal(lab.status.state, "Idle");
});

test("a run continues beside the bulk of a migration, and is aborted by name for its final sync", async () => {
  const sending = Promise.withResolvers<void>();
  const stopped = Promise.withResolvers<void>();
  lab.send = (signal) => {
    sending.resolve();
    signal?.addEventListener("abort", () => stopped.resolve());
    return stopped.promise.then(() => assert.fail("broken off"));
  };
  lab.job = { ...lab.job, spec: { ...lab.job.spec, runNow: "1" } };
  lab.runner.tick(new AbortController().signal);
  await sending.promise;
  await lab.locks.acquire("web1", { operation: "MigrationTransfer", target: "n3" });
  await lab.locks.acquire("web2", { operation: "MigrationCutover" });
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(lab.status.state, "Running");
  await lab.locks.acquire("web1", { operation: "MigrationCutover", name: "to n3" });
  await lab.runner.idle();
  assert.deepEqual([lab.status.state, lab.status.lastRun?.reason], ["Failed", "Aborted"]);
  assert.match(lab.status.log?.at(-1) ?? "", /was aborted by migration to n3/);
});

describe("the status of the copies", () => {
  const made = "2026-11-21T00:00:30Z";

  test("has the time of the data, and its node", async () => {
    await lab.run();
    const { lastSyncTime, copies, snapshot } = lab.status;
    assert.equal(lastSyncTime, made);
    assert.deepEqual(copies, [
      { nodeName: "n2", snapshotName: snapshot?.name, creationTime: made, volumeNames: ["root"] },
    ]);
  });

  test("has the consistency of the newest snapshot, unchanged by a failed run", async () => {
    for (const consistency of ["Frozen", "Stopped", "Crash"] as const) {
      lab.held = { consistency };
      await lab.run();
      assert.equal(lab.status.snapshot?.consistency, consistency);
    }
    lab.fails = new QuorateError("NoSpace", "full");
    await lab.run();
    assert.deepEqual([lab.status.state, lab.status.snapshot?.consistency], ["Failed", "Crash"]);
  });

  test("a reversed job reports only the location of the copy on its other end", async () => {
    await lab.run();
    const before = lab.status;
    // n1 got the guest back after n2 had it, and the job has to go to n3 now.
    lab.job = { ...lab.job, status: { ...lab.job.status, targetNodeName: "n3" } };
    const writes = lab.written.length;
    await lab.tick();
    assert.equal(lab.written.length, writes + 1);
    const { lastSyncTime, snapshot, ageOfDataSeconds, copies } = lab.status;
    assert.deepEqual(
      { lastSyncTime, snapshot, ageOfDataSeconds },
      { lastSyncTime: undefined, snapshot: undefined, ageOfDataSeconds: undefined },
    );
    assert.deepEqual(copies, before.copies);
    await lab.tick();
    assert.equal(lab.written.length, writes + 1, "said once");
    await lab.run();
    assert.deepEqual(
      lab.status.copies?.map(({ nodeName: node }) => node),
      ["n2", "n3"],
    );
    assert.equal(lab.status.lastSyncTime, made);
    lab.job = { ...lab.job, status: { ...lab.job.status, targetNodeName: "n2" } };
    await lab.tick();
    assert.equal(lab.status.snapshot?.name, before.snapshot?.name, "back again: of the copy that n2 has");
  });
});

describe("a job that is deleted", () => {
  const remove = (change: { spec?: Partial<ReplicationJob["spec"]>; status?: ReplicationJobStatus } = {}) => {
    lab.job = {
      ...lab.job,
      metadata: { ...lab.job.metadata, deletionTimestamp: "2026-11-21T01:00:00Z" },
      spec: { ...lab.job.spec, ...change.spec },
      status: { ...lab.job.status, conditions: [unwanted], ...change.status },
    };
    lab.calls.length = 0;
  };
  /** The controllers' confirmation that only the job was deleted. */
  const unwanted: Condition = {
    type: "CopiesUnwanted",
    status: "True",
    reason: "DeletedAlone",
    message: "",
    lastTransitionTime: "2026-11-21T01:00:05Z",
  };
  const ending = { deletionTimestamp: "2026-11-21T01:00:00Z" };
  const answer = () => lab.job.status?.conditions?.find(({ type }) => type === "CopiesRemoved");

  test("removes its copies on every node, then its remains on the source", async () => {
    await lab.run();
    remove({
      status: {
        copies: [
          { nodeName: "n2", snapshotName: "a", creationTime: "2026-11-21T00:00:30Z" },
          { nodeName: "n3", snapshotName: "b", creationTime: "2026-11-20T00:00:30Z" },
        ],
      },
    });
    await lab.tick();
    assert.deepEqual(lab.calls, [
      "n2: 100-0 destroys the copy",
      "n3: 100-0 destroys the copy",
      "mark n2=none,n3=none",
      "n1: 100-0 destroys 1 snapshots",
    ]);
    assert.deepEqual([answer()?.status, answer()?.reason], ["True", "Removed"]);
    await lab.tick();
    assert.equal(lab.calls.length, 4, "once");
  });

  test("keeps a copy whose snapshots the disk here lacks, and says why and what to do", async () => {
    await lab.run();
    remove();
    lab.here.length = 0;
    await lab.tick();
    assert.deepEqual([lab.calls, answer()?.status, answer()?.reason], [[], "False", "NoCommonBase"]);
    assert.match(answer()?.message ?? "", /vm-100-root on n2 has data that .* n1 lacks.*removalPolicy to Keep/);
  });

  test("keeps here the base snapshot of a third node", async () => {
    await lab.run();
    lab.here.splice(0, 1, { ...(lab.here[0] ?? assert.fail()), newestOn: ["n2", "n3"] });
    remove();
    await lab.tick();
    assert.equal(lab.calls.at(-1), "n1: 100-0 destroys 0 snapshots");
  });

  const refused: [string, () => void][] = [
    ["where the owner of the guest is unknown", () => (lab.guest = undefined)],
    ["when the guest is bound elsewhere", () => (lab.guest = guest("n1", "n2"))],
    ["when the guest ran last on another node, whose disk is the newest", () => (lab.guest = guest("n2"))],
    ["when another node is the source", () => remove({ status: { sourceNodeName: "n2" } })],
    ["when the copies are to be kept", () => remove({ spec: { removalPolicy: "Keep" } })],
    ["before the controllers say that it was deleted alone", () => remove({ status: { conditions: [] } })],
    ["when the Cluster is gone", () => (lab.cluster = undefined)],
    ["when the Cluster is being deleted", () => (lab.cluster = cluster(ending))],
    [
      "when the Guest is being deleted",
      () => (lab.guest = { ...guest(), metadata: { ...guest().metadata, ...ending } }),
    ],
  ];
  for (const [sentence, arrange] of refused)
    test(`nothing is removed ${sentence}`, async () => {
      await lab.run();
      const writes = lab.written.length;
      remove();
      arrange();
      await lab.tick();
      assert.deepEqual([lab.calls, lab.written.length], [[], writes]);
    });

  test("keeps and reports a copy that is not this job's", async () => {
    await lab.run();
    remove();
    lab.refuses = new QuorateError("NotOurs", "tank/guests/vm-100-root is not the target of job 100-0");
    await lab.tick();
    assert.equal(answer()?.status, "True");
    assert.match(answer()?.message ?? "", /left alone: .*not the target of job 100-0/);
  });

  test("a target that hangs keeps no other job of the guest waiting", async () => {
    await lab.run();
    remove();
    const [asked, answered] = [Promise.withResolvers<void>(), Promise.withResolvers<never>()];
    const describe = () => {
      asked.resolve();
      return answered.promise;
    };
    lab.client = () => ({ describe }) as never;
    const ticking = lab.tick();
    await asked.promise;
    assert.equal(lab.locks.whyBusy(lab.job.spec.guestName, { operation: "Replication", target: "n3" }), undefined);
    answered.reject(new QuorateError("NetworkUnreachable", "n2 does not answer"));
    await ticking;
  });

  test("retries an unreachable target, reports the remedy, and removes nothing locally until then", async () => {
    await lab.run();
    remove();
    lab.fails = new QuorateError("NetworkUnreachable", "n2 is away");
    await lab.tick();
    assert.deepEqual([answer()?.status, answer()?.reason, lab.calls], ["False", "NetworkUnreachable", []]);
    assert.match(answer()?.message ?? "", /set spec.removalPolicy to Keep/);
    lab.fails = undefined;
    await lab.tick();
    assert.equal(answer()?.status, "False", "not at once");
    await lab.clock.advance(30_000);
    await lab.tick();
    assert.equal(answer()?.status, "True");
  });

  test("answers at once, so that the controller waits, though a run of another job is under way", async () => {
    await lab.run();
    remove();
    const run = lab.locks.tryAcquire("web1", { operation: "Replication", target: "n3" });
    const ticked = lab.tick();
    await lab.clock.advance(1_000);
    assert.deepEqual([answer()?.status, answer()?.reason, lab.calls], ["False", "Removing", []]);
    run?.release();
    await ticked;
    assert.equal(answer()?.status, "True");
  });

  test("during a move: the copy that the guest will start with stays, unless the move is aborted", async () => {
    await lab.run();
    const migration = lab.locks.tryAcquire("web1", { operation: "MigrationTransfer" });
    await lab.move("100-0");
    remove();
    await lab.tick();
    assert.deepEqual([answer()?.reason, lab.calls], ["Removing", []]);
    migration?.release();
    await lab.tick();
    assert.equal(answer()?.status, "True");
  });

  test("aborts its active run first", async () => {
    const sending = Promise.withResolvers<void>();
    lab.send = (signal) => {
      sending.resolve();
      return new Promise((_, reject) => signal?.addEventListener("abort", () => reject(signal.reason)));
    };
    lab.job = { ...lab.job, spec: { ...lab.job.spec, runNow: "1" } };
    lab.runner.tick(new AbortController().signal);
    await sending.promise;
    remove();
    await lab.tick();
    assert.equal(lab.status.lastRun?.reason, "Aborted");
    remove();
    await lab.tick();
    assert.equal(answer()?.status, "True");
    assert.equal(lab.there.has("n2"), false);
  });
});

describe("which jobs begin", () => {
  const dueAt = (nextSyncTime: string, targetNodeName: string): ReplicationJob => ({
    ...job(),
    metadata: { name: `web1.${targetNodeName}`, namespace: "lab", uid: targetNodeName },
    status: { jobId: `100-${targetNodeName.slice(1)}`, sourceNodeName: "n1", targetNodeName, nextSyncTime },
  });

  test("no more than the host's limit, and first the one that has waited longest", async () => {
    lab.cluster = { ...cluster(), spec: { ...cluster().spec, replication: { maxParallelRuns: 1 } } };
    lab.job = dueAt("2025-12-31T23:59:00Z", "n2");
    lab.others = [dueAt("2025-12-31T23:58:00Z", "n3")];
    const besides: number[] = [];
    lab.beforePiece = async () => {
      await new Promise((resolve) => setImmediate(resolve));
      besides.push(lab.here.length - lab.there.size - 1);
    };
    await lab.tick();
    assert.deepEqual([...lab.there.keys(), ...besides], ["n3", "n2", 0, 0]);
  });

  test("two of one guest at once: a slow one does not hold up the other", async () => {
    const slow = Promise.withResolvers<void>();
    const pieces = [slow.promise];
    lab.beforePiece = async () => pieces.shift();
    lab.job = dueAt("2025-12-31T23:59:00Z", "n2");
    lab.runner.tick(new AbortController().signal);
    await until("the run to n2 to send", () => pieces.length === 0);
    lab.others = [dueAt("2025-12-31T23:59:00Z", "n3")];
    lab.runner.tick(new AbortController().signal);
    await until("the run to n3 to end", () => lab.status.state === "Idle");
    assert.deepEqual([...lab.there.keys()], ["n3"]);
    slow.resolve();
    await lab.runner.idle();
    assert.deepEqual([lab.status.state, ...lab.there.keys()], ["Idle", "n3", "n2"]);
  });

  test("a new one with an interval, also if this host's clock is behind that of the controllers", async () => {
    const due = dueAt("2036-01-01T00:00:00Z", "n2");
    lab.job = { ...due, spec: { ...due.spec, intervalSeconds: 10 } };
    await lab.tick();
    assert.deepEqual([...lab.there.keys()], ["n2"]);
  });

  test("one whose last try was under a wrong clock, once for each time", async () => {
    const due = dueAt("2025-12-31T23:59:00Z", "n2");
    const ready: Condition = {
      type: "Ready",
      status: "False",
      reason: "ClockAhead",
      message: "",
      lastTransitionTime: "",
    };
    for (let round = 0; round < 3; round++) {
      lab.job = { ...due, status: { ...due.status, lastAttemptTime: "2036-01-01T00:00:00Z", conditions: [ready] } };
      await lab.tick();
    }
    assert.equal(lab.written.length, 1);
  });
});
