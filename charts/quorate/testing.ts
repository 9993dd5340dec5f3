/**
 * For tests against a real API server: clients that may do what the chart's roles say and nothing else, so that a right
 * that is used and not given is found before there is a cluster.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { loadAll } from "js-yaml";
import { KubeClient } from "../../kube/index.ts";
import { borrowControlPlane, type ControlPlane } from "../../kube/testing/control-plane/index.ts";
import { until } from "../../kube/testing/until.ts";
import { ensureBinaries, SHORT_LIVED_GO } from "../../tools/index.ts";

/** Where the chart is installed for them. */
export const RELEASE_NAMESPACE = "quorate-system";
/** Rendering and applying them takes a second, and one test may sign in many times. */
const applied = new WeakMap<ControlPlane, Promise<void>>();

/** As the controllers sign in. The chart's roles are applied to the API server. */
export async function controllersClient(controlPlane: ControlPlane): Promise<KubeClient> {
  await applyRoles(controlPlane);
  const name = `system:serviceaccount:${RELEASE_NAMESPACE}:quorate-controllers`;
  return KubeClient.fromKubeconfig(await controlPlane.kubeconfigFor({ name }));
}

/** As the agent of a node signs in, where it is no pod. The chart's roles are applied to the API server. */
export async function agentClient(controlPlane: ControlPlane, namespace: string, node: string): Promise<KubeClient> {
  await applyRoles(controlPlane);
  const user = { name: `quorate:agent:${namespace}:${node}`, groups: ["quorate:agents"] };
  return KubeClient.fromKubeconfig(await controlPlane.kubeconfigFor(user));
}

function applyRoles(controlPlane: ControlPlane): Promise<void> {
  const roles = applied.get(controlPlane) ?? applyFromChart(controlPlane);
  applied.set(controlPlane, roles);
  return roles;
}

/** Everything in the chart that controls access: kinds, roles, accounts and admission policies. */
export async function applyAccess(controlPlane: ControlPlane): Promise<void> {
  await applyFromChart(controlPlane, ["CustomResourceDefinition"]);
  await controlPlane.kubectl(["wait", "--for=condition=Established", "crd", "--all", "--timeout=120s"]);
  const policies = ["ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"];
  await applyFromChart(controlPlane, [...ROLES, ...policies, "ServiceAccount"]);
  await untilPoliciesAreEnforced(controlPlane);
}

/**
 * The API server loads policies in order, a moment after their creation. So a later one shows when all are enforced.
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

/** An API server after `applyAccess`. The caller stops it. */
export async function startApiWithAccess(): Promise<ControlPlane> {
  const controlPlane = await borrowControlPlane("access", applyAccess);
  applied.set(controlPlane, Promise.resolve());
  return controlPlane;
}

const ROLES = ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"];

/** @param withDefinitions they are most of the work */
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
