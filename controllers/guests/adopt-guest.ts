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
import { type FoundOnNode, type Home, homeOf, homeOfRunning } from "./adopt-home.ts";
import { type UsedDisk, usedDisks, volumesOnDisks, whichStorage } from "./adopt-storages.ts";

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
  const findings = findingsOf(guest, known, allDisks);
  const { records, runsOn, vmid, own } = findings;
  const conflict = whyIdentityIsUnclear(guest, findings);
  if (conflict !== undefined) return conflict;
  if (runsOn.length === 0 && own.length === 0) return whyDisksAreMissing(guest, findings);
  const used = usedDisks(guest, own);
  const home =
    runsOn[0] === undefined ? homeOf(guest, records, used, chosenNodeOf(guest)) : homeOfRunning(runsOn[0], used);
  if ("problem" in home) return [home.problem, whichStorage(guest, used) ?? []].flat().join(". ");
  const atHome = used.filter(({ node }) => node === home.node);
  const { isRecorded, uids } = recordAt(guest, home.node, findings, atHome);
  const problem =
    runsOn.length === 0
      ? (whyConfirmationIsNeeded(guest, home.node, isRecorded ? [] : atHome, missing) ??
        whyImportIsUnfinished(guest, home.node, findings))
      : undefined;
  const refusal = problem ?? whyDisksAreInUse(guest, known, findings);
  if (refusal !== undefined) return refusal;
  const volumes = isRecorded ? undefined : volumesOnDisks(guest, atHome);
  return { guest: guest.metadata.name, ...home, vmid, uids, ...(volumes && { volumes }) };
}

/** What the hosts report about one Guest. */
interface Findings {
  /** The agents' records with the Guest's name. */
  readonly records: readonly FoundOnNode<FoundGuest>[];
  readonly runsOn: readonly string[];
  readonly vmid: number | undefined;
  /** The disks with that vmid. */
  readonly own: readonly FoundOnNode<FoundDisk>[];
  /** Another hypervisor's disks with that vmid. They carry no Guest UID, and only an import may take them. */
  readonly foreign: readonly FoundOnNode<FoundDisk>[];
  readonly uidsOnDisks: readonly string[];
  readonly rememberedUids: readonly string[];
}

function findingsOf(
  guest: Guest,
  known: readonly FoundOnNode<FoundGuest>[],
  allDisks: readonly FoundOnNode<FoundDisk>[],
): Findings {
  const isForeign = ({ what }: FoundOnNode<FoundDisk>) =>
    guest.spec.source?.importedFrom !== undefined && what.uid === undefined;
  const disks = allDisks.filter((disk) => !isForeign(disk));
  const records = known.filter(({ what }) => what.name === guest.metadata.name);
  const vmid = vmidOf(guest, records, disks);
  const own = disks.filter(({ what }) => what.vmid === vmid);
  return {
    records,
    runsOn: records.filter(({ what }) => what.running).map(({ node }) => node),
    vmid,
    own,
    foreign: allDisks.filter((disk) => isForeign(disk) && disk.what.vmid === vmid),
    uidsOnDisks: [...new Set(own.flatMap(({ what }) => what.uid ?? []))],
    rememberedUids: records.filter(({ what }) => what.vmid === vmid).flatMap(({ what }) => what.uids ?? []),
  };
}

function whyIdentityIsUnclear(guest: Guest, findings: Findings): string | undefined {
  const { name, namespace = "", uid } = guest.metadata;
  const { records, runsOn, vmid, own, uidsOnDisks, rememberedUids } = findings;
  if (runsOn.length > 1) return `Guest "${name}" runs on ${runsOn.join(" and ")}; end one of them on its host`;
  if (vmid === undefined && rememberedVmids(records).length > 1)
    return `Guest "${name}" had vmid ${records.map(({ node, what }) => `${what.vmid} on ${node}`).join(" and ")}; name the host with the right one: kubectl quorate adopt ${name} -n ${namespace} --node NODE`;
  if (guest.spec.vmid !== undefined && vmid !== guest.spec.vmid)
    return `Guest "${name}" has spec.vmid ${guest.spec.vmid}, and runs on ${runsOn[0]} with ${vmid}; apply it with that`;
  // Disks with this vmid and an unknown Guest UID may belong to another Guest.
  const strangers = uidsOnDisks.filter((one) => ![uid, exportedUidOf(guest), ...rememberedUids].includes(one));
  if (strangers.length > 1 || (strangers.length > 0 && rememberedUids.length > 0))
    return `Guest "${name}" would have vmid ${vmid}, and disks of that number on ${[...new Set(own.map(({ node }) => node))].join(", ")} are of another Guest (uid ${strangers.join(", ")}); apply it with its own spec.vmid, or delete it`;
  return undefined;
}

function rememberedVmids(records: readonly FoundOnNode<FoundGuest>[]): number[] {
  return [...new Set(records.flatMap(({ what }) => what.vmid ?? []))];
}

/** Undefined if the Guest is new. It is so too if only another hypervisor has its disks, so that it has to import them. */
function whyDisksAreMissing({ metadata, spec }: Guest, { records, vmid, foreign }: Findings): string | undefined {
  if (foreign.length > 0 || records.length === 0 || (spec.volumes ?? []).length === 0) return undefined;
  return `Guest "${metadata.name}" ran on ${records.map(({ node }) => node).join(" and ")} with vmid ${rememberedVmids(records).join(" and ") || "?"}, and no disks of vmid ${vmid ?? "?"} were found; a pool may not be imported there, or a storage be missing in the Cluster`;
}

/** Whether the agent of the guest's home has a record that describes its disks, and the Guest's former UIDs. */
function recordAt(guest: Guest, home: string, findings: Findings, atHome: readonly UsedDisk[]) {
  const { records, runsOn, vmid, own, uidsOnDisks, rememberedUids } = findings;
  const { uid } = guest.metadata;
  const record = records.find(({ node, what }) => node === home && what.vmid === vmid)?.what;
  // If no disk was found, use the UIDs that the agents recorded.
  const earlier = own.length === 0 && volumesOf(guest).length > 0 ? (record?.uids ?? rememberedUids) : uidsOnDisks;
  return {
    isRecorded: record !== undefined && (runsOn.length > 0 || isOfLastRun(record, atHome, [uid, ...uidsOnDisks])),
    uids: withOlderUids(earlier, records, uid),
  };
}

/** @param unrecorded the disks on the stopped guest's `home`, unless its agent has recorded their storages */
function whyConfirmationIsNeeded(
  guest: Guest,
  home: string,
  unrecorded: readonly UsedDisk[],
  missing: readonly FoundOnNode<string>[],
): string | undefined {
  if (chosenNodeOf(guest) === home) return undefined;
  const { name, namespace = "" } = guest.metadata;
  const command = `kubectl quorate adopt ${name} -n ${namespace} --node ${home}`;
  const choice = whichStorage(guest, unrecorded);
  if (choice !== undefined) return `${choice}. To confirm: ${command}`;
  const doubt = missingStorageOf(guest, missing);
  if (doubt === undefined) return undefined;
  return `Guest "${name}" is stopped, and ${home} has disks of it, but ${doubt}, and may have newer ones; import or mount it, correct its nodeNames in the Cluster, or continue without it: ${command}`;
}

/** An unfinished import leaves some disks without a Guest UID. The guest must not start with disks that it never checked. */
function whyImportIsUnfinished({ spec }: Guest, home: string, { vmid, own, foreign }: Findings): string | undefined {
  const isOwn = ({ volume }: FoundDisk) => own.some(({ node, what }) => node === home && what.volume === volume);
  const isNamed = (disk: FoundDisk) =>
    spec.volumes?.some(({ name, storageName }) => name === disk.volume && storageName === disk.storageName);
  const left = foreign.find(({ what }) => isNamed(what) && !isOwn(what));
  if (left === undefined) return undefined;
  return `${home} has ${[...new Set(own.map(({ what }) => `vm-${vmid}-${what.volume}`))].join(", ")} from an earlier import, which did not adopt vm-${vmid}-${left.what.volume}; rename those, or take their marks off (docs/how-to/back-to-proxmox.md)`;
}

/** Deleting a Guest does not stop its process. */
function whyDisksAreInUse(guest: Guest, known: readonly FoundOnNode<FoundGuest>[], { vmid, own }: Findings) {
  const user = known.find(({ what }) => what.running && what.name !== guest.metadata.name && what.vmid === vmid);
  if (user === undefined || own.length === 0) return undefined;
  return `the disks of vmid ${vmid} are in use by guest "${user.what.name}" on ${user.node}; stop it first. If its Guest is deleted, apply and adopt that again`;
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
  const [first, ...others] = rememberedVmids(records);
  const ofRecords = others.length === 0 ? first : records.find(({ node }) => node === chosenNodeOf(guest))?.what.vmid;
  return ofRunning ?? status?.vmid ?? spec.vmid ?? ofDisks ?? ofRecords;
}
