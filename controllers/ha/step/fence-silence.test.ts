import assert from "node:assert/strict";
import { test } from "node:test";
import { fenceGate, type GateInput } from "./fence-gate.ts";
import {
  type FenceObservations,
  type LeaseSample,
  type MembershipReport,
  observeLeases,
} from "./lease-observations.ts";
import { deriveTimings } from "./timings.ts";

/** M never ends here, so that only silence can prove anything. */
const gate = {
  fenceDelay: 1_000_000,
  leaseDuration: 11_000,
  reportFreshness: 6000,
  silence: { delay: 15_000, contactAge: 3500 },
};
const nodes = ["n1", "n2", "n3"];

interface Course {
  /** When the others' corosync has a membership without n3. */
  readonly lostAt: number;
  /** What n1 and n2 say of n3's silence at that time; undefined: nothing. */
  readonly silence: (now: number) => number | undefined;
  readonly ask: Partial<GateInput>;
  /** What n3's keeper needs to pet, by its last report. */
  readonly contactMilliseconds: number | undefined;
  /** n3 renews its Lease until then. */
  readonly renewsUntil: number;
  /** When the CRM begins to observe. */
  readonly begins: number;
  readonly reporters: readonly string[];
}

/** n3 is cut off at 0, and all renew every 2 s. @returns when the gate opens; undefined: not within a minute */
function opensAt(change: Partial<Course> = {}): number | undefined {
  const course: Course = {
    lostAt: 8000,
    silence: (now) => now,
    ask: {},
    contactMilliseconds: 3500,
    renewsUntil: 0,
    begins: -20_000,
    reporters: ["n1", "n2"],
    ...change,
  };
  let observations: FenceObservations = {};
  for (let now = course.begins; now < 60_000; now += 250) {
    const reportedAt = now - (now % 2000);
    const isLost = reportedAt >= course.lostAt;
    const ring: MembershipReport = {
      quorate: true,
      members: isLost ? ["n1", "n2"] : nodes,
      ringId: isLost ? "1.2" : "1.1",
    };
    const told = (node: string): LeaseSample => {
      const silent = course.reporters.includes(node) ? course.silence(reportedAt) : undefined;
      const silences = silent === undefined || silent < 3000 ? {} : { silences: { n3: silent } };
      return { node, token: String(reportedAt), holder: "agent", report: { ...ring, ...silences } };
    };
    const { contactMilliseconds } = course;
    const lost: LeaseSample = {
      node: "n3",
      token: String(Math.min(reportedAt, course.renewsUntil)),
      holder: "agent",
      report: { quorate: true, members: nodes, ...(contactMilliseconds === undefined ? {} : { contactMilliseconds }) },
    };
    observations = observeLeases(observations, [told("n1"), told("n2"), lost], nodes, now, gate);
    const input = { observations, node: "n3", votes: { n1: 1, n2: 1, n3: 1 }, qdeviceVotes: 0 } as const;
    const asked = { ...input, quorumOverride: false, fencing: "Watchdog", ...course.ask } as const;
    if (fenceGate(asked, now, gate).proven) return now;
  }
  return undefined;
}

test("a node that a majority has not reached for the delay is proven off, with the first report that says so", () => {
  assert.equal(opensAt(), 16_000);
});

test("a membership without the node is needed, too, however long it has been silent", () => {
  assert.equal(opensAt({ lostAt: 30_000 }), 30_000);
  assert.equal(opensAt({ lostAt: 1e9 }), undefined);
});

for (const [why, change] of Object.entries({
  "only one of two others says so": { reporters: ["n1"] },
  "agents of an earlier version say nothing of silence": { silence: () => undefined },
  "the node was heard every now and then": { silence: (now: number) => now % 12_000 },
  "the node's keeper pets by corosync's word alone": { contactMilliseconds: undefined },
  "the node's keeper is content with older answers than the delay covers": { contactMilliseconds: 3501 },
  "a quorum override is active": { ask: { quorumOverride: true } },
  "the majority is one with the vote of a device, which may be for the node": {
    ask: { votes: { n1: 1, n2: 0, n3: 1 }, qdeviceVotes: 1 },
  },
  "a host may still count more votes": { ask: { leastTotal: 4 } },
} satisfies Record<string, Partial<Course>>))
  test(`silence proves nothing when ${why}`, () => assert.equal(opensAt(change), undefined));

test("silence counts from the time when this CRM began to observe: what was before may have been under an override", () => {
  const opened = opensAt({ begins: 10_000 });
  assert.ok(opened !== undefined && opened >= 25_000, `${opened}`);
});

test("a report from before the node's last renewal is no evidence against it, though its Lease has not changed for L since", () => {
  // It was off for long, came back and renewed at 20 s. Only reports that are older than that are heard.
  const opened = opensAt({ renewsUntil: 20_000, silence: (now) => Math.min(now, 20_000) });
  assert.ok(opened === undefined || opened >= 31_000, `${opened}`);
});

test("the delay covers D, F and W, and does not grow with the cluster", () => {
  const delays = [3, 5, 16, 32].map((count) => {
    const derived = deriveTimings({ nodes: count });
    assert.ok(derived.ok);
    const { contactAge, quorumProofAge, watchdog, silenceDelay } = derived.timings;
    const alive = contactAge.milliseconds + quorumProofAge.milliseconds + watchdog.milliseconds;
    assert.ok(silenceDelay.milliseconds * 0.999 >= alive * 1.001 + 500 - 1e-6);
    return silenceDelay.milliseconds;
  });
  assert.equal(new Set(delays).size, 1);
  assert.ok((delays[0] ?? 0) < 15_500);
});
