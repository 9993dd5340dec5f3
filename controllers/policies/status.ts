/** Status helpers for ReplicationPolicies and HAPolicies. Pure. */
import { type Condition, type Guest, MANAGERS, nothingSelected } from "../../crds/index.ts";
import { type Applied, applyStatus, identityOf, type ResourceType, rfc3339 } from "../../lib/kube/index.ts";
import { conditionsOf, type Finding, ownStatusDiffers } from "../conditions.ts";
import { listed } from "../counted.ts";
import { NOTHING, type Work } from "../runtime/index.ts";
import type { Overlap, Policy } from "./claims.ts";

/** How often to check for copies that have become too old, and for delays that have ended. */
export const TIMES_MS = 60_000;

export interface PolicyPlan {
  readonly work: Work;
  readonly requeueAfterMs: number | undefined;
}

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

/** The end of a policy's status message: for which of the guests that it selects it is ignored. */
export function leftToOthers(overlaps: readonly Overlap[]): string {
  return overlaps.length === 0 ? "" : `; ${ignoredFor(overlaps)}`;
}

function ignoredFor(overlaps: readonly Overlap[]): string {
  const [guests, policies] = [overlaps.map(({ guest }) => guest), new Set(overlaps.map(({ policy }) => policy))];
  return `it is ignored for ${listed(guests)}, because ${listed([...policies])} ${policies.size === 1 ? "takes" : "take"} precedence; a higher spec.priority changes that`;
}

/** The condition Ready of a policy that has no guest. */
export function withoutGuests({ spec }: Policy, guests: readonly Guest[], overlaps: readonly Overlap[]): Finding {
  if (overlaps.length > 0)
    return { type: "Ready", status: "False", reason: "Outranked", message: ignoredFor(overlaps) };
  const message = guests.length === 0 ? "there is no Guest yet" : "spec.guestSelector selects no Guest that needs it";
  return nothingSelected(spec.guestSelector, guests) ?? { type: "Ready", status: "False", reason: "NoGuests", message };
}
