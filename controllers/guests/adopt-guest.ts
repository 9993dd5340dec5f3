/** What hosts have of a guest whose object does not say where it is: where it runs or has its disks, and its vmid. Pure. */
import type { FoundDisk, FoundGuest, Guest } from "../../crds/index.ts";

/** What the Guest object takes over. */
export interface GuestAdoption {
  readonly guest: string;
  readonly node: string;
  readonly vmid: number | undefined;
  /** Earlier uids of this guest. Its disks may name them. */
  readonly uids: readonly string[];
}

/** What was found on a node. */
export interface On<T> {
  readonly node: string;
  readonly what: T;
}

/** @returns undefined when no host knows it: it is a new guest. A string says why the guest could not be identified. */
export function adoptGuest(
  { metadata: { name, uid }, spec, status }: Guest,
  known: readonly On<FoundGuest>[],
  allDisks: readonly On<FoundDisk>[],
): GuestAdoption | string | undefined {
  // Disks that other software made name no Guest. An imported guest gets them only with consent.
  const isForeign = ({ what }: On<FoundDisk>) => spec.source?.importedFrom !== undefined && what.uid === undefined;
  const disks = allDisks.filter((disk) => !isForeign(disk));
  const records = known.filter(({ what }) => what.name === name);
  const runsOn = records.filter(({ what }) => what.running).map(({ node }) => node);
  if (runsOn.length > 1) return `Guest "${name}" runs on ${runsOn.join(" and ")}; end one of them on its host`;
  const remembered = new Set(records.flatMap(({ what }) => what.vmid ?? []));
  const ofRunning = records.find(({ what }) => what.running)?.what.vmid;
  // The status of this very object was lost: disks name its uid.
  const [ofDisks] = disks.flatMap(({ what }) => (uid !== undefined && what.uid === uid ? [what.vmid] : []));
  const [onlyOne] = remembered.size === 1 ? remembered : [];
  const vmid = ofRunning ?? status?.vmid ?? spec.vmid ?? ofDisks ?? onlyOne;
  if (vmid === undefined && remembered.size > 1)
    return `Guest "${name}" had vmid ${[...remembered].join(" and ")} on different hosts; apply it with spec.vmid, the one whose disks are its`;
  if (spec.vmid !== undefined && vmid !== spec.vmid)
    return `Guest "${name}" has spec.vmid ${spec.vmid}, and runs on ${runsOn[0]} with ${vmid}; apply it with that`;
  const own = disks.filter(({ what }) => what.vmid === vmid);
  const uids = [...new Set(own.flatMap(({ what }) => what.uid ?? []))];
  const rememberedUids = new Set(
    records.filter(({ what }) => what.vmid === vmid).flatMap(({ what }) => what.uids ?? []),
  );
  // The disks belong to the guest when a host remembers their uids. Without such a memory, they do if all of them name one object.
  const strangers = uids.filter((one) => one !== uid && !rememberedUids.has(one));
  if (strangers.length > 0 && (rememberedUids.size > 0 || strangers.length > 1))
    return `Guest "${name}" would have vmid ${vmid}, and disks of that number on ${[...new Set(own.map(({ node }) => node))].join(", ")} are of another Guest (uid ${strangers.join(", ")}); apply it with its own spec.vmid, or delete it`;
  if (runsOn.length === 0 && own.length === 0) {
    // It ran here, and was given back to that software.
    if (allDisks.some((disk) => isForeign(disk) && disk.what.vmid === vmid)) return undefined;
    if (records.length === 0 || (spec.volumes ?? []).length === 0) return undefined;
    return `Guest "${name}" ran on ${records.map(({ node }) => node).join(" and ")} with vmid ${[...remembered].join(" and ") || "?"}, and no disks of vmid ${vmid ?? "?"} were found; a pool may not be imported there, or a storage be missing in the Cluster`;
  }
  const home = runsOn[0] === undefined ? homeOf(name, records, own) : { node: runsOn[0] };
  if ("problem" in home) return home.problem;
  // Half an import: a start would take the rest without its checks.
  const isOwn = ({ what }: On<FoundDisk>) =>
    own.some((disk) => disk.node === home.node && disk.what.volume === what.volume);
  const isNamed = ({ what }: On<FoundDisk>) =>
    spec.volumes?.some((volume) => volume.name === what.volume && volume.storageName === what.storageName);
  const left = allDisks.find((disk) => isForeign(disk) && disk.what.vmid === vmid && isNamed(disk) && !isOwn(disk));
  if (left !== undefined && runsOn.length === 0)
    return `${home.node} has ${[...new Set(own.map(({ what }) => `vm-${vmid}-${what.volume}`))].join(", ")} from an earlier import, which did not adopt vm-${vmid}-${left.what.volume}; rename those, or take their marks off (docs/change-from-proxmox.md, "The way back")`;
  return { guest: name, node: home.node, vmid, uids: uids.filter((one) => one !== uid) };
}

/** The host that has the guest's own disks. If all disks are on shared storage, any host that sees them, best one where the guest ran. */
function homeOf(
  name: string,
  records: readonly On<FoundGuest>[],
  disks: readonly On<FoundDisk>[],
): { node: string } | { problem: string } {
  const owners = disks.filter(({ what }) => what.replicaOf === undefined);
  const [home, ...others] = new Set(owners.filter(({ what }) => what.shared !== true).map(({ node }) => node));
  if (others.length > 0) {
    return {
      problem: `Guest "${name}" runs nowhere, and ${[home, ...others].join(" and ")} each have a disk of its own: which is newer is not known; rename the older one on its host`,
    };
  }
  if (home !== undefined) return { node: home };
  const seeing = [...new Set(owners.map(({ node }) => node))].sort();
  const [shared = seeing[0]] = seeing.filter((node) => records.some((record) => record.node === node));
  if (shared !== undefined) return { node: shared };
  return {
    problem: `Guest "${name}" runs nowhere, and only copies of its disks were found; bring the host with its own disks back`,
  };
}
