/**
 * For the tests of this folder: a real API server that serves the API, and manifests applied to it with kubectl.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { QuorateError } from "../../lib/errors.ts";
import { borrowControlPlane, type ControlPlane, kindsEstablished } from "../../lib/kube/testing/control-plane/index.ts";
import { API_VERSION } from "../index.ts";
import { crdManifests } from "../manifests.ts";
import type { Manifest, Row } from "../testdata/table.ts";

let plurals: ReadonlyMap<string, string> | undefined;

/** An API server that serves all kinds. The caller stops it. */
export function startApi(): Promise<ControlPlane> {
  return borrowControlPlane("kinds", async (controlPlane) => {
    await controlPlane.kubectl(["apply", "--server-side", "-f", join(import.meta.dirname, "..")]);
    await kindsEstablished(controlPlane);
  });
}

/** Runs kubectl and returns its error output, or undefined on success. */
export async function complaint(controlPlane: ControlPlane, args: string[], input = ""): Promise<string | undefined> {
  try {
    await controlPlane.kubectl(args, { input });
    return undefined;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const said = error.message.slice(`kubectl ${args.join(" ")}: `.length);
    return said.replaceAll(/ +$/gm, "");
  }
}

/** Applies a row as a dry run, after `prepareRows`. Returns kubectl's error, or undefined if it is accepted. */
export async function tryRow(controlPlane: ControlPlane, row: Row, namespace: string): Promise<string | undefined> {
  const manifest = text(row.manifest, namespace);
  if (row.before !== undefined) return complaint(controlPlane, ["apply", "--dry-run=server", "-f", "-"], manifest);
  plurals ??= new Map(crdManifests().map(({ spec }) => [spec.names.kind, spec.names.plural]));
  // With --raw, kubectl reads no discovery and no OpenAPI document, which is most of its time.
  const path = `/apis/${API_VERSION}/namespaces/${namespace}/${plurals.get(row.manifest.kind)}`;
  return complaint(controlPlane, ["create", `--raw=${path}?dryRun=All&fieldValidation=Strict`, "-f", "-"], manifest);
}

/** Creates the namespaces, and each row's `before`. A row that has one needs a namespace of its own. */
export async function prepareRows(
  controlPlane: ControlPlane,
  rows: readonly { row: Row; namespace: string }[],
): Promise<void> {
  await createNamespaces(controlPlane, [...new Set(rows.map(({ namespace }) => namespace))]);
  const input = rows
    .flatMap(({ row, namespace }) => (row.before === undefined ? [] : text(row.before, namespace)))
    .join("\n");
  await controlPlane.kubectl(["apply", "-f", "-"], { input });
  for (const { row, namespace } of rows) {
    if (row.before?.status === undefined) continue;
    const { kind, metadata, status } = row.before;
    const patch = ["patch", kind, metadata.name, "-n", namespace, "--subresource=status", "--type=merge", "-p"];
    await controlPlane.kubectl([...patch, JSON.stringify({ status })]);
  }
}

/** Makes all the namespaces with one command. */
export async function createNamespaces(controlPlane: ControlPlane, names: string[]): Promise<void> {
  const items = names.map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } }));
  const input = JSON.stringify({ apiVersion: "v1", kind: "List", items });
  await controlPlane.kubectl(["create", "-f", "-"], { input });
}

function text(manifest: Manifest, namespace: string): string {
  return JSON.stringify({ apiVersion: API_VERSION, ...manifest, metadata: { ...manifest.metadata, namespace } });
}

/** The flag with which kubectl acts as a pod on a node. kubectl 1.34 takes such a claim only from a kubeconfig. */
export function asPodOn({ kubeconfig }: ControlPlane, serviceAccount: string, node: string): string {
  const config = load(readFileSync(kubeconfig, "utf8")) as { users: { user: object }[] };
  const claims = { as: serviceAccount, "as-user-extra": { "authentication.kubernetes.io/node-name": [node] } };
  for (const { user } of config.users) Object.assign(user, claims);
  const file = `${kubeconfig}.pod-${node}`;
  writeFileSync(file, JSON.stringify(config), { mode: 0o600 });
  return `--kubeconfig=${file}`;
}
