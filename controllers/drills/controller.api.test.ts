/** What the controllers' account may do with clones and backups, with the chart's roles and policies. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { agentClient, controllersClient, startApiWithAccess } from "../../charts/quorate/testing.ts";
import { BACKUPS, CLUSTERS, FAILOVER_TESTS, GUESTS, RESTORES } from "../../crds/index.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../lib/log.ts";
import { carryOut } from "../runtime/index.ts";
import { planDrills } from "./controller.ts";

const [namespace, how] = ["lab", { fieldManager: "test" }];
const volumes = [{ name: "root", storageName: "tank", size: "4Gi" }];

describe("the controllers' account", { skip: whyNoControlPlane() }, () => {
  let plane: ControlPlane;
  let admin: KubeClient;
  let controllers: KubeClient;
  const create = (type, name: string, spec: object, client = admin) =>
    client.create(type, { metadata: { namespace, name }, spec }, how);

  before(async () => {
    plane = await startApiWithAccess();
    await plane.kubectl(["create", "namespace", namespace]);
    [admin, controllers] = [KubeClient.fromKubeconfig(plane.kubeconfig), await controllersClient(plane)];
  });
  after(() => plane?.stop());

  /** Runs the step of a drill that creates its clone. @returns its result, if it has ended */
  async function beginDrill(guest, more: object = {}) {
    const name = guest.metadata.name;
    const readiness = { type: "Console", text: "login:" };
    const test = await create(FAILOVER_TESTS, name, { guestName: name, readiness, ...more });
    const current = { startTime: test.metadata.creationTimestamp, cloneName: `${name}-1`, nodeName: "n2" };
    const world = {
      guests: [guest],
      failoverTests: [{ ...test, status: { current } }],
      inventories: [],
      guestMirrors: [],
    };
    const { work } = planDrills(world, Date.parse(current.startTime));
    await carryOut(work, { client: controllers, log: processLog("test") }, new AbortController().signal);
    return (await admin.get(FAILOVER_TESTS, test.metadata)).status?.lastRun;
  }

  it("creates the clones of guests with cloud-init Secrets, UEFI and a TPM, and of containers", async () => {
    const cloudInit = {
      user: "demo",
      password: { secretName: "vm", key: "password" },
      userData: { configMapName: "vm", key: "user-data" },
    };
    const kinds = {
      vm: { machine: { image: "debian-13", firmware: "UEFI", tpm: "Enabled", cloudInit } },
      ct: { container: { image: "debian", networks: [{ name: "lan", bridge: "br0" }] } },
    };
    for (const [kind, spec] of Object.entries(kinds))
      for (const [source, more] of Object.entries({ copy: {}, backup: { backupStoreName: "vault" } })) {
        const name = `${kind}-${source}`;
        assert.equal(await beginDrill(await create(GUESTS, name, { ...spec, volumes }), more), undefined);
        assert.ok(await admin.get(GUESTS, { namespace, name: `${name}-1` }));
      }
  });

  it("fails a drill at once if the clone is refused", async () => {
    const spec = { machine: { image: "debian-13" }, volumes: [{ ...volumes[0], size: "large" }] };
    const { reason, message, seconds } = await beginDrill({ metadata: { name: "odd" }, spec });
    assert.deepEqual([reason, seconds], ["CloneRefused", 0]);
    assert.match(message, /size/);
  });

  it("hands a Backup to one agent, and every agent may update it once it is complete", async () => {
    const { metadata } = await create(BACKUPS, "made", { guestName: "web", storeName: "vault" }, controllers);
    const setStatus = (client: KubeClient, status: object) =>
      client.mergePatch(BACKUPS, metadata, { status }, { ...how, subresource: "status" });
    const [n1, n2] = [await agentClient(plane, namespace, "n1"), await agentClient(plane, namespace, "n2")];
    await setStatus(controllers, { phase: "Running", nodeName: "n1" });
    await assert.rejects(setStatus(n2, { damaged: true }), { reason: "Forbidden" });
    await setStatus(n1, { phase: "Completed", id: "0123abcd" });
    await setStatus(n2, { damaged: true });
  });

  it("discards no backup, and changes the spec of no Cluster or Restore", async () => {
    const backup = { guestName: "web", storeName: "vault" };
    await create(CLUSTERS, "lab", { links: [{ network: "10.6.0.0/24" }] });
    await create(BACKUPS, "first", backup, controllers);
    const patch = (type, name: string, change: object, more = {}) =>
      controllers.mergePatch(type, { namespace, name }, change, { ...how, ...more });
    await create(RESTORES, "back", { backupName: "first" });
    for (const [type, name] of [
      [CLUSTERS, "lab"],
      [BACKUPS, "first"],
      [RESTORES, "back"],
    ])
      await patch(type, name, { metadata: { labels: { a: "b" } } });
    await patch(BACKUPS, "first", { status: { phase: "Pending" } }, { subresource: "status" });
    for (const refused of [
      () => patch(CLUSTERS, "lab", { spec: { containers: { allowPrivileged: true } } }),
      () => patch(BACKUPS, "first", { spec: { state: "Discarded" } }),
      () => patch(BACKUPS, "first", { status: { id: "0123abcd" } }, { subresource: "status" }),
      () => create(BACKUPS, "second", { ...backup, id: "0123abcd", state: "Discarded" }, controllers),
    ])
      await assert.rejects(refused, /the controllers of Quorate may not/);
  });
});
