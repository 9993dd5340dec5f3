/** Status helpers for ReplicationPolicies and HAPolicies. Pure. */
import { type Condition, MANAGERS } from "../../crds/index.ts";
import { type Applied, applyStatus, identityOf, type ResourceType, rfc3339 } from "../../lib/kube/index.ts";
import { conditionsOf, type Finding, ownStatusDiffers } from "../conditions.ts";
import { counted, listed } from "../counted.ts";
import { NOTHING, type Work } from "../runtime/index.ts";
import type { Overlap, Policy } from "./claims.ts";

type Status = { observedGeneration?: number; conditions?: Condition[] };

/** Writes the whole status if it has changed. */
export function statusWork<T extends Policy & { status?: Status }>(
  type: ResourceType<T>,
  policy: T,
  counts: Readonly<Record<string, number>>,
  findings: readonly Finding[],
  wallMs: number,
): Work {
  const { metadata, status: existing = {} } = policy;
  const { generation } = metadata;
  const conditions = conditionsOf(findings, existing.conditions, generation, rfc3339(wallMs));
  const status: Status = {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    ...counts,
    conditions,
  };
  const keys = Object.keys({ ...existing, ...status }).filter((key) => key !== "conditions") as (keyof Status)[];
  const types = [...(existing.conditions ?? []), ...conditions].map((condition) => condition.type);
  if (!ownStatusDiffers(existing, status, keys, types)) return NOTHING;
  return applyStatus(type, { metadata: identityOf(policy), status } as unknown as Applied<T>, MANAGERS.policies);
}

/** The end of a policy's status message: how many of its guests are skipped because an older policy selects them. */
export function leftToOthers(overlaps: readonly Overlap[]): string {
  if (overlaps.length === 0) return "";
  const names = listed([...new Set(overlaps.map(({ policy }) => policy))]);
  return `; ${counted(overlaps.length, "guest")} that it selects too are left to older policies: ${names}`;
}
