import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { pino } from "pino";
import { BEAT_ANNOTATION, GUESTS, GUESTS_ANNOTATION, type Guest, HA_RESOURCES } from "../crds/index.ts";
import { createNamespaces } from "../crds/testing/index.ts";
import { systemClock } from "../lib/clock.ts";
import { createLease, KubeClient, LEASES, releaseLease, takeLease } from "../lib/kube/index.ts";
import {
  type ControlPlane,
  kindsEstablished,
  startControlPlane,
  whyNoControlPlane,
} from "../lib/kube/testing/control-plane/index.ts";
import { timePasses, until } from "../lib/kube/testing/until.ts";
import { GuestWatch } from "./guests/drivers/guest-watch.ts";
import { GuestRecords, type Guests } from "./guests/drivers/index.ts";
import { IDLE_COLLABORATORS } from "./guests/drivers/testing/idle-collaborators.ts";
import { LeaseFile, NodeLease, StartGate } from "./ha/lrm/index.ts";
import { FakeHost } from "./host/testing/fake-host.ts";

const skip = whyNoControlPlane() ?? false;
const namespace = "lab";
const bootId = "00000000-0000-4000-8000-000000000001.1";
const crds = join(import.meta.dirname, "../crds");

describe("a start on a real API server", { skip }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  const host = new FakeHost();

  before(async () => {
    controlPlane = await startControlPlane();
    await controlPlane.kubectl(["apply", "--server-side", "-f", crds]);
    await kindsEstablished(controlPlane);
    await controlPlane.kubectl(["apply", "-f", join(crds, "admission", "lease-epoch.yaml")]);
    await createNamespaces(controlPlane, [namespace]);
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
    await policyInForce();
    await client.create(GUESTS, {
      metadata: { name: "web", namespace },
      spec: {
        resources: { cpu: 1, memory: "64Mi" },
        volumes: [{ name: "root", storageName: "tank", size: "64Mi" }],
        machine: { driver: "QEMU" },
      } as Guest["spec"],
    });
    await client.applyStatus(
      GUESTS,
      { metadata: { name: "web", namespace }, status: { nodeName: "n1", vmid: 100 } },
      { fieldManager: "quorate-guests", force: true },
    );
    await client.create(HA_RESOURCES, { metadata: { name: "web", namespace }, spec: { state: "Started" } as never });
    const status = { state: "Started", nodeName: "n1", command: { uid: "u1", action: "Start" } } as never;
    await client.applyStatus(
      HA_RESOURCES,
      { metadata: { name: "web", namespace }, status },
      { fieldManager: "quorate-crm", force: true },
    );
  });
  after(async () => {
    host[Symbol.dispose]();
    await controlPlane?.stop();
  });

  /** An admission policy comes into force a moment after it is accepted. */
  async function policyInForce(): Promise<void> {
    const probe = { namespace, name: "quorate-agent-probe" };
    let lease = await createLease(client, probe, { holder: "probe/b1", durationSeconds: 15, epoch: 1_000 });
    const refused = async () => {
      const epoch = (lease.spec?.leaseTransitions ?? 0) - 1;
      try {
        lease = await client.replace(LEASES, { ...lease, spec: { ...lease.spec, leaseTransitions: epoch } });
        return false;
      } catch {
        return true;
      }
    };
    await until("the policy is in force", refused);
  }

  const lease = (): NodeLease =>
    new NodeLease({
      ledger: { annotations: () => ({}), observeLease: () => false, setVerification: () => {} },
      client,
      namespace,
      node: "n1",
      bootId,
      leaseSeconds: 15,
      renewalGoodMs: () => 10_000,
      clock: systemClock,
      file: new LeaseFile(host, namespace, "quorate-agent-n1"),
    });
  const says = (guests: string) => ({ annotations: () => ({ [GUESTS_ANNOTATION]: guests }), guestsMayRun: false });
  const key = { namespace, name: "quorate-agent-n1" };
  const gateOf = (own: NodeLease) =>
    new StartGate({
      client,
      namespace,
      node: "n1",
      lease: own,
      ledger: { isAheadOf: () => false },
      witnesses: { isVerified: true, verify: () => [], expire: () => {} },
      clock: systemClock,
      members: () => [],
      leaseMs: () => 0,
    });

  it("is confirmed, announced and written for the very Guest that was read, and for no other", async () => {
    const own = lease();
    assert.equal(await own.acquire(says("{}")), true);
    const gate = gateOf(own);
    const before = await gate.confirm("web", "u1");
    await own.beat(says('{"web":""}'));
    const now = await gate.confirm("web", "u1", before);
    const watch = new GuestWatch(
      { node: "n1", namespace, client, clock: systemClock, log: pino({ level: "silent" }) },
      {
        ...IDLE_COLLABORATORS,
        drivers: { conflict: () => undefined } as unknown as Guests,
        guestRecords: new GuestRecords(host, namespace),
        guests: () => [],
        renewedAt: () => undefined,
        onChange: () => undefined,
      },
    );
    await watch.recordStart(now);
    const written = await client.get(GUESTS, { namespace, name: "web" });
    assert.equal(written?.status?.lastNodeName, "n1");
    assert.deepEqual(written?.status?.volumes, [{ name: "root", storageName: "tank", size: "64Mi" }]);
    await assert.rejects(watch.recordStart(now), { reason: "IntentNotWritten" }, "it is another version by now");
    await assert.rejects(gate.confirm("web", "u1", now), { reason: "GuestChanged" });
  });

  it("does not happen while another node's Lease names the guest", async () => {
    const other = { namespace, name: "quorate-agent-n2" };
    const annotations = { [GUESTS_ANNOTATION]: '{"web":"2026-11-30T00:00:00Z"}', [BEAT_ANNOTATION]: "b7:1" };
    const runs = await createLease(client, other, { holder: "n2/b7", durationSeconds: 15, annotations });
    const own = lease();
    await own.read();
    const gate = gateOf(own);
    await assert.rejects(gate.confirm("web", "u1"), { reason: "RunsElsewhere" });
    const fenced = await takeLease(client, runs, { holder: "quorate-crm", durationSeconds: 15 });
    await gate.confirm("web", "u1");
    await releaseLease(client, fenced);
    await gate.confirm("web", "u1");
  });

  it("waits after the Lease was rolled back, until it is held under a new highest epoch", async () => {
    const own = lease();
    const backup = await client.get(LEASES, key);
    for (let i = 0; i < 2; i += 1) {
      await timePasses(30, "renewals are of other moments");
      await own.beat(says("{}"));
    }
    // Imitate an etcd restore by recreating the Lease with its old content.
    await client.delete(LEASES, key);
    const { annotations = {} } = backup?.metadata ?? {};
    await client.create(LEASES, { metadata: { ...key, annotations }, spec: { ...backup?.spec } });
    const gate = gateOf(own);
    await assert.rejects(gate.confirm("web", "u1"), { reason: "StoreWentBack" });
    await own.beat(says("{}"));
    assert.notEqual(own.observation.wentBackSince, undefined);
    assert.equal(await own.acquire(says("{}")), false);
    const epoch = own.own.epoch;
    assert.equal(await own.resume(says("{}")), true);
    assert.equal(own.observation.wentBackSince, undefined);
    assert.ok(own.observation.epoch > epoch);
    await gate.confirm("web", "u1");
  });
});
