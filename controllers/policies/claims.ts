/** Assigns guests to policies. Pure. */
import { byAge, type Guest, isSelected, type LabelSelector } from "../../crds/index.ts";
import type { KubeObject } from "../../lib/kube/index.ts";

export type Policy = KubeObject & {
  readonly spec: { readonly guestSelector: LabelSelector };
};

export interface Claims<P extends Policy> {
  /** Guest name -> the oldest policy that selects the guest. */
  readonly policyOf: ReadonlyMap<string, P>;
  /** By policy name: the guests that it selects, but that belong to an older policy. */
  readonly overlaps: ReadonlyMap<string, readonly Overlap[]>;
}

export interface Overlap {
  readonly guest: string;
  /** The policy that the guest belongs to. */
  readonly policy: string;
}

/** Assigns each guest to the oldest policy that selects it, ignoring policies that are being deleted. */
export function claim<P extends Policy>(policies: readonly P[], guests: readonly Guest[]): Claims<P> {
  const inForce = policies.filter(({ metadata }) => metadata.deletionTimestamp === undefined).sort(byAge);
  const policyOf = new Map<string, P>();
  const overlaps = new Map<string, Overlap[]>(inForce.map(({ metadata }) => [metadata.name, []]));
  for (const guest of guests) {
    const { name } = guest.metadata;
    const [first, ...others] = inForce.filter(({ spec }) => isSelected(spec.guestSelector, guest));
    if (first === undefined) continue;
    policyOf.set(name, first);
    for (const { metadata } of others) overlaps.get(metadata.name)?.push({ guest: name, policy: first.metadata.name });
  }
  return { policyOf, overlaps };
}
