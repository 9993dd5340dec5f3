/** Recovers the node and vmid of a Guest that was recreated or lost its status, from what the hosts report. Pure. */
import {
  chosenNodeOf,
  exportedUidOf,
  type FoundDisk,
  type FoundGuest,
  type Guest,
  type HAResource,
  MAX_UIDS,
  volumesOf,
} from "../../crds/index.ts";
import type { AssignedStatus } from "../binding.ts";
import { type FoundOnNode, type Home, homeOf } from "./adopt-home.ts";
import { usedDisks, volumesOnDisks, whichStorage } from "./adopt-storages.ts";

/** The node, vmid and existing disks that were found on the hosts for a Guest without a binding. */
export interface GuestAdoption extends Home {
  readonly guest: string;
  readonly vmid: number | undefined;
  /** The node to bind the guest to, if not the one with its newest disks. See `withOwner`. */
  readonly owner?: string;
  /** The uids of earlier Guest objects for this guest, with which its disks may still be labelled. */
  readonly uids: readonly string[];
  /** The Guest's `status.volumes`, if that field was lost and had to be rebuilt from the disks found. */
  readonly volumes?: AssignedStatus["volumes"];
}

/**
 * Finds an unbound Guest's existing process and disks on the hosts.
 * @param known the guests that each host's agent remembers
 * @param missing the storages that hosts cannot list
 * @returns undefined for a new guest, or a message if the match is ambiguous or unsafe
 */
export function adoptGuest(
  guest: Guest,
  known: readonly FoundOnNode<FoundGuest>[],
  allDisks: readonly FoundOnNode<FoundDisk>[],
  missing: readonly FoundOnNode<string>[] = [],
): GuestAdoption | string | undefined {
  const { metadata, spec } = guest;
  const { name, namespace = "", uid } = metadata;
  const chosen = chosenNodeOf(guest);
  // Another hypervisor's disks carry no Guest UID. Ignore them here: importing them needs the user's confirmation.
  const isForeign = ({ what }: FoundOnNode<FoundDisk>) =>
    spec.source?.importedFrom !== undefined && what.uid === undefined;
  const disks = allDisks.filter((disk) => !isForeign(disk));
  const records = known.filter(({ what }) => what.name === name);
  const runsOn = records.filter(({ what }) => what.running).map(({ node }) => node);
  if (runsOn.length > 1) return `Guest "${name}" runs on ${runsOn.join(" and ")}; end one of them on its host`;
  const isStopped = runsOn.length === 0;
  const remembered = new Set(records.flatMap(({ what }) => what.vmid ?? []));
  const vmid = vmidOf(guest, records, disks);
  if (vmid === undefined && remembered.size > 1)
    return `Guest "${name}" had vmid ${records.map(({ node, what }) => `${what.vmid} on ${node}`).join(" and ")}; name the host with the right one: kubectl quorate adopt ${name} -n ${namespace} --node NODE`;
  if (spec.vmid !== undefined && vmid !== spec.vmid)
    return `Guest "${name}" has spec.vmid ${spec.vmid}, and runs on ${runsOn[0]} with ${vmid}; apply it with that`;
  const own = disks.filter(({ what }) => what.vmid === vmid);
  const uids = [...new Set(own.flatMap(({ what }) => what.uid ?? []))];
  const rememberedUids = new Set(
    records.filter(({ what }) => what.vmid === vmid).flatMap(({ what }) => what.uids ?? []),
  );
  // Find the unknown Guest UIDs on the disks with this vmid. Such disks may belong to another Guest.
  const strangers = uids.filter((one) => one !== uid && one !== exportedUidOf(guest) && !rememberedUids.has(one));
  if (strangers.length > 0 && (rememberedUids.size > 0 || strangers.length > 1))
    return `Guest "${name}" would have vmid ${vmid}, and disks of that number on ${[...new Set(own.map(({ node }) => node))].join(", ")} are of another Guest (uid ${strangers.join(", ")}); apply it with its own spec.vmid, or delete it`;
  if (isStopped && own.length === 0) {
    // Disks without a Guest UID belong to another hypervisor. Treat the Guest as new, so that it has to import them.
    if (allDisks.some((disk) => isForeign(disk) && disk.what.vmid === vmid)) return undefined;
    if (records.length === 0 || (spec.volumes ?? []).length === 0) return undefined;
    return `Guest "${name}" ran on ${records.map(({ node }) => node).join(" and ")} with vmid ${[...remembered].join(" and ") || "?"}, and no disks of vmid ${vmid ?? "?"} were found; a pool may not be imported there, or a storage be missing in the Cluster`;
  }
  const used = usedDisks(guest, own);
  const isExported = exportedUidOf(guest) !== undefined;
  const home = runsOn[0] === undefined ? homeOf(guest, records, used, chosen) : { node: runsOn[0] };
  if ("problem" in home) return [home.problem, whichStorage(guest, used, isExported) ?? []].flat().join(". ");
  const atHome = used.filter(({ node }) => node === home.node);
  const record = records.find(({ node, what }) => node === home.node && what.vmid === vmid)?.what;
  const isRecorded = record !== undefined && (!isStopped || isOfLastRun(record, atHome, [uid, ...uids]));
  const choice = isRecorded || chosen === home.node ? undefined : whichStorage(guest, atHome, isExported);
  if (choice !== undefined && isStopped)
    return `${choice}. To confirm: kubectl quorate adopt ${name} -n ${namespace} --node ${home.node}`;
  const doubt = isStopped && chosen !== home.node ? missingStorageOf(guest, missing) : undefined;
  if (doubt !== undefined)
    return `Guest "${name}" is stopped, and ${home.node} has disks of it, but ${doubt}, and may have newer ones; import or mount it, correct its nodeNames in the Cluster, or continue without it: kubectl quorate adopt ${name} -n ${namespace} --node ${home.node}`;
  // An unfinished import from another hypervisor leaves some disks without a Guest UID. Detect this, or the guest could
  // start with disks that the import never checked.
  const isOwn = ({ what }: FoundOnNode<FoundDisk>) =>
    own.some((disk) => disk.node === home.node && disk.what.volume === what.volume);
  const isNamed = ({ what }: FoundOnNode<FoundDisk>) =>
    spec.volumes?.some((volume) => volume.name === what.volume && volume.storageName === what.storageName);
  const left = allDisks.find((disk) => isForeign(disk) && disk.what.vmid === vmid && isNamed(disk) && !isOwn(disk));
  if (left !== undefined && isStopped)
    return `${home.node} has ${[...new Set(own.map(({ what }) => `vm-${vmid}-${what.volume}`))].join(", ")} from an earlier import, which did not adopt vm-${vmid}-${left.what.volume}; rename those, or take their marks off (docs/how-to/back-to-proxmox.md)`;
  // Deleting a Guest does not stop its process.
  const user = known.find(({ what }) => what.running && what.name !== name && what.vmid === vmid);
  if (user !== undefined && own.length > 0)
    return `the disks of vmid ${vmid} are in use by guest "${user.what.name}" on ${user.node}; stop it first. If its Guest is deleted, apply and adopt that again`;
  const volumes = isRecorded ? undefined : volumesOnDisks(guest, atHome);
  // Find a recreated Guest's former UIDs on its disks. If no disk was found, use the UIDs that the agents recorded.
  const earlier = own.length === 0 && volumesOf(guest).length > 0 ? (record?.uids ?? [...rememberedUids]) : uids;
  return { guest: name, ...home, vmid, uids: withOlderUids(earlier, records, uid), ...(volumes && { volumes }) };
}

/** Whether an agent's record of a guest matches the disks on its host: same Guest UID, and no disk is a replica. */
function isOfLastRun(
  record: FoundGuest,
  disks: readonly FoundOnNode<FoundDisk>[],
  uids: (string | undefined)[],
): boolean {
  const isSameGuest = record.uids?.some((uid) => uids.includes(uid)) ?? true;
  return isSameGuest && disks.every(({ what }) => what.replicaOf === undefined);
}

/**
 * Appends the Guest's former UIDs that agents remember to the ones found on its disks (`uids`). Recovery points and an
 * offline host's disks may still carry them. The order matters: a mirror uses the first UID as its ID.
 */
function withOlderUids(uids: readonly string[], records: readonly FoundOnNode<FoundGuest>[], own?: string): string[] {
  const found = uids.filter((uid) => uid !== own).sort();
  const older = records.flatMap(({ what: { uids = [] } }) => (uids.some((uid) => found.includes(uid)) ? uids : []));
  return [...new Set([...found, ...older])].filter((uid) => uid !== own).slice(0, MAX_UIDS);
}

function missingStorageOf(guest: Guest, missing: readonly FoundOnNode<string>[]): string | undefined {
  const volumes = volumesOf(guest).filter(({ ifMissing }) => ifMissing !== "CreateEmpty");
  const used = missing.filter(({ what }) => volumes.some(({ storageName }) => storageName === what));
  const nodes = used.filter(({ what }) => what === used[0]?.what).map(({ node }) => node);
  return used[0] && `storage "${used[0].what}" is missing on ${nodes.join(", ")}`;
}

/**
 * Keeps a stopped guest on the node of its HAResource, if that node has older disks of it. Only HA may move the guest,
 * and does so when its start there is refused.
 */
export function withOwner(
  found: GuestAdoption,
  known: readonly FoundOnNode<FoundGuest>[],
  disks: readonly FoundOnNode<FoundDisk>[],
  resources: readonly HAResource[],
): GuestAdoption {
  const { state, nodeName } = resources.find(({ metadata }) => metadata.name === found.guest)?.status ?? {};
  const runs = known.some(({ what }) => what.name === found.guest && what.running);
  // HA does not move an ignored guest, and a start by hand would use the older disks.
  if (runs || state === "Ignored" || nodeName === found.node) return found;
  const held = disks.find(({ node, what }) => node === nodeName && what.vmid === found.vmid);
  return held === undefined ? found : { ...found, owner: held.node };
}

/** The Guest status that binds a guest to the node and disks that were found for it. */
export function bindingOf({ status }: Guest, { node, owner, vmid, uids, run, volumes }: GuestAdoption): AssignedStatus {
  return {
    nodeName: owner ?? node,
    ...(vmid !== undefined && { vmid }),
    ...(uids.length > 0 && { adoptedFrom: [...uids] }),
    ...(volumes && { volumes }),
    // The host may fail before it reports. Without this field, every node would then seem to have the newest data.
    ...((status?.lastNodeName === undefined || owner !== undefined) && { lastNodeName: node }),
    ...(run !== undefined && { lastNodeName: node, run: { number: run } }),
  };
}

/** The guest's vmid, from the most reliable source that has one. */
function vmidOf(
  guest: Guest,
  records: readonly FoundOnNode<FoundGuest>[],
  disks: readonly FoundOnNode<FoundDisk>[],
): number | undefined {
  const {
    metadata: { uid },
    spec,
    status,
  } = guest;
  const ofRunning = records.find(({ what }) => what.running)?.what.vmid;
  // Take the vmid from a disk that is labelled with this Guest's UID, or with the UID that it had when it was exported.
  const vmidOfUid = (named?: string) => disks.find(({ what }) => named !== undefined && what.uid === named)?.what.vmid;
  const ofDisks = vmidOfUid(uid) ?? vmidOfUid(exportedUidOf(guest));
  const [first, ...others] = new Set(records.flatMap(({ what }) => what.vmid ?? []));
  const ofRecords = others.length === 0 ? first : records.find(({ node }) => node === chosenNodeOf(guest))?.what.vmid;
  return ofRunning ?? status?.vmid ?? spec.vmid ?? ofDisks ?? ofRecords;
}
