import assert from "node:assert/strict";
import { it } from "node:test";
import { CLUSTERS } from "../../crds/index.ts";
import { leaseHolder } from "../../lib/kube/index.ts";
import { MemoryLab } from "./testing/memory-lab.ts";

it("invalid timings disable fencing, without falling back to the previous timings", async () => {
  const holderAfterCut = async (spec: object) => {
    const lab = await new MemoryLab().start();
    await lab.answer("web", "n1");
    await lab.patch(CLUSTERS, "lab", { spec });
    await lab.pass(2);
    lab.members = ["n2", "n3"];
    await lab.pass(90);
    const lease = await lab.lease("n1");
    return lease === undefined ? undefined : leaseHolder(lease);
  };
  assert.notEqual(await holderAfterCut({}), "n1/boot");
  assert.equal(await holderAfterCut({ tokenMilliseconds: 500, ha: { watchdogTimeoutSeconds: 60 } }), "n1/boot");
});
