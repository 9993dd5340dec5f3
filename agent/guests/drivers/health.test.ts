import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { QuorateError } from "../../../lib/errors.ts";
import { ManualClock } from "../../../lib/kube/testing/manual-clock.ts";
import { until } from "../../../lib/kube/testing/until.ts";
import { guestFindings } from "./conditions.ts";
import { GuestHealth } from "./health.ts";
import { StartRefused } from "./start-refused.ts";

const guestWith = (spec = {}, status = {}, name = "web1") => ({
  metadata: { name },
  spec: { resources: { cpu: 1, memory: "1Gi" }, machine: { driver: "QEMU" }, ...spec },
  status: { vmid: 100, ...status },
});
const healthOf = (clock, reconcile) =>
  new GuestHealth(
    { namespace: "lab", clock, log: console },
    {
      volumes: { change: async () => undefined },
      keepsDevices: async () => false,
      isKeptRunning: () => true,
      drivers: { reconcile },
      guestRecords: { complete: async (guest) => guest },
    },
  );
const fine = { pendingChanges: [], addresses: ["127.0.0.1"] };

test("a guest serves from its first good probe until too many in a row have failed", async () => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const clock = new ManualClock();
  let polls = 0;
  const health = healthOf(clock, async () => ({ ...fine, polls: ++polls }));
  const guest = guestWith({ readinessProbe: { type: "TCP", port: server.address().port, failureThreshold: 2 } });
  assert.match(health.of(guest).notServing, /not been probed/);
  health.check([guest]);
  await until("it serves", () => health.of(guest).notServing === undefined);
  server.close();
  await until("it serves no more", async () => {
    await clock.advance(5_000);
    health.check([guest]);
    return health.of(guest).notServing !== undefined;
  });
  assert.match(health.of(guest).notServing, /cannot connect to 127\.0\.0\.1/);
  assert.ok(polls >= 3, "one failure was not enough");
});

test("a guest that was Ready stays so when its agent is restarted, and one that hangs delays no other", async () => {
  const health = healthOf(new ManualClock(), ({ name }) =>
    name === "hangs" ? new Promise(() => {}) : Promise.resolve(fine),
  );
  const ready = guestWith(
    { readinessProbe: { type: "GuestAgent" } },
    { conditions: [{ type: "Ready", status: "True" }] },
  );
  health.check([guestWith({}, {}, "hangs"), ready]);
  await until("the look", () => health.of(ready).details !== undefined);
  assert.equal(health.of(ready).notServing, undefined);
});

test("keeps the reason of a failed start, that of a wait only during the attempt, and none from the start gate", async () => {
  const clock = new ManualClock();
  const health = healthOf(clock, async () => fine);
  health.startEnded("failed", new QuorateError("BridgeMissing", "no bridge"));
  health.startEnded("waits", new StartRefused("ImageNotReady", "12 %"));
  health.startEnded("gate", new StartRefused("GuestChanged", ""));
  const reasons = () => ["failed", "waits", "gate"].map((name) => health.startProblem(name)?.reason);
  assert.deepEqual(reasons(), ["BridgeMissing", "ImageNotReady", undefined]);
  await clock.advance(60_000);
  assert.deepEqual(reasons(), ["BridgeMissing", undefined, undefined]);
});

test("a guest that does not work is not Ready, and a change that waits is shown until the restart", () => {
  const said = (facts, status = {}) =>
    guestFindings(guestWith({}, status), { node: "n1", state: "Running", details: fine, ...facts }).map(
      ({ type, status, reason }) => `${type} ${status} ${reason}`,
    );
  const fault = (reason) => ({ reason, message: "" });
  assert.deepEqual(said({}), ["Ready True Running"]);
  assert.deepEqual(said({ fault: fault("NoSpace") }), ["Ready False NoSpace"]);
  assert.deepEqual(said({ details: { ...fine, fault: fault("NetworkLost") } }), ["Ready False NetworkLost"]);
  assert.deepEqual(said({ notServing: "" }), ["Ready False ProbeFailed"]);
  const ended = { state: "Stopped", details: undefined, fault: fault("Panicked") };
  assert.deepEqual(said(ended, { lastNodeName: "n1" }), ["Ready False Panicked"]);
  assert.deepEqual(said(ended, { lastNodeName: "n2" }), ["Ready False Stopped"]);
  assert.deepEqual(said({ details: { ...fine, pendingChanges: ["resources.cpu"] } }), [
    "Ready True Running",
    "RestartRequired True SpecChanged",
  ]);
  assert.deepEqual(said({}, { conditions: [{ type: "RestartRequired" }] }), [
    "Ready True Running",
    "RestartRequired False UpToDate",
  ]);
});
