import assert from "node:assert/strict";
import { it } from "node:test";
import { GUESTS, HA_RESOURCES } from "../../crds/index.ts";
import { MemoryLab, namespace } from "./testing/memory-lab.ts";

it("command uids stay unique when the same leader restarts its counter", async () => {
  const uids = [];
  for (const lab of [new MemoryLab(), new MemoryLab()]) {
    await lab.start();
    const web = await lab.api.get(HA_RESOURCES, { namespace, name: "web" });
    uids.push(web?.status?.command?.uid);
  }
  assert.ok(uids[0] !== undefined && uids[0] !== uids[1], uids.join(" and "));
});

it("a decision is written again if a delayed write brings back the command that a new leader has found", async () => {
  const lab = await new MemoryLab().start();
  const status = async () => (await lab.api.get(HA_RESOURCES, { namespace, name: "web" }))?.status;
  const { state, command } = await status();
  await lab.patch(GUESTS, "web", { status: { state: "Running", lastNodeName: "n1" } }, "status");
  lab.newLeader();
  await lab.pass(12);
  await lab.patch(HA_RESOURCES, "web", { spec: { state: "Stopped" } });
  await lab.pass(3);
  const decided = await status();
  assert.notEqual(decided.command.uid, command.uid);
  await lab.patch(HA_RESOURCES, "web", { status: { state, command } }, "status");
  await lab.pass(1);
  assert.deepEqual([(await status()).state, (await status()).command.uid], [decided.state, decided.command.uid]);
});
