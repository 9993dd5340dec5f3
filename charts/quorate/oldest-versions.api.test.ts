/** The oldest Kubernetes and Helm that the installation page allows. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { execa } from "execa";
import { dump, load } from "js-yaml";
import { serverBinary } from "../../e2e/tools/index.ts";
import { kindsEstablished, startControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";

const skip = whyNoControlPlane() ?? false;
const CHART = import.meta.dirname;
const IMAGE = "--set=image.repository=registry.example/quorate";
const CLUSTER = `
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: {name: lab, namespace: default}
spec:
  links: [{network: 10.6.0.0/24}]
`;

/** A copy of the chart whose Cluster has no printer columns. */
function changedChart(folder: string): string {
  cpSync(CHART, folder, { recursive: true });
  const file = join(folder, "files/crds/cluster.yaml");
  const definition = load(readFileSync(file, "utf8"));
  for (const version of definition.spec.versions) version.additionalPrinterColumns = [];
  writeFileSync(file, dump(definition));
  return folder;
}

test("Helm 3.14 installs, upgrades and rolls back the chart on Kubernetes 1.33", { skip }, async (t) => {
  const helmBinary = await serverBinary("helm");
  process.env.KUBEBUILDER_ASSETS = dirname(await serverBinary("kube-apiserver"));
  const plane = await startControlPlane();
  t.after(() => plane.stop());
  const home = mkdtempSync(join(tmpdir(), "quorate-oldest-"));
  t.after(() => rmSync(home, { recursive: true }));
  const env = { KUBECONFIG: plane.kubeconfig, HELM_CACHE_HOME: home, HELM_CONFIG_HOME: home, HELM_DATA_HOME: home };
  const helm = (...args: string[]) => execa(helmBinary, [...args, "-n", "quorate-system"], { env, timeout: 300_000 });
  const get = async (...args: string[]) => (await plane.kubectl(["get", ...args])).stdout;
  const state = async () => ({
    columns: await get("crd/clusters.quorate.dev", "-o=jsonpath={.spec.versions[0].additionalPrinterColumns[*].name}"),
    agent: await get("daemonsets", "-n", "quorate-system", "-o=jsonpath={.items[*].spec.template}"),
    cluster: await get("clusters/lab", "-n", "default", "-o=jsonpath={.metadata.uid} {.spec}"),
  });
  assert.match(JSON.parse(await get("--raw=/version")).gitVersion, /^v1\.33\./);

  await helm("install", "quorate", CHART, IMAGE, "--create-namespace");
  await kindsEstablished(plane);
  await plane.kubectl(["apply", "-f", "-"], { input: CLUSTER });
  const installed = await state();

  await helm("upgrade", "quorate", changedChart(join(home, "chart")), IMAGE, "--set=logLevel=debug");
  const upgraded = await state();
  assert.notEqual(upgraded.columns, installed.columns);
  assert.notEqual(upgraded.agent, installed.agent);

  await helm("rollback", "quorate");
  assert.deepEqual(await state(), installed);
});
