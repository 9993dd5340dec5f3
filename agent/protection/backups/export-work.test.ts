import assert from "node:assert/strict";
import { test } from "node:test";
import { BACKUP_POLICIES, CLUSTERS } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { errorOfAnswer } from "../../../lib/kube/testing/index.ts";
import { exportIfDue } from "./export-work.ts";

test("no export is saved while the namespace is being deleted, although the Cluster is still there", async () => {
  const metadata = { namespace: "lab", name: "lab", uid: "u1" };
  const policy = { metadata, spec: { storeName: "lab" }, status: { lastScheduleTime: "2026-01-01T02:00:00Z" } };
  const objects = new Map([
    [CLUSTERS.kind, [{ metadata, spec: {} }]],
    [BACKUP_POLICIES.kind, [policy]],
  ]);
  const savedAfter = async (causes) => {
    const client = {
      list: async (type) => ({ items: objects.get(type.kind) ?? [] }),
      create: () => Promise.reject(errorOfAnswer(403, { message: "forbidden", details: { causes } }, "create")),
      mergePatch: async () => {},
      applyStatus: async () => {},
    };
    const caches = { isAdopted: () => true, cluster: () => ({ metadata }) };
    const saved = [];
    const repository = { signal: new AbortController().signal, saveExport: async (order) => saved.push(order) };
    await exportIfDue({ client, caches, namespace: "lab", node: "n1", clock: systemClock }, { metadata }, repository);
    return saved.length;
  };
  assert.equal(await savedAfter([{ message: "denied by a policy" }]), 1);
  assert.equal(await savedAfter([{ reason: "NamespaceTerminating", field: "metadata.namespace" }]), 0);
});
