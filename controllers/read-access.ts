/**
 * Builds controllers that give Quorate's components read access to only the Secrets and ConfigMaps that they need. Each
 * maintains a Role that lists those objects by name, and its RoleBinding, in a cluster's namespace.
 */
import { isDeepStrictEqual } from "node:util";
import { apply, type KubeApi, type KubeObject, type ResourceType, remove } from "../lib/kube/index.ts";
import { type CacheSnapshot, type Controller, inOrder, type Plan } from "./runtime/index.ts";

export const RBAC = "rbac.authorization.k8s.io";
/** Roles are not watched, so a deleted or modified one is repaired at this interval. */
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

export type AccessController = Controller<never, Facts>;

interface Access extends Pick<AccessController, "name" | "reads"> {
  /** The name of the Role, RoleBinding and field manager. It must match the chart and the admission policy. */
  readonly roleName: string;
  grant(snapshot: CacheSnapshot): {
    readonly secrets: readonly string[];
    readonly configMaps?: readonly string[];
    readonly subjects: NonNullable<RoleBinding["subjects"]>;
  };
}

export function accessController(client: Pick<KubeApi, "get">, access: Access): AccessController {
  return {
    name: access.name,
    // Retry soon: for up to 30 s after installation, Quorate's admission policy wrongly rejects this controller's Role.
    retryWithinMs: 5_000,
    reads: access.reads,
    gather: {
      role: ({ namespace }) => client.get(ROLES, { namespace, name: access.roleName }),
      binding: ({ namespace }) => client.get(BINDINGS, { namespace, name: access.roleName }),
    },
    plan: (snapshot, _memory, _now, facts) => planAccess(snapshot, access, facts),
  };
}

function planAccess(
  snapshot: CacheSnapshot,
  { roleName: name, grant }: Access,
  facts: Partial<Facts>,
): Plan<never, Facts> {
  if (!("role" in facts)) return { needs: ["role", "binding"] };
  const { role, binding } = facts;
  const { secrets, configMaps = [], subjects } = grant(snapshot);
  const rules = [...ruleFor("secrets", secrets), ...ruleFor("configmaps", configMaps)];
  if (rules.length === 0)
    return { work: inOrder(...(binding ? [remove(BINDINGS, binding)] : []), ...(role ? [remove(ROLES, role)] : [])) };
  const metadata = { namespace: snapshot.namespace, name };
  const roleRef = { apiGroup: RBAC, kind: "Role", name };
  return {
    work: inOrder(
      ...(isDeepStrictEqual(role?.rules, rules) ? [] : [apply(ROLES, { metadata, rules }, name)]),
      ...(isDeepStrictEqual(binding?.subjects, subjects)
        ? []
        : [apply(BINDINGS, { metadata, roleRef, subjects }, name)]),
    ),
    requeueAfterMs: REPAIR_MS,
  };
}

/** A rule that grants `get` on the named objects. Omitted for an empty list, which would grant access to all. */
function ruleFor(resource: string, names: readonly string[]): NonNullable<Role["rules"]> {
  if (names.length === 0) return [];
  return [{ apiGroups: [""], resources: [resource], resourceNames: [...new Set(names)].toSorted(), verbs: ["get"] }];
}
