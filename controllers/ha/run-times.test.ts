import assert from "node:assert/strict";
import { test } from "node:test";
import { GUESTS_ANNOTATION, nodeLeaseName } from "../../crds/index.ts";
import { leaseTerm } from "../../lib/kube/index.ts";
import { RunTimes } from "./run-times.ts";
import { currentMembership, observeLeases } from "./step/index.ts";

const TIMINGS = { fenceDelay: 20_000, leaseDuration: 16_000, reportFreshness: 6_000 };

/**
 * The second until which a guest may have run on node a, whose last report is fresh until second 16.
 * `override` is the first and last second of a quorum override, and node a may still apply it until `missedUntil`.
 * @param phases after 10 s in which all are members: seconds, and the members that each live agent reports
 */
function ranUntil(
  names,
  phases,
  {
    qdevice = 0,
    override = [0, 0],
    missedUntil = 0,
    mode = "Watchdog",
    status = { guarded: true },
    isOff = false,
  } = {},
) {
  const nodes = [...names];
  const votes = Object.fromEntries(nodes.map((node) => [node, 1]));
  const totalVotes = nodes.length + qdevice;
  const objects = {
    nodes: [{ metadata: { name: "a" }, spec: { fencing: { mode } } }],
    resources: [{ metadata: { name: "web" }, status }],
    leases: [
      {
        metadata: { name: nodeLeaseName("a"), annotations: { [GUESTS_ANNOTATION]: '{"web":""}' } },
        spec: { renewTime: "last" },
      },
    ],
  };
  const confirmedOff = new Map(isOff ? [["a", { boot: leaseTerm(objects.leases[0]), renewTime: "last" }]] : []);
  const times = new RunTimes();
  const samples = new Map();
  let observations = {};
  let now = 0;
  for (const [seconds, reports] of [[10, Object.fromEntries(nodes.map((node) => [node, names]))], ...phases])
    for (let second = 0; second < seconds; second++) {
      now += 1000;
      for (const [node, [...members]] of Object.entries<string>(reports)) {
        const report = { members, quorate: members.length * 2 > totalVotes };
        samples.set(node, { node, token: `${now}`, holder: "agent", report });
      }
      observations = observeLeases(observations, [...samples.values()], nodes, now, TIMINGS);
      const membership = currentMembership(observations, now, TIMINGS);
      const overrides = {
        quorumOverride: now >= override[0] * 1000 && now <= override[1] * 1000,
        mayRunOverride: now >= override[0] * 1000 && now <= missedUntil * 1000 ? ["a"] : [],
      };
      times.record(
        { membership, observations, ...objects, confirmedOff, votes, totalVotes, ...overrides, ...TIMINGS },
        now,
      );
    }
  return times.until("a", "web") / 1000;
}

const QUORATE = { b: "bc", c: "bc" };

for (const [name, until, names, phases, options] of [
  ["a quorate report without the node", 16, "abc", [[90, QUORATE]]],
  ["a short wait for its fence device", 16, "abc", [[20, QUORATE]], { mode: "Hardware" }],
  ["a long wait for its fence device", 80, "abc", [[90, QUORATE]], { mode: "Hardware" }],
  ["a long wait without an armed watchdog", 80, "abc", [[90, QUORATE]], { status: { guarded: false } }],
  ["a long wait of a frozen guest", 80, "abc", [[90, QUORATE]], { status: { guarded: true, state: "Freeze" } }],
  ["a long wait after a quorum override", 80, "abc", [[90, QUORATE]], { override: [5, 16], missedUntil: 100 }],
  ["an override whose end it missed", 80, "abc", [[90, QUORATE]], { override: [2, 8], missedUntil: 100 }],
  ["an override that began before its reset", 80, "abc", [[90, QUORATE]], { override: [20, 100] }],
  ["an override that began after its reset", 16, "ab", [[90, { b: "b" }]], { override: [50, 100], missedUntil: 100 }],
  ["a long wait after its power-off", 16, "abc", [[90, QUORATE]], { mode: "Hardware", isOff: true }],
  ["reports of a minority", 100, "abc", [[90, { c: "c" }]]],
  ["reports of a majority without quorum", 16, "abc", [[90, { b: "b", c: "c" }]]],
  ["the other of two hosts", 16, "ab", [[90, { b: "b" }]]],
  ["the other of two hosts without the QDevice's vote", 100, "ab", [[90, { b: "b" }]], { qdevice: 1 }],
  [
    "the other of two hosts after a quorum override",
    100,
    "ab",
    [[90, { b: "b" }]],
    { override: [5, 16], missedUntil: 100 },
  ],
  [
    "an outage after the fence delay",
    16,
    "abc",
    [
      [30, QUORATE],
      [60, {}],
    ],
  ],
  [
    "an outage before the fence delay",
    100,
    "abc",
    [
      [10, QUORATE],
      [80, {}],
    ],
  ],
])
  test(`with ${name}, the age of copies counts until second ${until}`, () => {
    assert.equal(ranUntil(names, phases, options), until);
  });
