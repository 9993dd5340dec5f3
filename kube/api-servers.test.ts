import assert from "node:assert/strict";
import { it } from "node:test";
import { ApiServers } from "./api-servers.ts";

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
