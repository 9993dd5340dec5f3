import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_NODES, type ClusterNode, nodeLeaseName } from "../../crds/index.ts";
import { LEASES, type Lease } from "../../lib/kube/index.ts";
import { ManualClock } from "../../lib/kube/testing/manual-clock.ts";
import { MemoryApi } from "../../simulator/api/memory-api.ts";
import { confirmOff } from "./confirm-off.ts";

const namespace = "lab";

async function lab() {
  const clock = new ManualClock();
  const client = new MemoryApi(clock).client();
  const metadata = { name: "n1", namespace };
  await client.create(CLUSTER_NODES, { metadata, spec: {} } as unknown as ClusterNode);
  const spec = { holderIdentity: "n1/boot-1", leaseTransitions: 3, renewTime: "2026-01-01T00:00:00.000000Z" };
  const lease = await client.create(LEASES, { metadata: { name: nodeLeaseName("n1"), namespace }, spec } as Lease);
  const say = (isSure: boolean) => confirmOff(client, { namespace, node: "n1", isSure }, clock);
  const told = async () => (await client.get(CLUSTER_NODES, { namespace, name: "n1" }))?.metadata.annotations;
  return { clock, client, lease, say, told };
}

test("the confirmation is for the boot that holds the Lease", async () => {
  const { clock, say, told } = await lab();
  const said = say(true);
  await clock.advance(6_000);
  assert.match(
    await said,
    /last heartbeat was at 2026-01-01T00:00:00Z.* start elsewhere, unless they need your consent/,
  );
  assert.deepEqual(await told(), { "quorate.dev/host-off": "n1/boot-1@3" });
});

test("without --yes it explains what a wrong confirmation destroys, and gives none", async () => {
  const { say, told } = await lab();
  await assert.rejects(say(false), { reason: "Usage", message: /run twice/ });
  assert.equal(await told(), undefined);
});

test("refuses a host whose agent is alive", async () => {
  const { clock, client, lease, say, told } = await lab();
  const refused = assert.rejects(say(true), { reason: "HostSpeaks" });
  await clock.advance(2_000);
  await client.replace(LEASES, {
    ...lease,
    spec: { ...lease.spec, renewTime: "2026-01-01T00:00:02.000000Z" },
  } as Lease);
  await clock.advance(4_000);
  await refused;
  assert.equal(await told(), undefined);
});
