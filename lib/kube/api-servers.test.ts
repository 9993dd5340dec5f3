import assert from "node:assert/strict";
import { it } from "node:test";
import { ApiServers } from "./api-servers.ts";
import { ManualClock } from "./testing/manual-clock.ts";

it("an API server that is down stays known for an hour", async () => {
  const [one, two] = ["https://192.0.2.1:6443", "https://192.0.2.2:6443"];
  const slice = JSON.stringify({ endpoints: [{ addresses: ["192.0.2.1"] }], ports: [{ port: 6443 }] });
  const written = [];
  let minutes = 0;
  const clock = {
    elapsedMs: () => minutes * 60_000,
    // Only the discovery sleeps for a minute. The rejection ends each loop.
    sleep: (ms) => (ms === 60_000 && minutes++ < 90 ? Promise.resolve() : Promise.reject(new Error("stopped"))),
  };
  await new ApiServers({
    transport: { server: one, text: async () => slice, useServer: async () => {} },
    memory: { read: async () => [one, two], write: async (origins) => void written.push({ minutes, origins }) },
    clock,
    log: { debug() {}, info() {} },
  }).follow(new AbortController().signal);
  assert.deepEqual(written, [{ minutes: 61, origins: [one] }]);
});

it("slow API servers cause few switches, and a dead one is left quickly after they have recovered", async (t) => {
  const origins = ["https://192.0.2.1:6443", "https://192.0.2.2:6443"];
  const clock = new ManualClock();
  const stop = new AbortController();
  t.after(() => stop.abort());
  // The server in use has the load of the watches.
  let latencyMs = (server) => (server === transport.server ? 2_500 : 500);
  let switches = 0;
  const transport = {
    server: origins[0],
    text: ({ via, signal }) => clock.sleep(latencyMs(via?.server), signal).then(() => "{}"),
    async useServer(server) {
      transport.server = server;
      switches++;
    },
  };
  const memory = { read: async () => origins };
  void new ApiServers({ transport, memory, clock, log: { debug() {}, info() {} } }).follow(stop.signal);
  await clock.advance(55_000);
  assert.ok(switches <= 4, `${switches} switches`);

  latencyMs = () => 10;
  await clock.advance(60_000);
  const dead = transport.server;
  latencyMs = (server) => (server === dead ? 3_600_000 : 10);
  await clock.advance(2_100);
  assert.notEqual(transport.server, dead);
});
