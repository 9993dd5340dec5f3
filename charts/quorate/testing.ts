/** Test clients with exactly the permissions of the chart's roles, so that tests reveal a missing RBAC rule. */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { load, loadAll } from "js-yaml";
import { ensureBinaries, SHORT_LIVED_GO } from "../../e2e/tools/index.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { borrowControlPlane, type ControlPlane, kindsEstablished } from "../../lib/kube/testing/control-plane/index.ts";
import { until } from "../../lib/kube/testing/until.ts";

/** The namespace in which tests install the chart. */
export const RELEASE_NAMESPACE = "quorate-system";
/** The test API servers that have the chart's RBAC roles. Applying them takes a second, so it is done only once. */
const applied = new WeakMap<ControlPlane, Promise<void>>();

/** A client with the controllers' service account. Applies the chart's roles first. */
export async function controllersClient(controlPlane: ControlPlane): Promise<KubeClient> {
  await applyRoles(controlPlane);
  const name = `system:serviceaccount:${RELEASE_NAMESPACE}:quorate-controllers`;
  return KubeClient.fromKubeconfig(await controlPlane.kubeconfigFor({ name }));
}

/** A client with the identity of an agent outside Kubernetes. Applies the chart's roles first. */
export async function agentClient(controlPlane: ControlPlane, namespace: string, node: string): Promise<KubeClient> {
  await applyRoles(controlPlane);
  const user = { name: `quorate:agent:${namespace}:${node}`, groups: ["quorate:agents"] };
  return KubeClient.fromKubeconfig(await controlPlane.kubeconfigFor(user));
}

/** A client with the real token of an agent's pod. Creates the pod and its Node. */
export async function agentPodClient(controlPlane: ControlPlane, node: string): Promise<KubeClient> {
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: `agent-${node}`, namespace: RELEASE_NAMESPACE },
    spec: { nodeName: node, serviceAccountName: "quorate-agent", containers: [{ name: "agent", image: "none" }] },
  };
  const host = { apiVersion: "v1", kind: "Node", metadata: { name: node } };
  await controlPlane.kubectl(["apply", "-f", "-"], {
    input: JSON.stringify({ apiVersion: "v1", kind: "List", items: [host, pod] }),
  });
  const bound = ["--bound-object-kind=Pod", `--bound-object-name=${pod.metadata.name}`];
  const { stdout } = await controlPlane.kubectl([
    "create",
    "token",
    "quorate-agent",
    "-n",
    RELEASE_NAMESPACE,
    ...bound,
  ]);
  const config = load(readFileSync(controlPlane.kubeconfig, "utf8")) as {
    users: { user: object }[];
    contexts: { context: { namespace?: string } }[];
  };
  for (const each of config.users) each.user = { token: stdout.trim() };
  for (const { context } of config.contexts) context.namespace = RELEASE_NAMESPACE;
  const path = `${controlPlane.kubeconfig}.${node}`;
  writeFileSync(path, JSON.stringify(config), { mode: 0o600 });
  return KubeClient.fromKubeconfig(path);
}

function applyRoles(controlPlane: ControlPlane): Promise<void> {
  const roles = applied.get(controlPlane) ?? applyFromChart(controlPlane);
  applied.set(controlPlane, roles);
  return roles;
}

/** Installs the chart's CRDs, roles, service accounts and admission policies, and waits until they are enforced. */
export async function applyAccess(controlPlane: ControlPlane): Promise<void> {
  await applyFromChart(controlPlane, ["CustomResourceDefinition"]);
  await kindsEstablished(controlPlane);
  const policies = ["ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"];
  await applyFromChart(controlPlane, [...ROLES, ...policies, "ServiceAccount"]);
  await untilPoliciesAreEnforced(controlPlane);
}

/**
 * Waits until the API server enforces all admission policies. They load in order, so this adds a temporary policy last,
 * and waits until that one rejects a request.
 */
async function untilPoliciesAreEnforced(controlPlane: ControlPlane): Promise<void> {
  const name = "policy-probe";
  const common = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name } };
  const rule = { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["configmaps"] };
  const validations = [{ expression: `object.metadata.name != "${name}"`, message: "the probe is enforced" }];
  const items = [
    {
      ...common,
      kind: "ValidatingAdmissionPolicy",
      spec: { matchConstraints: { resourceRules: [rule] }, validations },
    },
    { ...common, kind: "ValidatingAdmissionPolicyBinding", spec: { policyName: name, validationActions: ["Deny"] } },
  ];
  const input = JSON.stringify({ apiVersion: "v1", kind: "List", items });
  await controlPlane.kubectl(["create", "-f", "-"], { input });
  const probe = ["create", "configmap", name, "--namespace", RELEASE_NAMESPACE, "--dry-run=server"];
  await until("the admission policies to be enforced", () =>
    controlPlane.kubectl(probe).then(
      () => false,
      (error: unknown) => String(error).includes("the probe is enforced"),
    ),
  );
  await controlPlane.kubectl(["delete", "-f", "-"], { input });
}

/** Provides a test API server with the chart's CRDs, RBAC and admission policies. The caller stops it. */
export async function startApiWithAccess(): Promise<ControlPlane> {
  const controlPlane = await borrowControlPlane("access", applyAccess);
  applied.set(controlPlane, Promise.resolve());
  return controlPlane;
}

const ROLES = ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"];

/** Renders the chart. @param withDefinitions include the CRDs, which take most of the time */
async function render(withDefinitions: boolean): Promise<{ kind?: string }[]> {
  const { helm } = await ensureBinaries(["helm"]);
  const settings = ["--namespace", RELEASE_NAMESPACE, "--set=image.repository=registry.example/quorate"];
  settings.push(`--set=crds.install=${withDefinitions}`);
  const { stdout } = await promisify(execFile)(helm, ["template", "quorate", import.meta.dirname, ...settings], {
    env: { ...SHORT_LIVED_GO, ...process.env },
    maxBuffer: 64 << 20,
  });
  return loadAll(stdout).map((manifest) => manifest ?? {});
}

async function applyFromChart(controlPlane: ControlPlane, kinds = ROLES): Promise<void> {
  const rendered = await render(kinds.includes("CustomResourceDefinition"));
  const items = rendered.filter(({ kind = "" }) => kinds.includes(kind));
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: RELEASE_NAMESPACE } };
  await controlPlane.kubectl(["apply", "--server-side", "-f", "-"], {
    input: JSON.stringify({ apiVersion: "v1", kind: "List", items: [namespace, ...items] }),
  });
}
