import assert from "node:assert/strict";
import { test } from "node:test";
import { retained } from "../../crds/index.ts";
import { planSnapshots } from "./controller.ts";

const NOW = Date.parse("2026-03-10T12:00:30Z");
const ago = (seconds: number) => new Date(NOW - seconds * 1000).toISOString();
const guest = {
  metadata: { name: "web1" },
  spec: { volumes: [{ name: "root" }] },
  status: { nodeName: "n1", volumes: [{ name: "root" }] },
};
const snapshot = (name: string, metadata: object, status: object = {}) => ({
  metadata: { name, finalizers: ["quorate.dev/snapshot"], ...metadata },
  spec: { guestName: "web1" },
  status: { nodeName: "n1", snapshotName: name, ...status },
});

function writes(world: object, staying?: string[]): string[] {
  const all = {
    self: { metadata: {} },
    clusters: [{ metadata: { name: "lab" } }],
    guests: [guest],
    snapshotPolicies: [],
    ...world,
  };
  const plan = planSnapshots(all as never, NOW, staying === undefined ? {} : { staying: new Set(staying) });
  const flat = (work: object): string[] =>
    "work" in work ? [work.work].flat().flatMap((one) => flat(one as object)) : [JSON.stringify(work)];
  return flat(plan);
}

test("a snapshot is destroyed only when the API server confirms that it was deleted alone", () => {
  const deleted = (seconds: number) => ({ guestSnapshots: [snapshot("a", { deletionTimestamp: ago(seconds) })] });
  assert.deepEqual(writes(deleted(1)), []);
  assert.match(writes(deleted(6)).join(), /needs/);
  assert.deepEqual(writes(deleted(6), []), []);
  assert.match(writes(deleted(6), ["web1"]).join(), /DataUnwanted/);
  const again = { guests: [{ ...guest, metadata: { name: "web1", creationTimestamp: ago(2) } }] };
  for (const gone of [{ guests: [] }, again, { clusters: [] }, { self: { metadata: { deletionTimestamp: ago(7) } } }]) {
    const said = writes({ ...deleted(6), ...gone }, ["web1"]).join();
    assert.match(said, /"finalizers":\[\].*SnapshotLeft/);
    assert.doesNotMatch(said, /DataUnwanted/);
  }
});

test("missed runs cause one snapshot, and lost or local snapshots do not expire good or replicated ones", () => {
  const made = (name: string, hours: number, status: string, ...more: object[]) =>
    snapshot(
      name,
      { labels: { "quorate.dev/policy": "p" }, creationTimestamp: ago(hours * 3600) },
      { creationTime: ago(hours * 3600), conditions: [{ type: "Ready", status }, ...more] },
    );
  const policy = {
    metadata: { name: "p" },
    spec: { guestSelector: {}, schedule: "hourly", timeZone: "UTC", retention: { last: 1 } },
    status: { lastScheduleTime: ago(5 * 3600) },
  };
  const copied = made("copied", 8, "True", { type: "Replicated", status: "True" });
  const guestSnapshots = [copied, made("old", 7, "True"), made("good", 6, "True"), made("lost", 5, "False")];
  const said = writes({ guestSnapshots, snapshotPolicies: [policy] }).filter((one) => /"(create|delete)"/.test(one));
  assert.deepEqual(
    said.map((one) => /"name":"([^"]+)"/.exec(one)?.[1]),
    ["web1.p.20260310-1200", "old"],
  );
  const afterWrongClock = writes({
    guestSnapshots: [made("old", 7, "True"), made("good", 6, "True"), made("future", -720, "True")],
    snapshotPolicies: [{ ...policy, status: { lastScheduleTime: ago(-720 * 3600) } }],
  }).filter((one) => /"(create|delete)"/.test(one));
  assert.deepEqual(
    afterWrongClock.map((one) => /"name":"([^"]+)"/.exec(one)?.[1]),
    ["web1.p.20260310-1200", "old"],
    "a snapshot dated in the future neither serves a run nor displaces a good one",
  );
  const expires = (status) => {
    const guestSnapshots = [made("old", 30, "True"), made("good", 6, "True")];
    return /"delete"/.test(writes({ guestSnapshots, snapshotPolicies: [{ ...policy, status }] }).join());
  };
  assert.deepEqual([expires(policy.status), expires({ observedRetention: "{}" })], [true, false]);
});

test("a retention keeps the newest of each period, in its time zone", () => {
  const times = [
    "2026-03-09T23:30Z",
    "2026-03-09T10:00Z",
    "2026-03-08T10:00Z",
    "2026-03-02T10:00Z",
    "2025-12-31T10:00Z",
  ];
  const kept = (rules: object, zone?: string) =>
    [...retained(times, Date.parse, rules, zone, NOW)].map((one) => times.indexOf(one));
  assert.deepEqual(kept({ last: 1 }), [0]);
  assert.equal(kept({ last: 0, daily: 0 }).length, times.length);
  assert.deepEqual(kept({ daily: 2 }), [0, 2]);
  assert.deepEqual(kept({ daily: 2 }, "Europe/Vienna"), [0, 1]);
  assert.deepEqual(kept({ weekly: 3 }), [0, 2, 4]);
  assert.deepEqual(kept({ last: 2, yearly: 2 }), [0, 1, 4]);
});

test("a shorter retention, or that of a recreated policy, waits for a day or a confirmation", () => {
  const guestSnapshots = [30, 20].map((hours) =>
    snapshot(
      `s${hours}`,
      { labels: { "quorate.dev/policy": "p" } },
      { creationTime: ago(hours * 3600), conditions: [{ type: "Ready", status: "True" }] },
    ),
  );
  const spec = { guestSelector: {}, schedule: "daily", timeZone: "UTC", retention: { last: 1 } };
  const outcome = (status: object, metadata: object = {}) => {
    const policy = { metadata: { name: "p", creationTimestamp: ago(1e6), ...metadata }, spec, status };
    return /"delete"|RetentionShortened/.exec(writes({ guestSnapshots, snapshotPolicies: [policy] }).join())?.[0];
  };
  const observed = (last: number) => ({ observedRetention: JSON.stringify({ ...spec, retention: { last } }) });
  const since = (hours: number) => ({ ...observed(1), retentionChangeTime: ago(hours * 3600) });
  const confirmed = (hours: number) => ({ annotations: { "quorate.dev/retention-confirmed": ago(hours * 3600) } });
  assert.equal(outcome({}, { creationTimestamp: ago(-1e7) }), '"delete"', "a date in the future stops nothing");
  const waits = [outcome(observed(7)), outcome(since(23)), outcome({}, { creationTimestamp: ago(9) })];
  assert.deepEqual([...waits, outcome(since(2), confirmed(3))], Array(4).fill("RetentionShortened"));
  assert.deepEqual(
    [outcome(observed(1)), outcome(since(25)), outcome(since(2), confirmed(2))],
    Array(3).fill('"delete"'),
  );
});

test("a policy whose selector matches no guest is not Ready", () => {
  const spec = { guestSelector: { matchLabels: { tier: "glod" } }, schedule: "daily", timeZone: "UTC" };
  const snapshotPolicies = [{ metadata: { name: "p", creationTimestamp: ago(1) }, spec }];
  assert.match(writes({ guestSnapshots: [], snapshotPolicies }).join(), /NothingSelected/);
  assert.doesNotMatch(writes({ guestSnapshots: [], snapshotPolicies, guests: [] }).join(), /NothingSelected/);
});
