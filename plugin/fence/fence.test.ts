import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_NODES, type ClusterNode, nodeLeaseName } from "../../crds/index.ts";
import { LEASES, type Lease } from "../../lib/kube/index.ts";
import { ManualClock } from "../../lib/kube/testing/index.ts";
import { MemoryApi } from "../../simulator/api/memory-api.ts";
import { collected } from "../testing/steps.ts";
import { fence } from "./fence.ts";

const namespace = "lab";

async function lab(devices: object[] = [{ name: "ipmi", agent: "fence_ipmilan" }]) {
  const clock = new ManualClock();
  const client = new MemoryApi(clock).client();
  for (const name of ["n1", "n2"]) {
    const spec = { fencing: { mode: "Watchdog", devices } };
    await client.create(CLUSTER_NODES, { metadata: { name, namespace }, spec } as unknown as ClusterNode);
  }
  const spec = { holderIdentity: "n1/boot-1", leaseTransitions: 3, renewTime: "2026-01-01T00:00:00.000000Z" };
  await client.create(LEASES, { metadata: { name: nodeLeaseName("n1"), namespace }, spec } as Lease);
  const write = (name: string, status: object) =>
    client.mergePatch(CLUSTER_NODES, { namespace, name }, { status }, { fieldManager: "test", subresource: "status" });
  return {
    clock,
    request: (isSure: boolean) =>
      fence(client, { namespace, node: "n1", reason: "smoke", isSure }, collected(120_000, clock).waiter),
    annotation: async () =>
      (await client.get(CLUSTER_NODES, { namespace, name: "n1" }))?.metadata.annotations?.["quorate.dev/fence"],
    /** What the CRM orders, and the agent of n2 answers. */
    answer: async (outcome: "Off" | "Failed", message: string) => {
      const order = { uid: "u", nodeName: "n2", level: 1, boot: "n1/boot-1@3", failures: outcome === "Off" ? 0 : 1 };
      await write("n2", { fenceAnswers: [{ uid: "u", nodeName: "n1", outcome, message }] });
      await write("n1", { fence: { order } });
    },
  };
}

test("a request is for the boot that holds the Lease, and ends when the host is off", async () => {
  const { clock, request, annotation, answer } = await lab();
  const said = request(true);
  await clock.advance(1_000);
  assert.deepEqual(JSON.parse((await annotation()) ?? ""), {
    boot: "n1/boot-1@3",
    until: "2026-01-01T00:02:00Z",
    reason: "smoke",
  });
  await answer("Off", "ipmi confirmed that it is off");
  await clock.advance(1_000);
  assert.match(
    await said,
    /^n1: ipmi confirmed that it is off\. .* start elsewhere .* stays off until you switch it on$/,
  );
});

test("it is withdrawn when the devices fail, or nobody answers", async () => {
  const failing = await lab();
  const failed = assert.rejects(failing.request(true), {
    reason: "DeviceFailed",
    message: /may still have power: no answer/,
  });
  await failing.clock.advance(1_000);
  await failing.answer("Failed", "no answer");
  await failing.clock.advance(1_000);
  await failed;
  assert.equal(await failing.annotation(), undefined);
  const silent = await lab();
  const late = assert.rejects(silent.request(true), { reason: "NotInTime" });
  await silent.clock.advance(121_000);
  await late;
  assert.equal(await silent.annotation(), undefined);
});

test("without --yes it explains the effect on guests, and without devices the alternatives", async () => {
  const { request, annotation } = await lab();
  await assert.rejects(request(false), { reason: "Usage", message: /loses its power at once.*Confirm with --yes/ });
  assert.equal(await annotation(), undefined);
  await assert.rejects((await lab([])).request(true), { reason: "Usage", message: /confirm-off n1/ });
});
