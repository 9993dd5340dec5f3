/** A real API server with the definitions and admission policies of today's chart. */
import { join } from "node:path";
import { execa } from "execa";
import { loadAll } from "js-yaml";
import type { ControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { ensureBinaries } from "../tools/index.ts";
import type { StoredObject } from "./fixtures.ts";
import { ROOT } from "./release.ts";

export async function renderChart(): Promise<StoredObject[]> {
  const { helm = "helm" } = await ensureBinaries(["helm"]);
  const { stdout } = await execa(helm, [
    "template",
    "quorate",
    join(ROOT, "charts/quorate"),
    "--set=image.repository=registry.example/quorate",
  ]);
  return (loadAll(stdout) as (StoredObject | null)[]).filter((object) => object !== null);
}

export function listOf(items: readonly object[]): { input: string } {
  return { input: JSON.stringify({ apiVersion: "v1", kind: "List", items }) };
}

export async function applyKinds(api: ControlPlane, objects: readonly StoredObject[], kinds: RegExp): Promise<void> {
  const chosen = objects.filter(({ kind }) => kinds.test(kind));
  await api.kubectl(["apply", "--server-side", "--force-conflicts", "-f", "-"], {
    ...listOf(chosen),
    timeoutMs: 120_000,
  });
}

/**
 * Definitions that store anything as it is given, status included. They put recorded objects into etcd as their release
 * left them.
 */
export function openDefinitions(chart: readonly StoredObject[]): StoredObject[] {
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  const versions = [{ name: "v1alpha1", served: true, storage: true, schema }];
  return chart
    .filter(({ kind }) => kind === "CustomResourceDefinition")
    .map((definition) => ({ ...definition, spec: { ...definition.spec, versions } }));
}

/** Stores the recorded objects in a new namespace, with their field managers. */
export async function restore(api: ControlPlane, namespace: string, recorded: readonly StoredObject[]): Promise<void> {
  await api.kubectl(["create", "namespace", namespace]);
  const objects = recorded.map(({ metadata: { uid, resourceVersion, ownerReferences, ...metadata }, ...rest }) => ({
    ...rest,
    metadata: { ...metadata, namespace },
  }));
  await api.kubectl(["create", "-f", "-"], listOf(objects));
  // The create made kubectl the manager of all fields. A no-op replace restores the recorded managedFields.
  await api.kubectl(["replace", "-f", "-"], listOf(objects));
}
