/** Chooses the node for a stopped guest that lost its binding, by comparing the stamps of its disks. Pure. */
import {
  type FoundDisk,
  type FoundGuest,
  type Guest,
  rankAmong,
  rankOf,
  unseenRuns,
  volumesOf,
} from "../../crds/index.ts";

/** A guest, disk or storage from an agent's status, with the node that reported it. */
export interface FoundOnNode<T> {
  readonly node: string;
  readonly what: T;
}

export interface Home {
  readonly node: string;
  /** The run number to record in the Guest, so that the disks on `node` count as newer than those on other nodes. */
  readonly run?: number;
}

/** The local volumes of the guest on one node. */
interface Holding {
  readonly node: string;
  readonly disks: readonly FoundDisk[];
  readonly isOwn: boolean;
  /** Whether the volumes are a mirror's standby copy. */
  readonly isStandby: boolean;
  /** Whether the node has all volumes that the guest needs to start, from the same point in time. */
  readonly isComplete: boolean;
  /** Whether the node has copies of all volumes, but must roll them back to a common snapshot to use them. */
  readonly isUneven: boolean;
  /** The node's newest disk of the guest. Undefined if none records a run number. */
  readonly newest: FoundDisk | undefined;
}

/** Picks the node with a stopped guest's newest disks. If that is unclear, `chosen` (from `adopt --node`) decides. */
export function homeOf(
  guest: Guest,
  records: readonly FoundOnNode<FoundGuest>[],
  disks: readonly FoundOnNode<FoundDisk>[],
  chosen: string | undefined,
): Home | { problem: string } {
  const { name, namespace = "" } = guest.metadata;
  const holdings = holdingsOf(guest, disks);
  if (holdings.length === 0) {
    const seeing = disks.map(({ node }) => node).sort();
    const ran = seeing.find((node) => records.some((record) => record.node === node));
    return { node: seeing.find((node) => node === chosen) ?? ran ?? seeing[0] ?? "" };
  }
  const lastRun = Math.max(0, ...disks.map(({ what }) => what.run ?? 0));
  const best = newestOf(holdings, lastRun, guest.status?.nodeName);
  if (best?.isOwn && best.node === chosen && lastRun > 0) return { node: chosen, run: lastRun + unseenRuns() };
  // Always record the run: agents give none to a stopped guest, as an etcd restore may hide a later one.
  if (best !== undefined) return { node: best.node, ...(lastRun > 0 && { run: lastRun }) };
  if (holdings.some(({ node, isComplete }) => node === chosen && isComplete))
    return { node: chosen ?? "", run: lastRun + unseenRuns() };
  const remedy = holdings.some(({ isComplete, isUneven }) => isComplete || isUneven)
    ? `choose the data to continue with: kubectl quorate adopt ${name} -n ${namespace} --node NODE`
    : "restore it from a backup";
  const uneven = holdings.filter(({ isUneven }) => isUneven).map(({ node }) => node);
  const rollback = uneven.includes(chosen ?? "")
    ? `. ${chosen} was chosen, and rolls its volumes back to their newest common snapshot; if this lasts, they have none, or the newest lacks a volume that was added again: remove that from the spec`
    : `. The volumes on ${uneven.join(", ")} are of different moments; the choice rolls them back to their newest common snapshot`;
  const cause = holdings.some(({ isOwn, newest }) => isOwn && (newest?.run ?? lastRun) === lastRun)
    ? "its disks do not record which is newer; "
    : "no host has the disks of its last run; bring that host or its pool back, or ";
  const problem = `Guest "${name}" is stopped, and ${holdings.map(describe).join(", ")}: ${cause}${remedy}`;
  return { problem: uneven.length === 0 ? problem : problem + rollback };
}

/** Groups the guest's local disks by node, with the newest data first. */
function holdingsOf(guest: Guest, disks: readonly FoundOnNode<FoundDisk>[]): Holding[] {
  const local = disks.filter(({ what }) => what.shared !== true);
  const needed = volumesOf(guest).filter(
    ({ name, ifMissing }) => ifMissing !== "CreateEmpty" && local.some(({ what }) => what.volume === name),
  );
  const holdings = [...Map.groupBy(local, ({ node }) => node)].map(([node, found]): Holding => {
    const disks = found.map(({ what }) => what);
    const used = needed.map(({ name }) => disks.find(({ volume }) => volume === name));
    const ranked = used.some(Boolean) ? used.filter((disk) => disk !== undefined) : disks;
    const isOwn = ranked.some(({ replicaOf }) => replicaOf === undefined);
    // A node's replicated volumes must all be from one snapshot, or the guest would start from inconsistent disks.
    const isOneMoment = isOwn || new Set(ranked.map(rankOf)).size === 1;
    const [newest] = ranked.filter(({ run }) => run !== undefined).sort((a, b) => rankOf(b) - rankOf(a));
    const isStandby = !isOwn && ranked.some(({ vmid, replicaOf }) => replicaOf === `${vmid}-mirror`);
    const hasAll = used.every(Boolean);
    const isUneven = hasAll && !isOneMoment && !isStandby;
    return { node, disks, isOwn, isStandby, isComplete: hasAll && isOneMoment, isUneven, newest };
  });
  // Between nodes with equally new data, prefer the one with the later snapshot, from which replication continues.
  const sequence = ({ newest }: Holding) => newest?.sequence ?? 0;
  return holdings.toSorted(
    (a, b) => rankIn(holdings, b) - rankIn(holdings, a) || sequence(b) - sequence(a) || (a.node < b.node ? -1 : 1),
  );
}

function rankIn(holdings: readonly Holding[], { newest }: Holding): number {
  const snapshots = holdings.flatMap((other) => (hasRun(other) ? [] : (other.newest ?? [])));
  return rankAmong(newest ?? {}, snapshots);
}

/** The node that provably has the guest's newest disks, or undefined. A standby site prefers the bound node. */
function newestOf(holdings: readonly Holding[], lastRun: number, bound: string | undefined): Holding | undefined {
  const owners = holdings.filter(({ isOwn }) => isOwn);
  const isOfLastRun = ({ newest }: Holding) => (newest?.run ?? 0) === lastRun;
  // At a mirror's standby site, keep the guest on its bound node even if another node has a newer copy. Its HAResource
  // may name the bound node, and a promotion chooses the copy to start from anyway.
  const standbys = holdings.filter(({ isStandby }) => isStandby);
  const standby = standbys.some(isOfLastRun)
    ? (standbys.find(({ node }) => node === bound) ?? standbys.find(isOfLastRun))
    : undefined;
  const [best] = owners.filter(isOfLastRun);
  if (best === undefined) return standby;
  // A failed start leaves own disks that are no newer than the copy from which they were made.
  const isNewer = (other: Holding) => other.isComplete && rankIn(holdings, other) > rankIn(holdings, best);
  if (!hasRun(best) && holdings.some(isNewer)) return undefined;
  if (owners.length > 1 && owners.some(({ newest }) => newest === undefined)) return undefined;
  // After an etcd restore, the guest may have run on two nodes with one run number. Neither's disks are provably newer.
  const writers = owners.filter((owner) => isOfLastRun(owner) && hasRun(owner));
  return writers.length > 1 ? undefined : best;
}

function hasRun({ isOwn, newest }: Holding): boolean {
  return isOwn && newest?.sequence === undefined;
}

function describe({ node, isOwn, isComplete, isUneven, newest }: Holding): string {
  const what = isOwn ? `${isComplete ? "" : "some of "}its own disks` : isComplete ? "a copy" : "an incomplete copy";
  const bound = isOwn ? " or later" : isUneven ? " or earlier" : "";
  const time = newest?.dataTime === undefined ? "" : `, data of ${newest.dataTime}${bound}`;
  return `${node} has ${what}${newest === undefined ? "" : ` (run ${newest.run}${time})`}`;
}
