/**
 * Builds controllers that give Quorate's components read access to only the Secrets and ConfigMaps that they need. Each
 * maintains a Role for each cluster that lists those objects by name, and its RoleBinding.
 */
import { isDeepStrictEqual } from "node:util";
import { apply, type KubeApi, type KubeObject, type ObjectKey, type ResourceType, remove } from "../lib/kube/index.ts";
import { type CacheSnapshot, type Controller, inOrder, type Plan } from "./runtime/index.ts";

export const RBAC = "rbac.authorization.k8s.io";
/** Roles are not watched, so a deleted or modified one is repaired at this interval. */
export const REPAIR_MS = 60_000;

interface Rule {
  apiGroups: string[];
  resources: string[];
  resourceNames: string[];
  verbs: string[];
}

export interface Subject {
  kind: string;
  name: string;
  apiGroup?: string;
  namespace?: string;
}

interface Role extends KubeObject {
  rules?: Rule[];
}

interface RoleBinding extends KubeObject {
  roleRef: { apiGroup: string; kind: string; name: string };
  subjects?: Subject[];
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
  readonly manager: string;
  /** The Role and RoleBinding for the cluster in this namespace. They must match the chart and the admission policy. */
  role(namespace: string): Required<ObjectKey>;
  grant(snapshot: CacheSnapshot): { readonly rules: Rule[]; readonly subjects: Subject[] };
}

export function accessController(client: Pick<KubeApi, "get">, access: Access): AccessController {
  return {
    name: access.name,
    // Retry soon: for up to 30 s after installation, Quorate's admission policy wrongly rejects this controller's Role.
    retryWithinMs: 5_000,
    reads: access.reads,
    gather: {
      role: ({ namespace }) => client.get(ROLES, access.role(namespace)),
      binding: ({ namespace }) => client.get(BINDINGS, access.role(namespace)),
    },
    plan: (snapshot, _memory, _now, facts) => planAccess(snapshot, access, facts),
  };
}

function planAccess(snapshot: CacheSnapshot, access: Access, facts: Partial<Facts>): Plan<never, Facts> {
  if (!("role" in facts)) return { needs: ["role", "binding"] };
  const { role, binding } = facts;
  const { rules, subjects } = access.grant(snapshot);
  if (rules.length === 0 || subjects.length === 0)
    return { work: inOrder(...(binding ? [remove(BINDINGS, binding)] : []), ...(role ? [remove(ROLES, role)] : [])) };
  const metadata = access.role(snapshot.namespace);
  const roleRef = { apiGroup: RBAC, kind: "Role", name: metadata.name };
  return {
    work: inOrder(
      ...(isDeepStrictEqual(role?.rules, rules) ? [] : [apply(ROLES, { metadata, rules }, access.manager)]),
      ...(isDeepStrictEqual(binding?.subjects, subjects)
        ? []
        : [apply(BINDINGS, { metadata, roleRef, subjects }, access.manager)]),
    ),
    requeueAfterMs: REPAIR_MS,
  };
}

/** A rule for the named objects. Omitted for an empty list, which would grant access to all. */
export function ruleFor(resource: string, names: readonly string[], verb = "get"): Rule[] {
  if (names.length === 0) return [];
  return [{ apiGroups: [""], resources: [resource], resourceNames: [...new Set(names)].toSorted(), verbs: [verb] }];
}

export function account(namespace: string, name: string): Subject {
  return { kind: "ServiceAccount", name, namespace };
}
