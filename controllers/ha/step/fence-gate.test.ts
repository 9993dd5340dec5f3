import assert from "node:assert/strict";
import { test } from "node:test";
import { fenceGate, type GateInput } from "./fence-gate.ts";
import {
  currentMembership,
  type FenceObservations,
  type LeaseSample,
  type MembershipReport,
  observeLeases,
} from "./lease-observations.ts";
import { deriveTimings } from "./timings.ts";

const gate = { fenceDelay: 20_000, leaseDuration: 16_000, reportFreshness: 6000 };
const nodes = ["n1", "n2", "n3"];
const votes = { n1: 1, n2: 1, n3: 1 };
const all: MembershipReport = { quorate: true, members: nodes, ringId: "1.1" };
const without3: MembershipReport = { quorate: true, members: ["n1", "n2"], ringId: "1.2" };

type Reports = Partial<Record<string, MembershipReport | undefined>>;
interface World {
  observations: FenceObservations;
  now: number;
  tokens: Record<string, number>;
}

/** n1 and n2 renew every 2 s with these reports; n3's lease stays as it is. */
function run(world: World, seconds: number, reports: Reports, holder: LeaseSample["holder"] = "agent"): World {
  let { observations, now } = world;
  const tokens = { ...world.tokens };
  for (let i = 0; i < seconds; i += 1) {
    now += 1000;
    const samples = nodes.map((node): LeaseSample => {
      const report = reports[node];
      if (report && i % 2 === 0) tokens[node] = (tokens[node] ?? 0) + 1;
      return { node, token: String(tokens[node]), holder: node === "n3" ? holder : "agent", report: report ?? all };
    });
    observations = observeLeases(observations, samples, nodes, now, gate);
  }
  return { observations, now, tokens };
}
const fresh = (): World => run({ observations: {}, now: 0, tokens: {} }, 10, { n1: all, n2: all, n3: all });
const ask = (world: World, change: Partial<GateInput> = {}): ReturnType<typeof fenceGate> =>
  fenceGate(
    {
      observations: world.observations,
      node: "n3",
      votes,
      qdeviceVotes: 0,
      quorumOverride: false,
      fencing: "Watchdog",
      ...change,
    },
    world.now,
    gate,
  );
const bothLack: Reports = { n1: without3, n2: without3 };

test("the gate opens when a majority has reported the node gone for M and its lease is unchanged for L, not before", () => {
  assert.equal(ask(run(fresh(), 20, bothLack)).proven, false);
  assert.equal(
    ask(run(fresh(), 22, bothLack)).proven,
    false,
    "the word of 21 s after is not followed by another one yet",
  );
  assert.equal(ask(run(fresh(), 24, bothLack)).proven, true);
});

test("reports that a late watch delivers prove only the time until they were written", () => {
  const afterReports = (writtenEveryMs: number) => {
    const world = fresh();
    for (let i = 0; i < 8; i += 1) {
      const beat = { bootId: "b", milliseconds: i * writtenEveryMs };
      const samples = nodes.map(
        (node): LeaseSample =>
          node === "n3"
            ? { node, token: String(world.tokens.n3), holder: "agent", report: all }
            : { node, token: `late ${i}`, holder: "agent", report: without3, beat },
      );
      world.now += 4000;
      world.observations = observeLeases(world.observations, samples, nodes, world.now, gate);
    }
    return ask(world).proven;
  };
  assert.deepEqual([afterReports(4000), afterReports(2000)], [true, false]);
});

test("every unmet condition is reported", () => {
  const verdict = ask(run(fresh(), 5, bothLack));
  assert.equal(verdict.proven, false);
  assert.match(verdict.reasons.join("\n"), /unchanged for \d+ of 16000 ms/);
  assert.match(verdict.reasons.join("\n"), /0 of 3 votes .* for \d+ of 20000 ms/);
});

test("two nodes that report one ring with different members are named, and nothing else is changed by that", () => {
  const pair: Reports = { n1: without3, n2: { ...without3, members: ["n2"] } };
  const named =
    /^nodes n1 and n2 report ring 1\.2 with different members \(only n1 has n1\); check corosync-cfgtool -s on both$/;
  const verdict = ask(run(fresh(), 10, pair));
  assert.equal(verdict.proven, false);
  assert.match(verdict.reasons.at(-1) ?? "", named);
  assert.deepEqual(
    ask(run(fresh(), 10, { n1: without3, n2: { ...without3, members: ["n2", "n4"] } })).reasons.at(-1),
    "nodes n1 and n2 report ring 1.2 with different members (only n1 has n1; only n2 has n4); check corosync-cfgtool -s on both",
  );
  const afterOtherRing = { n1: { ...without3, ringId: "1.1" }, n2: without3, n3: { ...without3, members: ["n3"] } };
  assert.match(ask(run(fresh(), 10, afterOtherRing)).reasons.at(-1) ?? "", /^nodes n2 and n3 report ring 1\.2 /);
  assert.equal(ask(run(fresh(), 40, pair)).proven, true, "both have said for M that n3 is gone");
  const silent = [
    { n1: without3, n2: { ...without3, members: ["n2"], ringId: "1.3" } },
    { n1: without3, n2: { ...without3, members: ["n2", "n1"] } },
    { n1: without3, n2: { ...without3, members: ["n2"], hasUnnamed: true } },
  ];
  for (const reports of silent) assert.doesNotMatch(ask(run(fresh(), 10, reports)).reasons.join("\n"), /different/);
  const stale = run(run(fresh(), 10, pair), 8, { n1: without3 });
  assert.doesNotMatch(ask(stale).reasons.join("\n"), /different/, "one of them was not heard since");
});

const FORBIDDEN: readonly [string, (world: World) => World, Partial<GateInput>, RegExp][] = [
  ["a quorum override is active", (w) => run(w, 40, bothLack), { quorumOverride: true }, /override/],
  ["only one of three reports it", (w) => run(w, 40, { n1: without3, n2: all }), {}, /1 of 3 votes/],
  [
    "the reports are not quorate",
    (w) => run(w, 40, { n1: { ...without3, quorate: false }, n2: { ...without3, quorate: false } }),
    {},
    /0 of 3 votes/,
  ],
  ["the reporters fell silent", (w) => run(run(w, 40, bothLack), 10, {}), {}, /no fresh report/],
  [
    "the reports were interrupted by one that has the node",
    (w) => run(run(run(w, 18, bothLack), 2, { n1: all, n2: all }), 18, bothLack),
    {},
    /0 of 3 votes/,
  ],
  [
    "the ring changed in between",
    (w) => run(run(w, 18, bothLack), 18, { n1: { ...without3, ringId: "1.3" }, n2: { ...without3, ringId: "1.3" } }),
    {},
    /0 of 3 votes/,
  ],
  [
    "the node still renews its lease",
    (w) => run(w, 40, { ...bothLack, n3: all }),
    {},
    /lease of node n3 has been unchanged/,
  ],
  ["the CRM has just started", (w) => run({ ...w, observations: {} }, 18, bothLack), {}, /of 20000 ms/],
  [
    "the CRM could not read for a while",
    (w) => run({ ...run(w, 40, bothLack), now: 1_000_000 }, 10, bothLack),
    {},
    /unchanged for/,
  ],
  [
    "the node is to be fenced by hardware only",
    (w) => run(w, 40, bothLack),
    { fencing: "Hardware" },
    /no device has confirmed/,
  ],
];
for (const [why, world, change, reason] of FORBIDDEN) {
  test(`the gate stays closed when ${why}`, () => {
    const verdict = ask(world(fresh()), change);
    assert.equal(verdict.proven, false);
    assert.match(verdict.reasons.join("\n"), reason);
  });
}

test("a confirmed fence device opens it at once, even with an override", () => {
  assert.equal(
    ask(fresh(), { hardwareConfirmed: { device: "ipmi" }, quorumOverride: true, fencing: "Hardware" }).proven,
    true,
  );
});

test("a cleanly released lease may be taken at once", () => {
  assert.equal(ask(run(fresh(), 1, bothLack, "none")).proven, true);
});

test("with a QDevice one of two nodes proves it, if the device votes with it", () => {
  const two = { votes: { n1: 1, n3: 1 }, qdeviceVotes: 1 };
  const world = (qdeviceVotes: number): World =>
    run(fresh(), 40, { n1: { quorate: true, members: ["n1"], ringId: "1.2", qdeviceVotes } });
  assert.equal(ask(world(1), two).proven, true);
  assert.equal(ask(world(0), two).proven, false);
});

test("the CRM's own write to a lease does not refresh a dead node's last report", () => {
  const cut = run(fresh(), 40, bothLack);
  const taken = { ...cut, tokens: { ...cut.tokens, n3: 999 } };
  const after = run(taken, 2, bothLack, "crm");
  const membership = currentMembership(after.observations, after.now, gate);
  assert.deepEqual([...membership.members].sort(), ["n1", "n2"]);
  assert.equal(membership.alive.has("n3"), false);
});

test("a node whose agent alone is lost stays a member and is not alive", () => {
  const world = run(fresh(), 30, { n1: all, n2: all });
  const membership = currentMembership(world.observations, world.now, gate);
  assert.equal(membership.members.has("n3"), true);
  assert.equal(membership.alive.has("n3"), false);
  assert.equal(ask(world).proven, false);
});

test("a report from just before the node came back proves nothing for the time after, however fresh it still is", () => {
  for (const [watchdogTimeoutSeconds, tokenMilliseconds] of [
    [5, 1000],
    [10, 3000],
    [30, 3000],
  ] as const) {
    const derived = deriveTimings({ nodes: 3, watchdogTimeoutSeconds, tokenMilliseconds });
    assert.ok(derived.ok);
    const ms = (name: "membershipChange" | "fenceDelay" | "quorumProofAge" | "watchdog" | "leaseDuration") =>
      derived.timings[name].milliseconds;
    const parameters = {
      fenceDelay: ms("fenceDelay"),
      leaseDuration: ms("leaseDuration"),
      reportFreshness: derived.timings.reportFreshness.milliseconds,
    };
    const lostAt = ms("membershipChange");
    const backAt = lostAt + ms("quorumProofAge") + ms("watchdog") - 100;
    // All reports have the same long delay, so some from before the node's return arrive after it.
    for (const lateMs of [0, 1000, 3000, 5000]) {
      let observations: FenceObservations = {};
      for (let now = -10_000; now < 60_000; now += 250) {
        const reportedAt = now < backAt ? now - (now % 2000) : backAt - 250 - (now < backAt + lateMs ? 2000 : 0);
        const [members, ringId] = reportedAt >= lostAt ? [["n2", "n3"], "1.2"] : [nodes, "1.1"];
        const told = (node: string): LeaseSample => ({
          node,
          token: String(reportedAt),
          holder: "agent",
          report: { ringId, quorate: true, members },
        });
        const silent: LeaseSample = { ...told("n1"), token: String(Math.min(reportedAt, 0)) };
        observations = observeLeases(observations, [silent, told("n2"), told("n3")], nodes, now, parameters);
        const asked = { observations, node: "n1", votes, qdeviceVotes: 0, quorumOverride: false } as const;
        const { proven } = fenceGate({ ...asked, fencing: "Watchdog" }, now, parameters);
        assert.equal(
          proven,
          false,
          `watchdog ${watchdogTimeoutSeconds} s, late by ${lateMs} ms: taken ${now - backAt} ms after`,
        );
      }
    }
  }
});

test("a report is dated by corosync's answer, so repeating an old answer does not extend the proof", () => {
  const aged = (ageMilliseconds: number): Reports => ({
    n1: { ...without3, ageMilliseconds },
    n2: { ...without3, ageMilliseconds },
  });
  const begun = run(fresh(), 20, aged(0));
  assert.equal(ask(run(begun, 4, aged(0))).proven, true);
  assert.equal(ask(run(begun, 4, aged(3000))).proven, false);
  assert.equal(ask(run(begun, 8, aged(3000))).proven, true, "three seconds later");
  let repeated = begun;
  for (let seconds = 0; seconds < 40; seconds += 2) repeated = run(repeated, 2, aged(2000 + seconds * 1000));
  assert.equal(ask(repeated).proven, false, "its age grows as time passes");
});

test("a report with an unidentified member proves no node absent", () => {
  const unnamed = { ...without3, hasUnnamed: true };
  const verdict = ask(run(fresh(), 60, { n1: unnamed, n2: without3 }));
  assert.match(verdict.reasons.join(), /with 1 of 3 votes/);
  assert.equal(ask(run(fresh(), 60, { n1: unnamed, n2: unnamed })).proven, false);
});

test("a majority is of the votes that some host may still count, although fewer are published", () => {
  const cut = run(fresh(), 40, bothLack);
  assert.equal(ask(cut, { votes: { n1: 1, n2: 0, n3: 1 }, leastTotal: 3 }).proven, false);
  assert.equal(ask(cut, { votes: { n1: 1, n2: 1, n3: 0 }, leastTotal: 3 }).proven, true);
  assert.equal(ask(cut, { leastTotal: 4 }).proven, false);
});

test("a report from before the node renewed its lease is no evidence against it", () => {
  // The node returns and renews, and then an older report arrives. Only the next report lists the node.
  const off = run(fresh(), 21, bothLack);
  const tokens: Record<string, number> = { ...off.tokens, n3: (off.tokens.n3 ?? 0) + 1 };
  const sample = (node: string, token: number, report: MembershipReport): LeaseSample => ({
    node,
    token: String(token),
    holder: "agent",
    report,
  });
  let { observations, now } = off;
  const observe = (seconds: number, late: number) => {
    now += seconds * 1000;
    const reporters = ["n1", "n2"].map((node) => sample(node, (tokens[node] ?? 0) + late, without3));
    observations = observeLeases(observations, [...reporters, sample("n3", tokens.n3 ?? 0, all)], nodes, now, gate);
  };
  observe(1, 0);
  observe(5, 1);
  const patient = { ...gate, leaseDuration: 1000 };
  const input = {
    observations,
    node: "n3",
    votes,
    qdeviceVotes: 0,
    quorumOverride: false,
    fencing: "Watchdog",
  } as const;
  assert.equal(fenceGate(input, now, patient).proven, false);
});

test("a host that lived by its Lease is proven off only by what was seen after its last renewal has run out", () => {
  const isolated = run(fresh(), 40, { ...bothLack, n3: { ...without3, quorate: false, members: ["n3"] } });
  assert.equal(ask(isolated).proven, false, "it renews its Lease");
  const before = run(isolated, 15, bothLack);
  assert.equal(ask(before).proven, false);
  // There is no report from after the Lease expired, so the node may have rejoined.
  const unheard = run(before, 3, {});
  assert.equal(ask(unheard).proven, false);
  assert.match(ask(unheard).reasons.join("\n"), /^agents with 0 of 3 votes have proven node n3 gone/);
  assert.equal(ask(run(before, 6, bothLack)).proven, true);
});
