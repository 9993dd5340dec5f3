/** Expresses a choice among a guest's copies as a limit on their age, which is what the CRM's step applies. Pure. */
import type { UsableData } from "../../crds/index.ts";
import type { LocatedData } from "./located-data.ts";

/** A copy that is not accepted is dated before the limit, so that an equal or later time cannot admit it. */
export function limitTo(
  data: LocatedData,
  accepts: (copy: UsableData) => boolean,
): { data: LocatedData; oldestData: number } {
  const oldestData = Math.min(
    ...Object.values(data).flatMap((copy) => (copy.is === "Older" && accepts(copy) ? copy.time : [])),
  );
  if (Object.values(data).every((copy) => copy.is !== "Older" || copy.time < oldestData || accepts(copy)))
    return { data, oldestData };
  const dated = Object.entries(data).map(([node, copy]) => [
    node,
    copy.is === "Older" && !accepts(copy) ? { ...copy, time: Math.min(copy.time, oldestData - 1) } : copy,
  ]);
  return { data: Object.fromEntries(dated), oldestData };
}

export function includesSession({ includedSessionIds = [] }: UsableData, session: string): boolean {
  return includedSessionIds.includes(session);
}
