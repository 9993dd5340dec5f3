import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterNode } from "../../../crds/index.ts";
import { validate } from "../../../crds/testing/validate.ts";
import { fc } from "../../../lib/testing/properties.ts";
import { fenceGate } from "./fence-gate.ts";
import { fenceProof, type GateQuestion, gateParameters, recordedQuestion } from "./fence-proof.ts";
import { type FenceObservations, type LeaseSample, observeLeases } from "./lease-observations.ts";
import { deriveTimings } from "./timings.ts";

interface Course {
  /** Of n1, which is cut off at 0, and of its peers. */
  readonly votes: readonly number[];
  readonly qdeviceVotes: number;
  readonly contactMilliseconds: number | undefined;
  /** Each peer hears nothing from then on, or says nothing of that. */
  readonly deafFrom: readonly (number | undefined)[];
  readonly lostAt: number;
  readonly renewsEvery: number;
  readonly answerAge: number;
}

/** Observes until the gate opens, and returns its arguments. Undefined if it stays closed for a minute. */
function opened(course: Course): { question: GateQuestion; now: number } | undefined {
  const nodes = course.votes.map((_, index) => `n${index + 1}`);
  const votes = Object.fromEntries(nodes.map((node, index) => [node, course.votes[index] ?? 0]));
  let observations: FenceObservations = {};
  for (let now = -20_000; now < 60_000; now += 500) {
    const reportedAt = now - (now % course.renewsEvery);
    const isLost = reportedAt >= course.lostAt;
    const members = isLost ? nodes.slice(1) : nodes;
    const samples = nodes.map((node, index): LeaseSample => {
      const from = course.deafFrom[index];
      const silence = from === undefined ? 0 : reportedAt - from;
      const report = {
        ringId: isLost ? "2.5" : "1.1",
        quorate: true,
        members,
        ageMilliseconds: course.answerAge,
        ...(course.qdeviceVotes === 0 ? {} : { qdeviceVotes: course.qdeviceVotes }),
        ...(silence < 3000 ? {} : { silences: { n1: silence } }),
        ...(course.contactMilliseconds === undefined ? {} : { contactMilliseconds: course.contactMilliseconds }),
      };
      return { node, token: `${index === 0 ? Math.min(0, reportedAt) : reportedAt}`, holder: "agent", report };
    });
    observations = observeLeases(observations, samples, nodes, now, parameters);
    const input = { observations, node: "n1", votes, qdeviceVotes: course.qdeviceVotes } as const;
    const question = { input: { ...input, quorumOverride: false, fencing: "Watchdog" as const }, parameters };
    if (fenceGate(question.input, now, parameters).proven) return { question, now };
  }
  return undefined;
}

const derived = deriveTimings({ nodes: 5 });
assert.ok(derived.ok);
const { timings } = derived;
const parameters = gateParameters(timings);

const courses: fc.Arbitrary<Course> = fc.record({
  votes: fc.array(fc.integer({ min: 0, max: 3 }), { minLength: 2, maxLength: 6 }),
  qdeviceVotes: fc.constantFrom(0, 0, 1, 3),
  contactMilliseconds: fc.constantFrom(undefined, 3500, 3500, 5000),
  deafFrom: fc.array(fc.option(fc.integer({ min: -500, max: 4000 }), { nil: undefined, freq: 5 }), {
    minLength: 6,
    maxLength: 6,
  }),
  lostAt: fc.integer({ min: 4000, max: 12_000 }),
  renewsEvery: fc.constantFrom(500, 1000, 2000),
  answerAge: fc.integer({ min: 0, max: 1500 }),
});

test("replaying a stored proof gives the gate's original verdict", async () => {
  let proofs = 0;
  await fc.assert(
    fc.property(courses, (course) => {
      const found = opened(course);
      if (found === undefined) return;
      proofs += 1;
      const { question, now } = found;
      const record = fenceProof(question, timings, new Map(), now, "2026-11-21T00:00:00.000Z");
      const again = recordedQuestion("n1", record, "Watchdog");
      assert.deepEqual(fenceGate(again.input, 0, again.parameters), fenceGate(question.input, now, parameters));
    }),
    { numRuns: 150 },
  );
  assert.ok(proofs > 30, `${proofs} proofs`);
});

test("the record fits the schema whatever agents report, so that it cannot block recovery", () => {
  const long = "x".repeat(100_000);
  const peers = Array.from({ length: 60 }, (_, index) => `peer${index}`);
  const strange = {
    ringId: long,
    quorate: true,
    members: [...peers, ...Array.from({ length: 5000 }, (_, index) => `${index}${long.slice(0, 300)}`)],
    qdeviceVotes: 1e300,
    contactMilliseconds: 1e300,
    silences: { n1: 1e300 + 0.5 },
  };
  const seen = { token: "", readAt: 0, released: false, renewed: true, spoke: true, changedAt: 0.25, begunAt: -1e9 };
  const lacking = { n1: { since: -1e8, until: 0.1 } };
  const observations = Object.fromEntries(
    peers.map((peer) => [peer, { ...seen, saidAfter: 0.1, lacking, report: strange }]),
  );
  const lost = { ...seen, changedAt: -1e7, lacking: {}, report: strange };
  const input = {
    observations: { ...observations, n1: lost },
    node: "n1",
    votes: Object.fromEntries(peers.map((peer) => [peer, 1])),
    qdeviceVotes: 1,
    quorumOverride: false,
    fencing: "Watchdog",
  } as const;
  assert.ok(fenceGate(input, 1, parameters).proven);
  const leases = new Map([["n1", { holder: long, epoch: 1e300, revision: long }]]);
  const proof = fenceProof({ input, parameters }, timings, leases, 1, "2026-11-21T00:00:00.000Z");
  const node: Pick<ClusterNode, "status"> & object = { status: { fence: { lastFence: { by: "Watchdog", proof } } } };
  const object = {
    apiVersion: "quorate.dev/v1alpha1",
    kind: "ClusterNode",
    metadata: { name: "n1" },
    spec: {},
    ...node,
  };
  assert.deepEqual(validate("ClusterNode", object), []);
  assert.equal(proof.memberships?.flatMap(({ reports }) => reports).length, 32);
});
