import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pino } from "pino";
import {
  BEAT_ANNOTATION,
  GUESTS_ANNOTATION,
  type Guest,
  type HAResource,
  LEDGER_ANNOTATION,
} from "../../../crds/index.ts";
import { type KubeApi, LEASES, type Lease, UnreachableError } from "../../../lib/kube/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { StartRefused } from "../../guests/drivers/index.ts";
import { Witnesses } from "../../ledger/index.ts";
import { StartGate } from "./start-gate.ts";
import { StraySupervisor } from "./stray-supervisor.ts";
import { WorkTable } from "./work.ts";

const lease = (node: string, holder: string, guests: string): Lease => ({
  apiVersion: "coordination.k8s.io/v1",
  kind: "Lease",
  metadata: {
    name: `quorate-agent-${node}`,
    namespace: "lab",
    annotations: { [BEAT_ANNOTATION]: `${holder.split("/")[1]}:5000`, [GUESTS_ANNOTATION]: guests },
  },
  spec: { holderIdentity: holder, leaseTransitions: 3 },
});
const guest = {
  metadata: { name: "web", namespace: "lab", uid: "g1" },
  spec: {},
  status: { nodeName: "n1", lastNodeName: "n1" },
} as unknown as Guest;
const resource = (status: Partial<NonNullable<HAResource["status"]>> = {}): HAResource =>
  ({
    metadata: { name: "web", namespace: "lab" },
    spec: {},
    status: { state: "Started", nodeName: "n1", command: { uid: "u1" }, ...status },
  }) as unknown as HAResource;

const VERIFIED = {
  ledger: { isAheadOf: () => false },
  witnesses: { isVerified: true, verify: () => [], expire: () => {} },
};

function gate(leases: Lease[], asked = resource(), object = guest, isHeld = true, calls = {}): StartGate {
  const client = {
    list: async (type: unknown) => ({ items: type === LEASES ? leases : [], resourceVersion: "1" }),
    get: async (type: { kind: string }) => (type.kind === "Guest" ? object : asked),
    ...calls,
  } as unknown as Pick<KubeApi, "get" | "list">;
  const own = { holder: "n1/b1", epoch: 3, bootId: "b1", beat: 5_000 };
  const clock = new ManualClock();
  return new StartGate({
    ...VERIFIED,
    client,
    namespace: "lab",
    node: "n1",
    lease: { own, isHeld },
    clock,
    members: () => [],
    leaseMs: () => 0,
  });
}

const own = lease("n1", "n1/b1", '{"web":""}');
const elsewhere = lease("other", "someone", "{");

describe("the gate before a start", () => {
  it("returns the current Guest", async () => {
    assert.equal(await gate([own, elsewhere, lease("n2", "n2/b7", "{}")]).confirm("web", "u1"), guest);
  });

  it("shares a read of the Leases only among starts that asked before it began", async () => {
    const answers: ((leases: Lease[]) => void)[] = [];
    const list = () => new Promise((resolve) => void answers.push((items) => resolve({ items })));
    const shared = gate([], resource(), guest, true, { list });
    const untilReads = async (count: number) => {
      while (answers.length < count) await new Promise(setImmediate);
    };
    const early = [shared.confirm("web", "u1"), shared.confirm("web", "u1")];
    await untilReads(1);
    const late = [1, 2].map(() => assert.rejects(shared.confirm("web", "u1"), { reason: "RunsElsewhere" }));
    answers[0]?.([own]);
    assert.deepEqual(await Promise.all(early), [guest, guest]);
    await untilReads(2);
    answers[1]?.([own, lease("n2", "n2/b7", '{"web":""}')]);
    await Promise.all(late);
    assert.equal(answers.length, 2);
  });

  it("does not open while another node says that it runs the guest", async () => {
    const leases = [own, lease("n2", "n2/b7", '{"web":"2026-11-30T00:00:00Z"}')];
    await assert.rejects(gate(leases).confirm("web", "u1"), { reason: "RunsElsewhere" });
    const unreadable = [own, lease("n2", "n2/b7", "[1]")];
    await assert.rejects(gate(unreadable).confirm("web", "u1"), { reason: "GuestsUnreadable" });
  });

  it("does not open while another host remembers a later run", async () => {
    const other = lease("n2", "n2/b7", "{}");
    other.metadata.annotations[LEDGER_ANNOTATION] = '[{"uid":"g1","run":{"number":2,"nodeName":"n2"}}]';
    await assert.rejects(gate([own, other]).confirm("web", "u1"), { reason: "StoreWentBack" });
    const corrected = { ...guest, status: { ...guest.status, run: { number: 2 } } };
    assert.equal(await gate([own, other], resource(), corrected).confirm("web", "u1"), corrected);
  });

  it("does not open for a command, or a Guest, that changed since", async () => {
    await assert.rejects(gate([own]).confirm("web", "u0"), { reason: "CommandChanged" });
    const before = { ...guest, status: { ...guest.status, lastNodeName: "n2" } } as Guest;
    await assert.rejects(gate([own]).confirm("web", "u1", before), { reason: "GuestChanged" });
  });

  it("stays closed when the agent knows that the record is stale: its boot was fenced, or etcd was restored", async () => {
    const closed = gate([own], resource(), guest, false);
    await assert.rejects(closed.confirm("web", "u1"), { reason: "LeaseNotHeld" });
  });

  it("does not open before the other members have renewed their Leases since its own renewals began, or have no agent", async () => {
    const clock = new ManualClock();
    const beatOf = (text: string) => ({ [BEAT_ANNOTATION]: text, [GUESTS_ANNOTATION]: "{}" });
    const n2 = lease("n2", "n2/b7", "{}");
    const leases = [own, n2, lease("n3", "n3/b9", "{}")];
    const client = {
      list: async () => ({ items: leases, resourceVersion: "1" }),
      get: async (type: { kind: string }) => (type.kind === "Guest" ? guest : resource()),
    } as unknown as Pick<KubeApi, "get" | "list">;
    const held = { own: { holder: "n1/b1", epoch: 3, bootId: "b1", beat: 5_000 }, isHeld: true };
    const opens = new StartGate({
      ...VERIFIED,
      client,
      namespace: "lab",
      node: "n1",
      lease: held,
      clock,
      members: () => ["n2"],
      leaseMs: () => 0,
    });
    await opens.begin();
    await assert.rejects(opens.confirm("web", "u1"), { reason: "NotHeardYet", message: /^n2 has not renewed/ });
    leases[1] = { ...n2, metadata: { ...n2.metadata, annotations: beatOf("b7:7000") } };
    assert.equal(await opens.confirm("web", "u1"), guest);
    // After a gap in this agent's renewals, earlier renewals of other nodes do not count.
    await opens.begin();
    await assert.rejects(opens.confirm("web", "u1"), { reason: "NotHeardYet" });
    await clock.advance(30_000);
    assert.equal(await opens.confirm("web", "u1"), guest, "n2 is a member and its agent is away");
    // After a restore to before it joined, a member has no Lease, and so has not reported its guests.
    leases.splice(1, 1);
    await opens.begin();
    await assert.rejects(opens.confirm("web", "u1"), { reason: "NotHeardYet" });
    await clock.advance(30_000);
    assert.equal(await opens.confirm("web", "u1"), guest);
  });

  it("needs a majority again after a gap in renewals, however long the other agents are silent", async () => {
    const leases = [own, lease("n2", "n2/b7", "{}"), lease("n3", "n3/b9", "{}")];
    const nodes = ["n1", "n2", "n3"].map((name) => ({ metadata: { name }, status: { votes: 1 } }));
    const ledger = {
      verification: { verifiedBootId: "b1", absent: [] },
      setVerification: (verifiedBootId, absent) => Object.assign(ledger.verification, { verifiedBootId, absent }),
      isAheadOf: () => false,
    };
    const host = { node: "n1", bootId: "b1", clock: new ManualClock(), ledger, members: () => ["n2", "n3"] };
    const opens = new StartGate({
      ...host,
      witnesses: new Witnesses({ ...host, caches: { nodes: () => nodes, cluster: () => undefined } }),
      client: {
        list: async () => ({ items: leases }),
        get: async ({ kind }) => (kind === "Guest" ? guest : resource()),
      },
      namespace: "lab",
      lease: { own: { holder: "n1/b1", epoch: 3, bootId: "b1", beat: 5_000 }, isHeld: true },
      leaseMs: () => 0,
    });
    await opens.begin();
    // This renewal precedes a second gap, so a verification that is under way must not count it.
    leases[1].metadata.annotations[BEAT_ANNOTATION] = "b7:6000";
    await Promise.all([opens.verify(), opens.begin()]);
    await host.clock.advance(60_000);
    await assert.rejects(opens.confirm("web", "u1"), { reason: "HostsNotHeard" });
    leases[1].metadata.annotations[BEAT_ANNOTATION] = "b7:7000";
    assert.equal(await opens.confirm("web", "u1"), guest);
  });

  it("waits up to the Lease duration for the renewal of a host that may be isolated", async () => {
    const clock = new ManualClock();
    const leases = [own, lease("n3", "n3/b9", "{}")];
    const client = {
      list: async () => ({ items: leases, resourceVersion: "1" }),
      get: async (type: { kind: string }) => (type.kind === "Guest" ? guest : resource()),
    } as unknown as Pick<KubeApi, "get" | "list">;
    const held = { own: { holder: "n1/b1", epoch: 3, bootId: "b1", beat: 5_000 }, isHeld: true };
    const about = {
      ...VERIFIED,
      client,
      namespace: "lab",
      node: "n1",
      lease: held,
      clock,
      members: () => [],
      leaseMs: () => 15_000,
    };
    const opens = new StartGate(about);
    await opens.begin();
    await assert.rejects(opens.confirm("web", "u1"), { reason: "NotHeardYet", message: /^n3 has not renewed/ });
    await clock.advance(15_000);
    assert.equal(await opens.confirm("web", "u1"), guest);
    leases[1] = lease("n3", "", "{}");
    await opens.begin();
    assert.equal(await opens.confirm("web", "u1"), guest, "nobody holds that Lease");
  });

  it("does not open when the objects cannot be read", async () => {
    const client = {
      list: async () => {
        throw new UnreachableError("ApiServerTimeout", 0, "no answer");
      },
      get: async () => undefined,
    } as unknown as Pick<KubeApi, "get" | "list">;
    const away = new StartGate({
      ...VERIFIED,
      client,
      namespace: "lab",
      node: "n1",
      lease: { own: { holder: "n1/b1", epoch: 3, bootId: "b1", beat: 0 }, isHeld: true },
      clock: new ManualClock(),
      members: () => [],
      leaseMs: () => 0,
    });
    await assert.rejects(away.confirm("web", "u1"), { reason: "PresentUnknown" });
  });
});

describe("a temporarily refused start", () => {
  it("ends immediately, and does not count as a failure", async () => {
    const clock = new ManualClock();
    const ended = Promise.withResolvers<void>();
    const start = async () => {
      throw new StartRefused("RunsElsewhere", "it runs on n2");
    };
    const work = new WorkTable(
      { start, stop: async () => {}, handOver: async () => {}, isStopSlow: () => false, move: async () => {} },
      clock,
      pino({ level: "silent" }),
      () => ended.resolve(),
    );
    work.begin("web", "u1", { action: "start" });
    await ended.promise;
    assert.equal(work.view.web?.outcome, "TryAgain");
  });
});

describe("StraySupervisor", () => {
  const armed = { nodeName: "n2", result: { uid: "u1", outcome: "Ok", nodeName: "n2", armed: true } } as const;

  class Supervised {
    readonly clock = new ManualClock();
    readonly ended: string[] = [];
    readonly told: string[] = [];
    readonly expired: string[] = [];
    status: Partial<NonNullable<HAResource["status"]>> = { ...armed } as never;
    present = true;
    fails = false;
    readonly #supervisor = new StraySupervisor({
      node: "n1",
      clock: this.clock,
      log: pino({ level: "silent" }),
      read: async () => resource(this.status),
      isApiCurrent: async () => this.present,
      end: async (name) => {
        if (this.fails) throw new Error("it does not end");
        this.ended.push(name);
      },
      onEnd: (name, node, failure) => void this.told.push(`${name} ${node} ${failure ?? "ended"}`),
    });

    async rounds(seconds: number): Promise<this> {
      for (let i = 0; i < seconds; i += 1) {
        this.#supervisor.reconcile(["web"], async (why) => void this.expired.push(why));
        await this.clock.advance(1_000);
      }
      return this;
    }
  }

  it("kills a guest that another node runs under an armed watchdog", async () => {
    const supervisor = await new Supervised().rounds(1);
    assert.deepEqual(supervisor.ended, ["web"]);
    assert.deepEqual(supervisor.told, ["web n2 ended"]);
  });

  it("spares a process that may be the guest's only one", async () => {
    const supervisor = new Supervised();
    supervisor.status = { ...armed, result: { ...armed.result, armed: false } } as never;
    await supervisor.rounds(5);
    supervisor.status = { ...armed } as never;
    supervisor.present = false;
    await supervisor.rounds(100);
    assert.deepEqual([supervisor.ended, supervisor.told, supervisor.expired], [[], [], []]);
  });

  it("expires the watchdog after a minute if a duplicate cannot be killed", async () => {
    const supervisor = new Supervised();
    supervisor.fails = true;
    await supervisor.rounds(50);
    assert.deepEqual(supervisor.expired, []);
    await supervisor.rounds(20);
    assert.match(supervisor.expired[0] ?? "", /"web" runs on n2 too/);
  });
});
