/** What is shown of the guests of a host that is lost, by the shipped CRM on an API server in memory. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findCondition, GUESTS } from "../../crds/index.ts";
import { CrmWorld, memoryServer } from "./testing/index.ts";

test("a lost host's guest is Unknown, with its last state and time, until an agent reports it", async () => {
  const world = new CrmWorld({ server: memoryServer(), namespace: "lost", nodes: ["n1", "n2", "n3"] });
  const seen = async (name: string) => {
    const guest = await world.get(GUESTS, name);
    const { status, reason, message } = findCondition(guest, "Ready") ?? {};
    return `${guest.status?.state} ${status} ${reason}: ${message}`;
  };
  await world.start();
  const since = "2026-01-01T00:00:00Z";
  const ready = { type: "Ready", status: "True", reason: "Running", message: "", lastTransitionTime: since } as const;
  /** Not under HA, so nobody starts them elsewhere. */
  for (const [name, node] of [
    ["web", "n1"],
    ["db", "n2"],
  ] as const) {
    const spec = { resources: { memory: "1Gi" }, service: { unit: `${name}.service` } };
    await world.apply([{ kind: "Guest", metadata: { name }, spec }]);
    await world.bind(name, node);
    await world.sees(name, node, "Running", [ready]);
  }
  await world.pass(12);
  assert.match(await seen("web"), /^Running True Running/);

  world.reports.delete("n1");
  await world.pass(15);
  assert.match(await seen("web"), /^Running True Running/, "only its agent is lost: the host is a member");
  world.membership(["n2", "n3"]);
  await world.pass(12);
  const lost = await seen("web");
  assert.match(lost, /^Unknown Unknown NotConfirmed: it was Running on n1, and nobody has confirmed that since 2026-/);
  assert.match(await seen("db"), /^Running True Running/);
  await world.pass(12);
  assert.equal(await seen("web"), lost, "it is said once, with its time");

  world.membership(["n1", "n2", "n3"]);
  await world.sees("web", "n1", "Running", [ready]);
  await world.pass(12);
  assert.match(await seen("web"), /^Running True Running/);
});
