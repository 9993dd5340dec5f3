import { named } from "../../../lib/named.ts";
import type { CrmView } from "./types.ts";

/** Sorts guest IDs by descending priority. The sort is stable. */
export function byPriority(ids: readonly string[], { guests }: Pick<CrmView, "guests">): readonly string[] {
  const priorityOf = (id: string): number => named(guests, id)?.priority ?? 0;
  return ids.some((id) => priorityOf(id) !== 0) ? ids.toSorted((a, b) => priorityOf(b) - priorityOf(a)) : ids;
}
