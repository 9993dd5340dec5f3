import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Cluster, ClusterNode, ClusterStatus, WatchdogStatus } from "../../crds/index.ts";
import { fc } from "../../lib/testing/properties.ts";
import { timingsInForce, timingsToFenceBy } from "../timings-in-force.ts";
import type { Published } from "./rollout-types.ts";
import { watchdogTimeouts } from "./watchdog-rollout.ts";

const NAMES = ["n1", "n2"];
const published = { config: { nodes: NAMES.map((name) => ({ name })) } } as unknown as Published;
const cluster = (watchdogTimeoutSeconds: number, status: ClusterStatus = {}, tokenMilliseconds = 3000) =>
  ({ metadata: { name: "lab" }, spec: { tokenMilliseconds, ha: { watchdogTimeoutSeconds } }, status }) as Cluster;
const nodes = (...words: (WatchdogStatus | undefined)[]) =>
  words.map((watchdog, n) => ({
    metadata: { name: NAMES[n] },
    status: watchdog === undefined ? {} : { watchdog },
  })) as unknown as ClusterNode[];
const has = (seconds: number): WatchdogStatus => ({
  armed: true,
  timeoutSeconds: seconds,
  longestTimeoutSeconds: seconds,
});
const closed: WatchdogStatus = { armed: false, longestTimeoutSeconds: 0 };
const given = (
  watchdogTimeoutSeconds: number,
  longestWatchdogTimeoutSeconds: number,
  awaitedWatchdogTimeoutSeconds?: number,
) => ({
  config: { watchdogTimeoutSeconds, longestWatchdogTimeoutSeconds },
  ...(awaitedWatchdogTimeoutSeconds === undefined ? {} : { awaitedWatchdogTimeoutSeconds }),
});
/** `<what hosts are to set> <what is waited for>` */
const next = (of: Cluster, all: ClusterNode[], accepted = true) => {
  const { watchdogTimeoutSeconds, longestWatchdogTimeoutSeconds } = watchdogTimeouts(of, all, published, accepted);
  return `${watchdogTimeoutSeconds} ${longestWatchdogTimeoutSeconds}`;
};

describe("the time-out of the watchdog", () => {
  const tens = nodes(has(10), has(10));
  test("is raised at the leader before the hosts", () => {
    assert.equal(next(cluster(60, given(10, 10, 10)), tens), "10 60");
    assert.equal(next(cluster(60, given(10, 60, 10)), tens), "10 60", "the leader has not heard of it");
    assert.equal(next(cluster(60, given(10, 60, 60)), tens), "60 60");
    assert.equal(next(cluster(60, given(10, 10, 60)), tens), "10 10", "the leader speaks of an older note");
  });
  test("is lowered on the hosts first, and at the leader once no host reports a longer one", () => {
    const lowered = cluster(10, given(10, 60, 60));
    assert.equal(next(cluster(10, given(60, 60, 60)), nodes(has(60), has(60))), "10 60");
    assert.equal(next(lowered, nodes(has(10), has(60))), "10 60");
    assert.equal(next(lowered, tens), "10 10");
    assert.equal(next(lowered, nodes(has(10), closed)), "10 10", "a device that is closed has none");
    assert.equal(next(lowered, nodes(has(10), undefined)), "10 60", "of this one nothing is known");
    assert.equal(next(lowered, nodes(has(10))), "10 60", "whose object is gone, and it still may run");
    const intends: WatchdogStatus = { ...closed, longestTimeoutSeconds: 60 };
    assert.equal(next(lowered, nodes(has(10), intends)), "10 60", "it is about to arm as it was told before");
  });
  test("of a host with an agent of an earlier version is what its keeper read back, or closed when the keeper named its device", () => {
    const lowered = cluster(10, given(10, 60, 60));
    const old = (watchdog: WatchdogStatus) => next(lowered, nodes(has(10), watchdog));
    assert.equal(old({ armed: true, timeoutSeconds: 60 }), "10 60");
    assert.equal(old({ armed: true, timeoutSeconds: 10 }), "10 10");
    assert.equal(old({ armed: false, device: "/dev/watchdog0" }), "10 10");
    assert.equal(old({ armed: false, summary: "no keeper" }), "10 60");
    assert.equal(next(cluster(10, { timings: { watchdog: { milliseconds: 60_250 } } }), tens), "undefined 60");
  });
  test("reaches no host while the settings are refused, neither a longer nor a shorter one", () => {
    for (const asked of [5, 60]) assert.equal(next(cluster(asked, given(10, 10, 10)), tens, false), "10 10");
    assert.equal(next(cluster(60), nodes(closed, closed), false), "undefined 300");
  });
  test("is unknown after a lost status, until every host has reported its own", () => {
    assert.equal(next(cluster(10), tens), "undefined 300");
    assert.equal(next(cluster(10, given(10, 300, 300)), nodes(has(60), undefined)), "10 300");
    assert.equal(next(cluster(10, given(10, 300, 300)), nodes(has(60), has(10))), "10 60");
    const { ok } = timingsToFenceBy({ cluster: cluster(10), nodes: tens });
    assert.equal(ok, false, "and nobody is taken for off meanwhile");
    assert.deepEqual(watchdogTimeouts(cluster(10), [], undefined, true), { longestWatchdogTimeoutSeconds: 10 });
  });
});

/** A host with agent and keeper; each method is what happens at one moment. */
class HostModel {
  /** Seconds; undefined: closed. */
  device: number | undefined;
  /** keeper.json. */
  configured = 0;
  /** The Cluster as its caches have it. */
  seen: number | undefined;
  #intended: number | undefined;
  #step: "Idle" | "Announced" | "Allowed" = "Idle";
  readonly #server: ServerModel;
  readonly #n: number;

  constructor(server: ServerModel, n: number) {
    this.#server = server;
    this.#n = n;
  }

  report(): void {
    const longest =
      this.device === undefined && this.#intended === undefined
        ? 0
        : Math.max(this.#intended ?? 0, this.configured, this.device ?? 0);
    this.#server.said[this.#n] = { identity: "IPMI", armed: this.device !== undefined, longestTimeoutSeconds: longest };
  }

  see(): void {
    this.seen = this.#server.status.config?.watchdogTimeoutSeconds;
  }

  /**
   * As KeeperCare: what is longer under an armed device, and what is to be armed, is announced, allowed, and then done.
   */
  work(arm: boolean): void {
    if (this.#step === "Announced") {
      const allowed = this.#server.status.config?.watchdogTimeoutSeconds ?? 0;
      if ((this.#intended ?? 0) <= allowed) this.#step = "Allowed";
      else this.restartAgent();
    } else if (this.#step === "Allowed") {
      this.configured = this.#intended ?? 0;
      this.device = this.configured;
      this.restartAgent();
    } else if (this.seen !== undefined && (this.device === undefined || this.seen <= this.configured) && !arm) {
      this.configured = this.seen;
      if (this.device !== undefined) this.device = this.seen;
    } else if (arm ? this.device === undefined && this.configured > 0 : this.seen !== undefined) {
      this.#intended = arm ? this.configured : this.seen;
      this.#step = "Announced";
      this.report();
    }
  }

  /** A new one knows what is in keeper.json, and what the device has. */
  restartAgent(): void {
    this.#intended = undefined;
    this.#step = "Idle";
  }

  reboot(): void {
    this.device = undefined;
    this.restartAgent();
  }
}

/** What the API server holds. */
class ServerModel {
  watchdogTimeoutSeconds = 10;
  tokenMilliseconds = 3000;
  status: ClusterStatus = {};
  said: (WatchdogStatus | undefined)[] = NAMES.map(() => undefined);

  get cluster(): Cluster {
    return cluster(this.watchdogTimeoutSeconds, structuredClone(this.status), this.tokenMilliseconds);
  }

  get nodes(): ClusterNode[] {
    return nodes(...this.said.map((word) => structuredClone(word)));
  }
}

/** Repeated entries occur more often in a history. */
const PARTS = [
  "hostRound",
  "hostRound",
  "armRound",
  "membershipRound",
  "membershipRound",
  "see",
  "set",
  "arm",
  "report",
  "reboot",
  "restartAgent",
  "membershipSees",
  "plan",
  "write",
  "crmSeesCluster",
  "crmSeesNodes",
  "crmWrites",
  "newLeader",
  "lose",
  "settle",
  "edit",
  "edit",
  "refuse",
] as const;
type Part = (typeof PARTS)[number];

/** Membership, the CRM and the hosts, each with caches of its own that are as late as the history says. */
class HistoryModel {
  readonly server = new ServerModel();
  readonly hosts = NAMES.map((_, n) => new HostModel(this.server, n));
  /** The watchdog timeout in the CRM's fence delay, in seconds. If undefined, the CRM presumes no host off. */
  waits: number | undefined;
  #awaited: number | undefined;
  #crmCluster = this.server.cluster;
  #crmNodes = this.server.nodes;
  #membershipCluster = this.server.cluster;
  #membershipNodes = this.server.nodes;
  #toWrite: ClusterStatus["config"] | undefined;

  /** @param pick any number, where there is a choice */
  step(part: Part, n: number, pick: number): void {
    const { server } = this;
    const host = this.hosts[n];
    const parts: Record<Part, () => void> = {
      hostRound: () => {
        host?.see();
        for (let each = 0; each < pick % 4; each += 1) host?.work(false);
      },
      armRound: () => {
        for (let each = 0; each < pick % 4; each += 1) host?.work(true);
      },
      membershipRound: () => {
        this.#membershipCluster = server.cluster;
        if (pick % 2 === 0) this.#membershipSees();
        this.#plan();
        this.#write();
      },
      see: () => host?.see(),
      set: () => host?.work(false),
      arm: () => host?.work(true),
      report: () => host?.report(),
      reboot: () => host?.reboot(),
      restartAgent: () => host?.restartAgent(),
      membershipSees: () => this.#membershipSees(),
      plan: () => this.#plan(),
      write: () => this.#write(),
      crmSeesCluster: () => this.#crmSeesCluster(),
      crmSeesNodes: () => this.#crmSeesNodes(),
      crmWrites: () => this.#crmWrites(),
      newLeader: () => this.#newLeader(),
      lose: () => this.#lose(pick),
      settle: () => this.#settle(this.hosts.filter((_, each) => pick % 3 !== each + 1)),
      edit: () => {
        server.watchdogTimeoutSeconds = [5, 10, 30, 60][pick % 4] ?? 10;
      },
      refuse: () => {
        server.tokenMilliseconds = server.tokenMilliseconds === 3000 ? 500 : 3000;
      },
    };
    parts[part]();
  }

  check(): void {
    if (this.waits === undefined) return;
    for (const { device } of this.hosts)
      assert.ok((device ?? 0) <= this.waits, `${device} s, and ${this.waits} s are waited`);
  }

  #membershipSees(): void {
    this.#membershipCluster = this.server.cluster;
    this.#membershipNodes = this.server.nodes;
  }

  #plan(): void {
    const cluster = this.#membershipCluster;
    const accepted = timingsInForce({ cluster, nodes: this.#membershipNodes }).ok;
    const noted = cluster.status?.config?.longestWatchdogTimeoutSeconds ?? 0;
    const first = watchdogTimeouts(cluster, this.#membershipNodes, published, accepted);
    this.#toWrite =
      first.longestWatchdogTimeoutSeconds < noted
        ? watchdogTimeouts(cluster, this.server.nodes, published, accepted)
        : first;
  }

  #write(): void {
    if (this.#toWrite === undefined) return;
    this.server.status = { ...this.server.status, config: this.#toWrite };
    this.#toWrite = undefined;
  }

  #crmSeesCluster(): void {
    this.#crmCluster = this.server.cluster;
    this.#crmObserves();
  }

  #crmSeesNodes(): void {
    this.#crmNodes = this.server.nodes;
    this.#crmObserves();
  }

  #crmObserves(): void {
    const result = timingsToFenceBy({ cluster: this.#crmCluster, nodes: this.#crmNodes });
    this.waits = result.ok ? Math.floor(result.timings.watchdog.milliseconds / 1000) : undefined;
    this.#awaited = result.ok ? this.#crmCluster.status?.config?.longestWatchdogTimeoutSeconds : undefined;
  }

  #crmWrites(): void {
    const { awaitedWatchdogTimeoutSeconds: _, ...status } = this.server.status;
    this.server.status = {
      ...status,
      ...(this.#awaited === undefined ? {} : { awaitedWatchdogTimeoutSeconds: this.#awaited }),
    };
  }

  /** It begins from what the API server has. What the one before it was about to write is not written any more. */
  #newLeader(): void {
    this.#toWrite = undefined;
    this.#membershipSees();
    this.#crmNodes = this.server.nodes;
    this.#crmSeesCluster();
  }

  #lose(what: number): void {
    if (what % 3 === 0) this.server.status = {};
    else this.server.said[what % 2] = undefined;
  }

  /** A while in which all works, but the hosts that are not among these. */
  #settle(hosts: readonly HostModel[]): void {
    for (let round = 0; round < 4; round += 1) {
      this.#membershipSees();
      this.#plan();
      this.#write();
      this.#crmSeesNodes();
      this.#crmSeesCluster();
      this.#crmWrites();
      for (const host of hosts) {
        host.see();
        for (const arm of [false, false, false, true, true, true]) host.work(arm);
        host.report();
        this.check();
      }
    }
  }

  /** The state that all parts reach once the faults have ended. */
  settled(): unknown {
    this.server.watchdogTimeoutSeconds = 30;
    this.server.tokenMilliseconds = 3000;
    for (let round = 0; round < 4; round += 1) this.#settle(this.hosts);
    return [...this.hosts.map(({ device }) => device), this.waits];
  }
}

describe("in any order of edits, statuses, reports, refusals, losses and restarts", () => {
  const steps = fc.tuple(fc.constantFrom(...PARTS), fc.nat(1), fc.nat(11));
  const histories = fc.array(steps, { maxLength: 100, size: "max" });
  type Step = [part: Part, host: number, pick: number];
  /** A host that was disarmed when the timeout was lowered arms with the earlier value. */
  const armsLate: Step[] = [
    ...([
      ["edit", 0, 3],
      ["settle", 0, 0],
      ["settle", 0, 0],
      ["reboot", 0, 0],
      ["report", 0, 0],
    ] satisfies Step[]),
    ...([
      ["edit", 0, 1],
      ["settle", 0, 1],
      ["settle", 0, 1],
      ["armRound", 0, 3],
    ] satisfies Step[]),
  ];
  /** A host's report of the longer timeout has not reached the caches when a shorter one is requested. */
  const saidUnheard: Step[] = [
    ...([
      ["edit", 0, 3],
      ["membershipRound", 0, 0],
      ["crmSeesCluster", 0, 0],
      ["crmWrites", 0, 0],
    ] satisfies Step[]),
    ...([
      ["membershipRound", 0, 0],
      ["hostRound", 0, 3],
      ["edit", 0, 1],
    ] satisfies Step[]),
    ...([
      ["membershipRound", 0, 1],
      ["membershipRound", 0, 1],
      ["crmSeesCluster", 0, 0],
    ] satisfies Step[]),
  ];
  test("no host has a longer timeout than the leader waits for, and all converge on the requested one", async () => {
    await fc.assert(
      fc.property(histories, (history) => {
        const model = new HistoryModel();
        model.step("settle", 0, 0);
        for (const [part, host, pick] of history) {
          model.step(part, host, pick);
          model.check();
        }
        assert.deepEqual(model.settled(), [30, 30, 30]);
      }),
      { numRuns: 3000, examples: [[armsLate], [saidUnheard]] },
    );
  });
});
