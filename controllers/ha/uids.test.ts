import assert from "node:assert/strict";
import { it } from "node:test";
import { HA_RESOURCES } from "../../crds/index.ts";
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
