/** Who comes first when many guests are decided on at once. */
import { named } from "../../../lib/named.ts";
import type { CrmView } from "./types.ts";

/** @returns the same ids, those with a higher priority first. Equal ones keep their order. */
export function byPriority(ids: readonly string[], { guests }: Pick<CrmView, "guests">): readonly string[] {
  const priorityOf = (id: string): number => named(guests, id)?.priority ?? 0;
  return ids.some((id) => priorityOf(id) !== 0) ? ids.toSorted((a, b) => priorityOf(b) - priorityOf(a)) : ids;
}
