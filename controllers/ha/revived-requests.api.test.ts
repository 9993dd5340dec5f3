import assert from "node:assert/strict";
import { test } from "node:test";
import { controllersClient, startApiWithAccess } from "../../charts/quorate/testing.ts";
import {
  BACKUPS,
  DISK_INVENTORIES,
  GUEST_SNAPSHOTS,
  RECOVERY_POINTS,
  WITHDRAWN_REQUEST_ANNOTATION,
} from "../../crds/index.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { withdrawRevivedRequests } from "./revived-requests.ts";

const namespace = "lab";
const how = { fieldManager: "test" };

test("the controllers may withdraw requests, but not request a removal", { skip: whyNoControlPlane() }, async (t) => {
  const controlPlane = await startApiWithAccess();
  t.after(() => controlPlane.stop());
  await controlPlane.kubectl(["create", "namespace", namespace]);
  const admin = KubeClient.fromKubeconfig(controlPlane.kubeconfig);
  const create = (type, name, spec) => admin.create(type, { metadata: { namespace, name }, spec }, how);
  const names = async (type) => (await admin.list(type, { namespace })).items.map(({ metadata }) => metadata.name);
  const removals = [{ remove: [{ vmid: 100 }] }, { removeLeftovers: ["a"] }];
  const inventory = await create(DISK_INVENTORIES, "n1", Object.assign({}, ...removals));
  const snapshot = await create(GUEST_SNAPSHOTS, "before", { guestName: "web1", restoreRequest: 2 });
  const location = { node: "n1", storage: "tank", branch: "b" };
  for (const state of ["Kept", "Promoted", "Discarded"])
    await create(RECOVERY_POINTS, state.toLowerCase(), { location, state });
  for (const state of ["Kept", "Discarded"]) {
    const { metadata } = await create(BACKUPS, state.toLowerCase(), { guestName: "web1", storeName: "vault" });
    await admin.mergePatch(BACKUPS, metadata, { spec: { state } }, how);
  }

  const client = await controllersClient(controlPlane);
  await withdrawRevivedRequests({ client, namespace }, t.signal);
  assert.deepEqual([await names(RECOVERY_POINTS), await names(BACKUPS)], [["kept"], ["kept"]]);
  assert.deepEqual((await admin.get(DISK_INVENTORIES, inventory.metadata)).spec, {});
  const { annotations } = (await admin.get(GUEST_SNAPSHOTS, snapshot.metadata)).metadata;
  assert.equal(annotations[WITHDRAWN_REQUEST_ANNOTATION], "2");
  for (const spec of removals)
    await assert.rejects(client.mergePatch(DISK_INVENTORIES, inventory.metadata, { spec }, how), /may only withdraw/);
});
