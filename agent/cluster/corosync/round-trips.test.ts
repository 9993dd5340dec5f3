import assert from "node:assert/strict";
import { test } from "node:test";
import { RoundTrips } from "./round-trips.ts";
import { describeRunning } from "./status.ts";

test("a link that becomes slow shows it within a minute, whatever knet's mean says; without answers that mean counts", () => {
  let now = 0;
  let roundTripMs: number | undefined;
  const open = new Set<string>();
  const trips = new RoundTrips(
    {
      openEcho: ({ local, remote }) => {
        open.add(`${local} ${remote}`);
        return { ping: () => roundTripMs, close: () => open.delete(`${local} ${remote}`) };
      },
    },
    { elapsedMs: () => now, wallMs: () => now, sleep: async () => {} },
  );
  const config = new Map(
    [1, 2].flatMap((id) => [
      [`nodelist.node.${id - 1}.nodeid`, `${id}`] as const,
      [`nodelist.node.${id - 1}.ring0_addr`, `10.9.0.${id}`] as const,
    ]),
  );
  const statistics = new Map(
    Object.entries({ connected: "1", latency_samples: "300000", latency_ave: "200" }).map(([name, value]) => [
      `stats.knet.node2.link0.${name}`,
      value,
    ]),
  );
  const after = (seconds: number, answersIn: number | undefined) => {
    roundTripMs = answersIn;
    let latency: number | undefined;
    for (const end = now + seconds * 1000; now < end; now += 5000)
      latency = describeRunning(config, statistics, 1, (...ends) => trips.microseconds(...ends)).links[0]?.peers[0]
        ?.latencyMicroseconds;
    return latency;
  };
  assert.deepEqual(
    [after(60, 0.3), after(15, 10), after(45, 10), after(15, 0.4), after(60, undefined)],
    [300, 300, 10_000, 400, 200],
  );
  trips.forget();
  assert.deepEqual([...open], ["10.9.0.1 10.9.0.2"]);
  now += 60_000;
  trips.forget();
  assert.equal(open.size, 0);
});
