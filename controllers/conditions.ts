/** Conditions and status as one of several writers: its own part, and only when it changed. Pure. */
import { isDeepStrictEqual } from "node:util";
import { type Condition, conditionOf, type Finding, findCondition } from "../crds/index.ts";
import { type KubeObject, patch, type ResourceType, type Write } from "../lib/kube/index.ts";

export type { Finding };

/** @param now for the conditions whose status changed, RFC 3339 */
export function conditionsOf(
  findings: readonly Finding[],
  existing: readonly Condition[] | undefined,
  generation: number | undefined,
  now: string,
): Condition[] {
  return findings.map((finding) => conditionOf(finding, existing, generation, now));
}

/**
 * Whether a writer's own part of a status differs from what the writer wants there. A field that it no longer wants is
 * a difference too:
 * server-side apply removes it.
 * @param keys the fields that it owns as a whole, without `conditions`
 * @param types the conditions that it owns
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
 * Sets one condition and leaves the others, on the very revision that was looked at: nothing that was said since is
 * lost.
 * @returns undefined where the object says so already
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

/** As `conditionWrite`, but in any case, and with further `fields` of the status in the same write. */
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
