/** Numbers for guests that have none. Pure. The caller must pass all guests of the cluster. */
import { byAge, type Guest, USED_VMIDS_ANNOTATION } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";

/**
 * A vmid for each guest that has a node and no vmid: the one that it asks for, if no other guest has it, or the lowest
 * that no guest of the cluster ever had. Volumes and copies are named after it, and stay when their guest is deleted.
 * Guests for which none is left are not in the answer.
 * @param range lower belongs to it, upper does not
 * @param used all vmids that were ever in use, as the last answer returned them: `100-104,200`
 * @param reserved by the uid of a Guest: a vmid that was noted as used for it. It gets that one, unless another guest
 * has it or asks for it.
 * @throws QuorateError UsedVmidsUnreadable
 */
export function allocateVmids(
  guests: readonly Guest[],
  range: { lower: number; upper: number },
  used = "",
  reserved: ReadonlyMap<string | undefined, number> = new Map(),
): { vmids: Map<string, number>; used: string } {
  const vmids = new Map<string, number>();
  const held = new Set(guests.flatMap(({ status }) => status?.vmid ?? []));
  const requested = guests.flatMap(({ spec }) => spec.vmid ?? []);
  const before = parseIntervals(used);
  let taken = joined([...before, ...[...held, ...requested].map(single)]);
  for (const { metadata, spec, status } of [...guests].sort(byAge)) {
    if (status?.nodeName === undefined || status.vmid !== undefined || metadata.deletionTimestamp !== undefined)
      continue;
    const own = reserved.get(metadata.uid) ?? Number.NaN;
    const isFree = own >= range.lower && own < range.upper && !held.has(own) && !requested.includes(own);
    const vmid = spec.vmid ?? (isFree ? own : lowestOutside(taken, range.lower));
    if (spec.vmid === undefined ? vmid >= range.upper : held.has(vmid)) continue;
    vmids.set(metadata.name, vmid);
    held.add(vmid);
    taken = joined([...taken, single(vmid)]);
  }
  const ever = joined([...before, ...[...held].map(single)]);
  return { vmids, used: ever.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`)).join(",") };
}

/** Whole numbers, both ends among them. */
interface Interval {
  readonly first: number;
  readonly last: number;
}

function single(number: number): Interval {
  return { first: number, last: number };
}

function parseIntervals(text: string): Interval[] {
  if (text === "") return [];
  return text.split(",").map((part) => {
    const [, first, last = first] = /^([0-9]{1,10})(?:-([0-9]{1,10}))?$/.exec(part) ?? [];
    if (first !== undefined && Number(first) <= Number(last)) return { first: Number(first), last: Number(last) };
    throw new QuorateError(
      "UsedVmidsUnreadable",
      `${JSON.stringify(part)} is no range of vmids such as 100-104, so no new guest gets one; correct the annotation ${USED_VMIDS_ANNOTATION} of the Cluster`,
    );
  });
}

/** The same numbers, ascending, with as few intervals as they take. */
function joined(intervals: readonly Interval[]): Interval[] {
  const result: Interval[] = [];
  for (const next of intervals.toSorted((a, b) => a.first - b.first)) {
    const before = result.at(-1);
    if (before === undefined || next.first > before.last + 1) result.push(next);
    else result[result.length - 1] = { first: before.first, last: Math.max(before.last, next.last) };
  }
  return result;
}

function lowestOutside(intervals: readonly Interval[], from: number): number {
  let lowest = from;
  for (const { first, last } of intervals) if (first <= lowest && lowest <= last) lowest = last + 1;
  return lowest;
}
