/** Assigns guests to policies. Pure. */
import { type Guest, type HAPolicy, policiesOf, type ReplicationPolicy } from "../../crds/index.ts";

export type Policy = HAPolicy | ReplicationPolicy;

export interface Claims<P extends Policy> {
  /** Guest name -> the policy that has the guest. */
  readonly policyOf: ReadonlyMap<string, P>;
  /** By policy name: the guests that it selects, but that another policy has. */
  readonly overlaps: ReadonlyMap<string, readonly Overlap[]>;
}

export interface Overlap {
  readonly guest: string;
  /** The policy that the guest belongs to. */
  readonly policy: string;
}

export function claim<P extends Policy>(policies: readonly P[], guests: readonly Guest[]): Claims<P> {
  const policyOf = new Map<string, P>();
  const overlaps = new Map<string, Overlap[]>(policies.map(({ metadata }) => [metadata.name, []]));
  for (const guest of guests) {
    const { name } = guest.metadata;
    const [first, ...others] = policiesOf(guest, policies);
    if (first === undefined) continue;
    policyOf.set(name, first);
    for (const { metadata } of others) overlaps.get(metadata.name)?.push({ guest: name, policy: first.metadata.name });
  }
  return { policyOf, overlaps };
}
