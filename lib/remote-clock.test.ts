import assert from "node:assert/strict";
import { test } from "node:test";
import { expiryTimeMs, RemoteClock } from "./remote-clock.ts";

/** The remote clock shows `elapsed`, and the local one is wrong by `error`. */
function clocks(error) {
  const host = { error, elapsed: 1_000_400 };
  const clock = new RemoteClock({ elapsedMs: () => host.elapsed, wallMs: () => host.elapsed + host.error });
  const ask = (thereMs = 0, backMs = 0) => {
    const askedAt = host.elapsed;
    host.elapsed += thereMs + backMs;
    clock.observe(new Date(askedAt + thereMs).toUTCString(), askedAt);
  };
  return { host, clock, ask, errorMs: () => Math.abs(clock.wallMs() - host.elapsed) };
}

test("slow and invalid replies leave a correct clock alone", () => {
  const { clock, ask, errorMs } = clocks(0);
  for (const reply of [() => ask(0, 60_000), () => ask(60_000, 0), () => clock.observe("soon", 0)]) {
    reply();
    assert.equal(errorMs(), 0);
  }
});

for (const error of [-120_000, 120_000])
  test(`an error of ${error} ms is corrected, and later steps need no reply`, () => {
    const { host, ask, errorMs } = clocks(error);
    ask();
    assert.ok(errorMs() < 1_000);
    host.error = -error;
    assert.ok(errorMs() < 1_000);
    host.error = 0;
    assert.equal(errorMs(), 0);
  });

for (const error of [-86_400_000, 86_400_000])
  test(`a server that is wrong by ${error} ms is followed only as the sole source, and expires nothing`, () => {
    const { host, clock, ask, errorMs } = clocks(0);
    const askWrong = () => {
      host.elapsed += 400_000;
      clock.observe(new Date(host.elapsed + error).toUTCString(), host.elapsed);
    };
    askWrong();
    for (const reply of [ask, askWrong, ask, askWrong]) {
      reply();
      assert.equal(errorMs(), 0);
    }
    askWrong();
    assert.ok(errorMs() > 86_000_000);
    assert.ok(expiryTimeMs(clock) <= host.elapsed);
  });
