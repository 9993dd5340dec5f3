/** Chooses the node for a stopped guest that lost its binding, by comparing the stamps of its disks. Pure. */
import {
  compare,
  type FoundDisk,
  type FoundGuest,
  type Guest,
  rankOf,
  supersedes,
  volumesOf,
} from "../../crds/index.ts";

/** A guest, disk or storage from an agent's status, with the node that reported it. */
export interface FoundOnNode<T> {
  readonly node: string;
  readonly what: T;
}

export interface Home {
  readonly node: string;
  /** The run number to record in the Guest. No disk has a higher one, so none makes the choice look outdated. */
  readonly run?: number;
}

/** The local volumes of the guest on one node. */
interface Holding {
  readonly node: string;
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
  const holdings = holdingsOf(guest, disks);
  if (holdings.length === 0) {
    const seeing = disks.map(({ node }) => node).sort();
    const ran = seeing.find((node) => records.some((record) => record.node === node));
    return { node: seeing.find((node) => node === chosen) ?? ran ?? seeing[0] ?? "" };
  }
  const lastRun = lastRunOf(disks);
  const best = newestOf(holdings, lastRun, guest.status?.nodeName);
  const home = best ?? holdings.find(({ node, isComplete }) => node === chosen && isComplete);
  if (home === undefined) return { problem: whyUnclear(guest, holdings, lastRun, chosen) };
  // A person's choice begins a run, so that what an absent host has written since cannot pass for its continuation.
  const isChoice = best === undefined || (best.isOwn && best.node === chosen && lastRun > 0);
  // Always record the run: agents give none to a stopped guest.
  const run = lastRun + Number(isChoice);
  return { node: home.node, ...(run > 0 && { run }) };
}

/** A guest continues where it runs, even if another node's disks have reached a higher run. */
export function homeOfRunning(node: string, disks: readonly FoundOnNode<FoundDisk>[]): Home {
  const run = lastRunOf(disks);
  return { node, ...(run > lastRunOf(disks.filter((disk) => disk.node === node)) && { run }) };
}

function lastRunOf(disks: readonly FoundOnNode<FoundDisk>[]): number {
  return Math.max(0, ...disks.map(({ what }) => what.run ?? 0));
}

function whyUnclear(guest: Guest, holdings: readonly Holding[], lastRun: number, chosen = ""): string {
  const { name, namespace = "" } = guest.metadata;
  const remedy = holdings.some(({ isComplete, isUneven }) => isComplete || isUneven)
    ? `choose the data to continue with: kubectl quorate adopt ${name} -n ${namespace} --node NODE`
    : "restore it from a backup";
  const uneven = holdings.filter(({ isUneven }) => isUneven).map(({ node }) => node);
  const rollback = uneven.includes(chosen)
    ? `. ${chosen} was chosen, and rolls its volumes back to their newest common snapshot; if this lasts, they have none, or the newest lacks a volume that was added again: remove that from the spec`
    : `. The volumes on ${uneven.join(", ")} are of different moments; the choice rolls them back to their newest common snapshot`;
  const cause = holdings.some(({ isOwn, newest }) => isOwn && (newest?.run ?? lastRun) === lastRun)
    ? "its disks have diverged, or do not record which is newer; "
    : "no host has the disks of its last run; bring that host or its pool back, or ";
  const problem = `Guest "${name}" is stopped, and ${holdings.map(describe).join(", ")}: ${cause}${remedy}`;
  return uneven.length === 0 ? problem : problem + rollback;
}

/** Groups the guest's local disks by node, with the highest run first. */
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
    return { node, isOwn, isStandby, isComplete: hasAll && isOneMoment, isUneven, newest };
  });
  // Between nodes with equally new data, prefer the one with the later snapshot, from which replication continues.
  const sequence = ({ newest }: Holding) => newest?.sequence ?? 0;
  const rank = ({ newest }: Holding) => rankOf(newest ?? {});
  return holdings.toSorted((a, b) => rank(b) - rank(a) || sequence(b) - sequence(a) || (a.node < b.node ? -1 : 1));
}

/** The node that provably has the guest's newest disks, or undefined. A standby site prefers the bound node. */
function newestOf(holdings: readonly Holding[], lastRun: number, bound: string | undefined): Holding | undefined {
  const ofLastRun = holdings.filter(({ newest }) => (newest?.run ?? 0) === lastRun);
  const owners = ofLastRun.filter(({ isOwn }) => isOwn);
  if (owners.length > 0) return owners.find((one) => holdings.every((other) => other === one || replaces(one, other)));
  // At a mirror's standby site, keep the guest on its bound node even if another node has a newer copy. Its HAResource
  // may name the bound node, and a promotion chooses the copy to start from anyway.
  const standby = ofLastRun.find(({ isStandby }) => isStandby);
  return standby && (holdings.find(({ node, isStandby }) => isStandby && node === bound) ?? standby);
}

/** Whether the guest may continue on the disks of `owner` without a person's word on the data of `other`. */
function replaces(owner: Holding, other: Holding): boolean {
  const [ours = {}, theirs] = [owner.newest, other.newest];
  if (theirs === undefined) return !other.isOwn;
  const relation = compare(ours, theirs);
  // No guest can start from an incomplete copy, even if it is further.
  if (relation === "Ancestor") return !other.isComplete && !hasRun(other);
  // Stamps without ancestry look the same if the guest has run on two nodes under one number.
  return relation === "Same" ? !(hasRun(owner) && hasRun(other)) : supersedes(ours, theirs);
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
