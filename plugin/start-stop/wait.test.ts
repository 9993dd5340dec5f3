import assert from "node:assert/strict";
import { test } from "node:test";
import { collected } from "../testing/steps.ts";
import { waitForGuest } from "./wait.ts";

const guest = (state, more = {}, annotations = {}) => ({
  metadata: { name: "web1", annotations },
  spec: { runStrategy: "Manual" },
  status: { state, nodeName: "n1", ...more },
});
const record = (state, uid, answered, requestedState = "Started") => ({
  lifecycle: { state, requestedState, command: { uid, action: state === "Started" ? "Start" : "Stop" } },
  commandResult: { uid: answered, outcome: "Ok" },
});

/** Each poll sees the next Guest. @returns the last line, and how many Guests were not read */
async function waited(goal, ...guests) {
  const { lines, waiter } = collected(60_000);
  let last;
  const get = async ({ kind }) => {
    if (kind !== "Guest") return undefined;
    last = guests.shift() ?? last;
    return last;
  };
  await waitForGuest({ client: { get }, namespace: "lab" }, { name: "web1", ...goal }, waiter);
  return [lines.at(-1), guests.length];
}

test("a restart is not complete while the Guest shows its former process", async () => {
  const result = await waited(
    { state: "Started" },
    guest("Running", record("Started", "1", "1"), { "quorate.dev/request": "Restart/x" }),
    guest("Running", record("RequestStop", "2", "1")),
    guest("Running", record("Started", "3", "2")),
    guest("Running", record("Started", "3", "3")),
  );
  assert.deepEqual(result, ["web1 is running on n1", 0]);
});

test("a failed start of a guest that runs on demand ends the wait with its cause", async () => {
  const failed = guest("Failed", { ...record("Stopped", "2", "2", "Stopped"), message: "no br0" });
  await assert.rejects(waited({ state: "Started" }, failed), /web1: Failed on n1: no br0/);
});

test("the progress names an obstacle to a guest's placement, but not the query of the hosts", async () => {
  const unplaced = (reason, message) =>
    guest(
      undefined,
      { nodeName: undefined, conditions: [{ type: "Ready", status: "False", reason, message }] },
      { "quorate.dev/request": "Start/x" },
    );
  const guests = [unplaced("HostsAsked", "n3 has not reported"), unplaced("NoNodeFits", "no node has 4Gi")];
  let last;
  const queued = { spec: { state: "Started" }, status: { state: "Queued", message: "no node: n3 has not reported" } };
  const get = async ({ kind }) => {
    if (kind !== "Guest") return last.status.nodeName === undefined ? queued : undefined;
    last = guests.shift() ?? guest("Running", record("Started", "1", "1"));
    return last;
  };
  const { lines, waiter } = collected(60_000);
  await waitForGuest({ client: { get }, namespace: "lab" }, { name: "web1", state: "Started" }, waiter);
  assert.deepEqual(lines, ["web1: Pending", "web1: Pending: no node has 4Gi", "web1 is running on n1"]);
});

test("the last report of a lost node does not count", async () => {
  const stale = guest("Running", record("Started", "1", "1"));
  await assert.rejects(waited({ state: "Started", awayFrom: "n1" }, stale), { reason: "NotInTime" });
});

test("the progress names a lock that an administrator has set", async () => {
  const { lines, waiter } = collected(2_000);
  const locked = guest("Running", { ...record("RequestStop", "2", "1", "Stopped"), lock: "mine" });
  const client = { get: async ({ kind }) => (kind === "Guest" ? locked : undefined) };
  await assert.rejects(waitForGuest({ client, namespace: "lab" }, { name: "web1", state: "Stopped" }, waiter));
  assert.match(lines[0], /^web1: Running on n1: status.lock "mine" blocks/);
});
