/** Helpers for a status with several writers: each writes only its own fields, and only when they change. Pure. */
import { isDeepStrictEqual } from "node:util";
import { type Condition, conditionOf, type Finding, findCondition } from "../crds/index.ts";
import { type KubeObject, patch, type ResourceType, type Write } from "../lib/kube/index.ts";

export type { Finding };

/** Adds `observedGeneration` and `lastTransitionTime`, which is `now` (RFC 3339) if a condition's status changed. */
export function conditionsOf(
  findings: readonly Finding[],
  existing: readonly Condition[] | undefined,
  generation: number | undefined,
  now: string,
): Condition[] {
  return findings.map((finding) => conditionOf(finding, existing, generation, now));
}

/**
 * Whether a controller must write its part of a shared status. A field missing from `wanted` counts as a difference,
 * because server-side apply removes it.
 * @param keys the status fields that the controller owns, other than `conditions`
 * @param types the condition types that it owns
 */
export function ownStatusDiffers<S extends { conditions?: Condition[] }>(
  existing: S | undefined,
  wanted: S,
  keys: readonly (keyof S)[],
  types: readonly string[],
): boolean {
  if (keys.some((key) => !isDeepStrictEqual(existing?.[key], wanted[key]))) return true;
  return types.some((type) => {
    const find = ({ conditions }: S) => conditions?.find((one) => one.type === type);
    return !isDeepStrictEqual(existing && find(existing), find(wanted));
  });
}

export type Conditioned = KubeObject & { readonly status?: { readonly conditions?: readonly Condition[] } };

/**
 * Sets one condition, with a resourceVersion precondition so that concurrent changes to the others are not lost.
 * @returns undefined if the condition is unchanged
 */
export function conditionWrite<T extends Conditioned>(
  type: ResourceType<T>,
  object: T,
  finding: Finding,
  manager: string,
  now: string,
): Write | undefined {
  const before = findCondition(object, finding.type);
  const isSame = before?.reason === finding.reason && before.message === finding.message;
  if (isSame && before.observedGeneration === object.metadata.generation) return undefined;
  return conditionPatch(type, object, finding, manager, now);
}

/** Like `conditionWrite`, but always writes, and also sets the given status `fields`. */
export function conditionPatch<T extends Conditioned>(
  type: ResourceType<T>,
  { metadata, status }: T,
  finding: Finding,
  manager: string,
  now: string,
  fields: object = {},
): Write {
  const { generation, uid, resourceVersion } = metadata;
  const others = (status?.conditions ?? []).filter((one) => one.type !== finding.type);
  const conditions = [...conditionsOf([finding], status?.conditions, generation, now), ...others];
  const change = { metadata: { uid, resourceVersion }, status: { ...fields, conditions } };
  const write = patch(type, metadata, change, manager, "status");
  return others.length === 0 ? write : { ...write, repeats: others.map((one) => `status.conditions[${one.type}]`) };
}
