import assert from "node:assert/strict";
import { test } from "node:test";
import { afterProbe, bestSample, type Contact, FRESH_MS, isFresh, probeOf, readProbe, writeProbe } from "./contact.ts";

const BEGIN: Contact = { since: 0, samples: [] };

/** Two hosts whose clocks began at other times, and whose times of day differ by three seconds. */
function exchange(rounds: number, wayMs: number): { a: Contact; b: Contact; now: number } {
  let [a, b, now] = [BEGIN, BEGIN, 0];
  const clocks = {
    a: () => ({ elapsedMs: now, wallMs: now }),
    b: () => ({ elapsedMs: now + 777, wallMs: now + 3_000 }),
  };
  for (let round = 0; round < rounds; round++) {
    const toB = probeOf(a, { from: "a", to: "b" }, clocks.a(), false);
    now += wayMs;
    b = afterProbe(b, toB, clocks.b());
    now += 100;
    const toA = probeOf(b, { from: "b", to: "a" }, clocks.b(), round === 0);
    now += wayMs;
    a = afterProbe(a, toA, clocks.a());
    now += 50;
  }
  return { a, b, now };
}

test("both learn that their packets arrive, how long the way is, and by how much the clocks differ", () => {
  const { a, b, now } = exchange(2, 4);
  assert.ok(isFresh(a.heard?.at, now) && isFresh(a.arrivedAt, now) && isFresh(b.arrivedAt, now + 777));
  assert.deepEqual(bestSample(a), { roundTripMs: 8, aheadMs: 3_000 });
  assert.deepEqual(bestSample(b), { roundTripMs: 8, aheadMs: -3_000 });
});

test("full packets are known for each way", () => {
  const { a, b, now } = exchange(3, 1);
  assert.ok(isFresh(a.fullHeardAt, now), "b has sent one");
  assert.ok(isFresh(b.fullArrivedAt, now + 777), "and heard that it came");
  assert.deepEqual([a.fullArrivedAt, b.fullHeardAt], [undefined, undefined], "a has sent none");
});

test("a probe received long ago is not echoed, and does not count", () => {
  const { a, now } = exchange(1, 1);
  const later = { elapsedMs: now + FRESH_MS, wallMs: 0 };
  assert.equal(probeOf(a, { from: "a", to: "b" }, later, false).heard, undefined);
  assert.equal(isFresh(a.heard?.at, later.elapsedMs), false);
});

test("a time of an agent that was restarted since gives no round trip", () => {
  const heard = { sentAt: 900_000, agoMs: 10, full: false };
  const probe = { from: "b", to: "a", sentAt: 5, wallMs: 5, isFull: false, heard };
  assert.deepEqual(afterProbe(BEGIN, probe, { elapsedMs: 2_000, wallMs: 0 }).samples, []);
});

test("a probe fills its packet, and anything else from the network is not a probe", () => {
  const probe = probeOf(exchange(1, 1).a, { from: "a", to: "b" }, { elapsedMs: 1, wallMs: 2 }, true);
  const data = writeProbe(probe, 1_472);
  assert.equal(data.length, 1_472);
  assert.deepEqual(readProbe(data), probe);
  const broken = [
    { ...probe, wallMs: "2" },
    { ...probe, to: 1 },
    { ...probe, heard: null },
    { ...probe, heard: {} },
    null,
    7,
  ];
  for (const text of ["", "\u0000\u0001", "{", ...broken.map((each) => JSON.stringify(each))])
    assert.equal(readProbe(Buffer.from(text)), undefined, text);
});
