import assert from "node:assert/strict";
import { test } from "node:test";
import { QDevice } from "./qdevice.ts";

test("a server in a guest is refused even while corosync-qdevice fails", async () => {
  const macAddress = "02:00:00:00:00:01";
  const host = {
    readFile: async () => undefined,
    run: async (command) => (command === "ip" ? { stdout: `lladdr ${macAddress}` } : assert.fail("the unit failed")),
  };
  const guests = [];
  const qdevice = new QDevice(
    { host, clock: { elapsedMs: () => 0, sleep: async () => {} }, log: { error: () => {} } },
    { cluster: () => ({ spec: { qdevice: { host: "127.0.0.1" } } }), guests: () => guests, config: () => undefined },
  );
  await qdevice.follow();
  assert.equal(qdevice.state.service, "Failed");
  guests.push({ metadata: { name: "arbiter" }, spec: { machine: { networks: [{ macAddress }] } } });
  await qdevice.follow();
  assert.equal(qdevice.state.service, "Refused");
});
