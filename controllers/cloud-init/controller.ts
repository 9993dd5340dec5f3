import { isDeepStrictEqual } from "node:util";
import { type Guest, type GuestUserData, MANAGERS } from "../../crds/index.ts";
import { apply, type KubeApi, type KubeObject, type ResourceType, remove } from "../../kube/index.ts";
import { type Controller, inOrder, type Plan, type Snapshot } from "../runtime/index.ts";

/** Of the Role and its RoleBinding. The chart and the policy quorate-cloud-init-role know it too. */
const NAME = "quorate-cloud-init";
const RBAC = "rbac.authorization.k8s.io";
/** Roles are not watched. One that somebody deleted or changed is put right after this time. */
const REPAIR_MS = 60_000;

interface Role extends KubeObject {
  rules?: { apiGroups: string[]; resources: string[]; resourceNames: string[]; verbs: string[] }[];
}

interface RoleBinding extends KubeObject {
  roleRef: { apiGroup: string; kind: string; name: string };
  subjects?: { kind: string; name: string; apiGroup?: string; namespace?: string }[];
}

const ROLES: ResourceType<Role> = { apiVersion: `${RBAC}/v1`, kind: "Role", plural: "roles", namespaced: true };
const BINDINGS: ResourceType<RoleBinding> = {
  ...ROLES,
  kind: "RoleBinding",
  plural: "rolebindings",
} as ResourceType<RoleBinding>;

interface Facts {
  readonly role: Role | undefined;
  readonly binding: RoleBinding | undefined;
}

export function cloudInitController(parts: {
  readonly client: Pick<KubeApi, "get">;
  readonly releaseNamespace: string;
}): Controller<never, Facts> {
  const { client, releaseNamespace } = parts;
  return {
    name: "cloud-init",
    // The Role's admission policy refuses it until the API server knows the kind Cluster, up to 30 s after an install, and this Cluster.
    retryWithinMs: 5_000,
    reads: {
      clusters: (cluster) => cluster?.metadata.uid ?? "",
      nodes: (node) => node?.metadata.name ?? "",
      backupStores: (store) => store?.spec.secretName ?? "",
      guests: (guest) => (guest === undefined ? [] : referencesOf(guest)).map((each) => JSON.stringify(each)).join(),
    },
    gather: {
      role: ({ namespace }) => client.get(ROLES, { namespace, name: NAME }),
      binding: ({ namespace }) => client.get(BINDINGS, { namespace, name: NAME }),
    },
    plan: (snapshot, _memory, _now, facts) => planAccess(snapshot, releaseNamespace, facts),
  };
}

function planAccess(snapshot: Snapshot, releaseNamespace: string, facts: Partial<Facts>): Plan<never, Facts> {
  if (!("role" in facts)) return { needs: ["role", "binding"] };
  const { namespace, clusters, nodes, guests, backupStores } = snapshot;
  const { role, binding } = facts;
  const ofStores = backupStores.map(({ spec: { secretName } }): GuestUserData => ({ secretName, key: "" }));
  const references = clusters.length === 0 ? [] : [...guests.flatMap(referencesOf), ...ofStores];
  const rules = [
    ...ruleFor(
      "secrets",
      references.flatMap(({ secretName }) => secretName ?? []),
    ),
    ...ruleFor(
      "configmaps",
      references.flatMap(({ configMapName }) => configMapName ?? []),
    ),
  ];
  if (rules.length === 0)
    return { work: inOrder(...(binding ? [remove(BINDINGS, binding)] : []), ...(role ? [remove(ROLES, role)] : [])) };
  const subjects = [
    // The pods of all clusters share it, and RBAC cannot tell them apart.
    { kind: "ServiceAccount", name: "quorate-agent", namespace: releaseNamespace },
    ...nodes
      .map(({ metadata }) => `quorate:agent:${namespace}:${metadata.name}`)
      .toSorted()
      .map((name) => ({ kind: "User", apiGroup: RBAC, name })),
  ];
  const metadata = { namespace, name: NAME };
  const roleRef = { apiGroup: RBAC, kind: "Role", name: NAME };
  return {
    work: inOrder(
      ...(isDeepStrictEqual(role?.rules, rules) ? [] : [apply(ROLES, { metadata, rules }, MANAGERS.cloudInit)]),
      ...(isDeepStrictEqual(binding?.subjects, subjects)
        ? []
        : [apply(BINDINGS, { metadata, roleRef, subjects }, MANAGERS.cloudInit)]),
    ),
    lookAgainMs: REPAIR_MS,
  };
}

/** None without names: a rule without them would grant all. */
function ruleFor(resource: string, names: readonly string[]): NonNullable<Role["rules"]> {
  if (names.length === 0) return [];
  return [{ apiGroups: [""], resources: [resource], resourceNames: [...new Set(names)].toSorted(), verbs: ["get"] }];
}

function referencesOf({ spec }: Guest): GuestUserData[] {
  const { password, userData, networkData } = spec.machine?.cloudInit ?? {};
  return [password, userData, networkData].filter((each) => each !== undefined);
}
