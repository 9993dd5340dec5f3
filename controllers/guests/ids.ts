/** Allocates vmids. Pure. The caller must pass all guests of the cluster. */
import { byAge, type Guest, USED_VMIDS_ANNOTATION } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";

/**
 * Allocates a vmid for each bound guest without one: the requested vmid if it is free, or by default the lowest never
 * used. Vmids are not reused, because volumes are named after them and outlive their guest. Guests that get none are
 * omitted.
 * @param range includes `lower`, excludes `upper`
 * @param used all vmids ever used, as previously returned: `100-104,200`
 * @param reserved Guest UID -> its reserved vmid, which it gets unless another guest has or requests it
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

/** An inclusive range of integers. */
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

/** Sorts the intervals, and merges those that overlap or touch. */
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
