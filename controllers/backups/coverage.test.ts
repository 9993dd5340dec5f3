import assert from "node:assert/strict";
import { test } from "node:test";
import { agesOf, coverage, freshness, unselected } from "./coverage.ts";

const volumes = [{ name: "root", storageName: "tank", size: "1Gi" }];
const metadata = (name: string, labels = {}) => ({ name, labels, creationTimestamp: "2026-01-01T00:00:00Z" });
const guests = ["db", "web", "new"].map((name) => ({
  metadata: metadata(name, { tier: name }),
  spec: { volumes },
  status: name === "new" ? {} : { vmid: 100, volumes },
})) as never;
const policy = (more = {}) =>
  ({ metadata: metadata("p"), spec: { guestSelector: {}, schedule: "02:00", timeZone: "UTC", ...more } }) as never;
const backup = (guestName: string, phase: string) => ({
  metadata: {},
  spec: { guestName, policyName: "p" },
  status: { phase, dataTime: "2026-01-01T02:00:01Z" },
});

test("a backup is overdue six hours after its time, and one that failed does not count", () => {
  const backups = [backup("db", "Completed"), backup("web", "Failed")] as never;
  const at = (time: string, more = {}) =>
    freshness(agesOf(policy(more), guests, backups, Date.parse(time)), Date.parse(time));
  assert.equal(at("2026-01-01T07:59:00Z").status, "True");
  assert.match(at("2026-01-01T08:01:00Z").message, /of "web";/);
  assert.match(at("2026-01-02T08:01:00Z").message, /of "db", "web";/);
  assert.equal(at("2026-01-02T08:01:00Z", { suspend: true }).status, "True");
});

test("a backup dated in the future does not make a guest's backups fresh", () => {
  const misdated = { ...backup("db", "Completed"), status: { phase: "Completed", dataTime: "2026-02-01T02:00:01Z" } };
  const now = Date.parse("2026-01-02T08:01:00Z");
  assert.match(freshness(agesOf(policy(), guests, [misdated] as never, now), now).message, /of "db", "web";/);
});

test("guests with disks that no policy selects are named", () => {
  const some = policy({ guestSelector: { matchLabels: { tier: "db" } } });
  assert.match(coverage(unselected(guests, [some])).message, /selects "web";/);
  assert.equal(coverage(unselected(guests, [some, policy()])).status, "True");
});
