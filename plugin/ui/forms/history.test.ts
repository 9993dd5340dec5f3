import assert from "node:assert/strict";
import { test } from "node:test";
import { shortenedRule } from "./history.ts";

const NOW = Date.parse("2026-03-27T02:30:00Z") / 1000;
const USUAL = { daily: 7, weekly: 4, monthly: 6, yearly: 2 };

for (const [from, before, to, after, rule] of [
  ["02:00", { last: 30 }, "hourly", { last: 30 }, "last"],
  ["02:00", { last: 30 }, "2,3:00", { last: 30 }, "last"],
  ["02:00", { last: 30, monthly: 6 }, "hourly", { last: 30, monthly: 6 }, "last"],
  ["02:00", { hourly: 24 }, "hourly", { hourly: 24 }, "hourly"],
  ["sat 03:00", USUAL, "02:00", USUAL, "daily"],
  ["02:00", { last: 1000 }, "hourly", { last: 1000, daily: 999 }, "last"],
  ["02:00", { last: 30 }, "hourly", { last: 720 }, undefined],
  ["02:00", { last: 30 }, "hourly", { last: 30, daily: 30 }, undefined],
  ["02:00", { last: 30 }, "03:00", { last: 30 }, undefined],
  ["hourly", { last: 30 }, "02:00", { last: 30 }, undefined],
  ["02:00", USUAL, "hourly", USUAL, undefined],
  ["sat 03:00", USUAL, "02:00", { ...USUAL, weekly: 7 }, undefined],
  ["monthly", { monthly: 1 }, "02:00", { monthly: 1 }, undefined],
  ["hourly", { hourly: 24, daily: 7 }, "*/15", { hourly: 24, daily: 7 }, undefined],
])
  test(`from ${from} ${JSON.stringify(before)} to ${to} ${JSON.stringify(after)} shortens ${rule ?? "nothing"}`, () => {
    assert.equal(shortenedRule({ schedule: from, retention: before }, { schedule: to, retention: after }, NOW), rule);
  });
