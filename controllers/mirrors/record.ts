/** Computes the controllers' part of a GuestMirror's status. Pure. */

import {
  type Guest,
  type GuestMirror,
  type GuestMirrorStatus,
  isErased,
  MIRROR_ANNOTATION,
  MIRROR_ENDED_ANNOTATION,
  type MirroredDefinition,
  type MirroredVolume,
  storeMark,
  uidsOf,
  WITHOUT_PEER_ANNOTATION,
} from "../../crds/index.ts";
import type { Lease } from "../../lib/kube/index.ts";
import { withoutUndefined } from "../../lib/without-undefined.ts";
import { describe, sha256, volumesToSend } from "./definition.ts";
import { type MirroredDisk, mirroredDisks, unrecordedPrimary } from "./disks.ts";
import { erasedVolumes, nextDefinitions, returnedDefinition } from "./promoted-definition.ts";
import { promotedVolumes } from "./promoted-volumes.ts";
import { isCaughtUp, scheduleOf } from "./schedule.ts";
import {
  guestOf,
  hasFailedStop,
  hasLostCopy,
  heldOf,
  isConverting,
  isCopyGone,
  isDisarmed,
  isStoppedEverywhere,
  mayBeRestored,
  mirrorOf,
  type Site,
} from "./site.ts";
import { accept, holders } from "./standby.ts";
import { type Facts, isTie, type RoleState, roleOf, step } from "./step.ts";
import { isUntouched } from "./take-over.ts";

/** A running Promotion's input to the GuestMirror of one guest. */
export interface PromotionRequest {
  /** The UID of a planned Promotion that is waiting for the peer to give up the primary role. */
  readonly request?: string;
  /** If set, the planned Promotion asks the peer to send the guest's latest writes, but not to stop it yet. */
  readonly isCatchingUp?: boolean;
  /** The UID of the unplanned Promotion in progress for this guest, set even before it passes its checks. */
  readonly unplanned?: string;
  /** The unplanned Promotion is confirmed by the user, and has passed its checks. */
  readonly isUnplannedApproved?: true;
  /** The peer has responded, although the unplanned Promotion in progress requires it to be off. */
  readonly isPeerUp?: boolean;
  /** The earliest timestamp of a standby copy that the Promotion accepts, as Unix time in ms. */
  readonly oldestData?: number;
  /** The definition with which the unplanned Promotion will start the guest. */
  readonly definition?: MirroredDefinition;
  readonly isPrepared?: true;
}

export interface Given {
  readonly promotionRequest: PromotionRequest;
  /** The nodes' Leases, read uncached after the GuestMirror, to prove that the guest runs nowhere at this site. */
  readonly leases: readonly Lease[] | undefined;
  /** A newly allocated vmid for the guest's standby copy, if it has no usable one. */
  readonly vmid: number | undefined;
  readonly load: Map<string, number>;
}

/** The `obstacle` of a promoted site that has lost its Guest. */
const NO_DEFINITION = "its Guest is missing at the primary; promote it there first";
/** The `obstacle` of a promoted site whose disks may have writes that the peer lacks. */
const MAY_HAVE_RUN = "it may have run at the primary, which has yet to activate it again; promote it there first";
const HAS_NEWER_DATA = "the primary has newer data, and has yet to activate them; promote it there first";
const UNTOUCHED = "its HAResource at the primary is Ignored or in Error; change its state there";

/** Whether the switch between primary and standby is waiting for the guest to stop on all nodes of this site. */
export function awaitsRest({ status }: GuestMirror): boolean {
  const { phase = "", peer } = status ?? {};
  return (
    ["Stopping", "Demoting", "Releasing"].includes(phase) || (phase === "Promoting" && peer?.request !== undefined)
  );
}

/**
 * A token that this site sends when it asks for the peer site's mirror role, and that the peer returns in its reply. It
 * changes with each etcd restore, host boot and promotion here, so replies from before these can be ignored.
 */
export function contactRequest(site: Site, epoch: number, promotionRequest: PromotionRequest): string {
  return storeMark(site.cluster) + sha256(JSON.stringify([site.boots, epoch, promotionRequest.unplanned])).slice(0, 12);
}

export function isAnswered(site: Site, { status }: GuestMirror, promotionRequest: PromotionRequest): boolean {
  return status?.peer?.answers === contactRequest(site, status?.epoch ?? 0, promotionRequest);
}

export function isFresh(site: Site, record: GuestMirror, promotionRequest: PromotionRequest): boolean {
  return !mayBeRestored(site) && isAnswered(site, record, promotionRequest);
}

/** The GuestMirror's next status, without conditions and the fields that agents own. */
export function nextStatus(site: Site, record: GuestMirror, given: Given): GuestMirrorStatus {
  const { status: was = {} } = record;
  const guest = guestOf(site, record);
  const disks = mirroredDisks(site, record);
  const promoted = unrecordedPrimary(site, record, disks);
  const standing = step(
    { phase: was.phase, epoch: was.epoch ?? 0, handover: was.handover },
    factsOf(site, record, guest, promoted, given),
  );
  const { phase, epoch, handover } = standing;
  const place = { ...placeOf(site, record, guest, standing, given), ...erasedPlace(record, standing, promoted) };
  const definitions = roleOf(phase) === "Standby" || phase === "Promoting" ? nextDefinitions(site, record) : [];
  const status = {
    observedGeneration: record.metadata.generation,
    role: roleOf(phase),
    phase,
    epoch,
    handover,
    guestUid: guest?.metadata.uid ?? was.guestUid ?? disks.find(({ uid }) => uid !== record.spec.id)?.uid,
    request: roleOf(phase) === "Standby" ? given.promotionRequest.request : undefined,
    catchUp: (roleOf(phase) === "Standby" && given.promotionRequest.isCatchingUp) || undefined,
    caughtUp: phase === "Active" && isCaughtUp(record) ? was.peer?.request : undefined,
    obstacle: obstacleOf(site, record, guest, standing),
    needsDefinition: needsDefinition(record, guest, standing) || undefined,
    contactRequest: contactRequest(site, epoch, given.promotionRequest),
    clearance: clearanceOf(site, record, standing),
    ...scheduleOf(site, record, guest, standing),
    ...place,
    sourceDataTime: [...(was.nodes ?? []), was].find(({ dataTime }) => dataTime === place.dataTime)?.sourceDataTime,
    definition: definitionOf(site, record, guest, standing),
    definitions: definitions.length > 0 ? definitions : undefined,
    promotedDataTime: promotedDataTime(site, record, standing),
  };
  return withoutUndefined(status);
}

/** Why this site cannot hand the guest over for the peer's planned promotion. */
function obstacleOf(site: Site, record: GuestMirror, guest: Guest | undefined, state: RoleState): string | undefined {
  if (state.phase === "Active" || state.phase === "Stopping")
    return whyNotSendable(site, record) ?? whyNotTakenOver(site, guest) ?? whyNotStoppable(site, guest);
  if (state.phase !== "Promoting") return undefined;
  if (lacksDefinition(record, guest)) return NO_DEFINITION;
  if (promotedDataTime(site, record, state) === undefined) return MAY_HAVE_RUN;
  return isAheadOfPeer(record) ? HAS_NEWER_DATA : undefined;
}

/** Whether the peer asks for the guest with a copy that is too old to take it back without a transfer. */
function isAheadOfPeer({ status }: GuestMirror): boolean {
  const { phase, peer, dataTime, sourceDataTime } = status ?? {};
  const isAsked = phase === "Promoting" && peer?.request !== undefined;
  return isAsked && Date.parse(peer.dataTime ?? "") < Date.parse(sourceDataTime ?? dataTime ?? "");
}

/** If both sites are standbys, an etcd restore may have erased the Guest here, and restored an outdated definition. */
function needsDefinition(record: GuestMirror, guest: Guest | undefined, { phase }: RoleState): boolean {
  if (phase === "Promoting") return lacksDefinition(record, guest);
  return phase === "Following" && record.status?.peer?.phase === "Following" && guest === undefined;
}

function lacksDefinition({ status }: GuestMirror, guest: Guest | undefined): boolean {
  return (guest ?? status?.peer?.definition ?? status?.promotedDataTime) === undefined;
}

/**
 * The timestamp of the standby copy from which a promotion will start the guest. It also serves as proof that the guest
 * has not run here yet. An etcd restore could hide such a run, and therefore clears the value.
 */
function promotedDataTime(
  site: Site,
  record: GuestMirror,
  { phase, epoch, isFromCopy }: RoleState,
): string | undefined {
  const { status: was = {} } = record;
  if (isFromCopy) return heldOf(record)?.dataTime;
  const isSame =
    phase === "Promoting" && epoch === was.epoch && was.contactRequest?.startsWith(storeMark(site.cluster));
  return isSame ? was.promotedDataTime : undefined;
}

/** A peer's report with a mirror epoch above this is ignored, so that a faulty peer cannot overflow the epoch. */
const HIGHEST_PEER_EPOCH = 1_000_000;

function factsOf(
  site: Site,
  record: GuestMirror,
  guest: Guest | undefined,
  promoted: MirroredDisk | undefined,
  { promotionRequest, leases }: Given,
): Facts {
  const { metadata, status = {} } = record;
  const { sent, epoch = 0, nodes = [] } = status;
  const peer = (status.peer?.epoch ?? 0) > HIGHEST_PEER_EPOCH ? undefined : status.peer;
  const held = heldOf(record);
  const hasAnswered = isFresh(site, record, promotionRequest);
  // Whether the mirror was created for this Guest. Another Guest of the same name must wait for the peer's reply before
  // it becomes primary, because the peer may be running the original.
  const isOriginal = guest !== undefined && uidsOf(guest).includes(record.spec.id);
  const isUnknownAtPeer = peer?.role === undefined && (isOriginal || (hasAnswered && !peer?.running));
  const mayStop = isCaughtUp(record) && peer?.catchUp !== true && whyNotStoppable(site, guest) === undefined;
  const asked = contactRequest(site, epoch, promotionRequest);
  return {
    peer,
    sent,
    isFirst: mirrorOf(site, record, guest) !== undefined && held?.epoch === 0 && isUnknownAtPeer,
    volumes: promoted
      ? [{ name: promoted.nodeName, role: "Primary", epoch: promoted.mirrorEpoch ?? 0 }, ...nodes]
      : nodes,
    held,
    isFresh: hasAnswered,
    isAtRest: leases !== undefined && isAtRest(site, record, guest, leases),
    ...factsOfGuest(record, guest),
    hasFailed: cannotHandOver(site, record, guest),
    hasNotRun:
      status.promotedDataTime !== undefined && status.contactRequest?.startsWith(storeMark(site.cluster)) === true,
    isAheadOfPeer: isAheadOfPeer(record),
    handover: mayStop ? sha256(JSON.stringify([storeMark(site.cluster), sent])).slice(0, 16) : undefined,
    isWithoutPeer:
      guest !== undefined && !mayBeRestored(site) && metadata.annotations?.[WITHOUT_PEER_ANNOTATION] === asked,
    isUnplannedApproved: promotionRequest.isUnplannedApproved === true,
    isPeerUp: promotionRequest.isPeerUp === true,
    isRequesting: promotionRequest.request !== undefined,
    isPrepared: promotionRequest.isPrepared === true,
  };
}

function factsOfGuest({ spec, status }: GuestMirror, guest: Guest | undefined) {
  const { nodeName, lastNodeName = nodeName, adoptedFrom, state, startTime } = guest?.status ?? {};
  const [endedId, endedEpoch] = guest?.metadata.annotations?.[MIRROR_ENDED_ANNOTATION]?.split("/") ?? [];
  const isAdopted = adoptedFrom !== undefined && (status?.epoch ?? 0) === 0;
  return {
    hasGuest: guest !== undefined,
    runs: state === "Running",
    isUnreported: isAdopted && state === undefined,
    // The node on whose disks a recreated Guest may resume as the mirror's primary, without a Promotion. A Guest object
    // that has run before does not qualify: its spec may predate changes made at the peer.
    adoptedOn: isAdopted && startTime === undefined && nodeName === lastNodeName ? nodeName : undefined,
    endedEpoch: (endedId === spec.id && Number(endedEpoch)) || 0,
  };
}

function isAtRest(site: Site, { metadata, status }: GuestMirror, guest: Guest | undefined, leases: readonly Lease[]) {
  // Agents check the GuestMirror before a start only if the Guest has `MIRROR_ANNOTATION`.
  const isGated = guest === undefined || MIRROR_ANNOTATION in (guest.metadata.annotations ?? {});
  // A local Guest of this name that is unrelated to the mirror need not stop.
  const isOfAnother = guest === undefined && site.guests.has(metadata.name) && status?.guestUid === undefined;
  return isGated && !mayBeRestored(site) && (isOfAnother || isStoppedEverywhere(site, metadata.name, leases));
}

/** Whether this site is unable to send the guest's final snapshot to the peer, as a planned promotion requires. */
function cannotHandOver(site: Site, { status = {} }: GuestMirror, guest: Guest | undefined): boolean {
  const { transfer, definition, nodeNames: [node = ""] = [] } = status;
  const { nodeName, lastNodeName = nodeName } = guest?.status ?? {};
  return (
    transfer?.state === "Failed" || site.isLost(node) || nodeName !== lastNodeName || hasOtherVolumes(guest, definition)
  );
}

/** Whether the volume list sent to the peer is outdated, so that a promotion would wait for the wrong volumes. */
function hasOtherVolumes(guest: Guest | undefined, definition: string | undefined): boolean {
  if (guest === undefined || definition === undefined) return false;
  const names = (volumes: readonly MirroredVolume[]) => volumes.map(({ name }) => name).join();
  return names((JSON.parse(definition) as MirroredDefinition).volumes) !== names(volumesToSend(guest));
}

/** Why no retry can send the guest's data. The node's report ends this at once, before the next run has succeeded. */
function whyNotSendable(site: Site, record: GuestMirror): string | undefined {
  const [held, { transfer, vmid, volumes = [] } = {}] = [heldOf(record), record.status];
  if (held === undefined) return undefined;
  // A run can fail for another reason before it reads the disks, and none begins once the guest is bound elsewhere.
  const { disks } = site.inventories.find(({ metadata }) => metadata.name === held.name)?.status ?? {};
  const isMissing = disks?.some((disk) => disk.vmid === vmid && disk.role === "Missing");
  if (!isMissing && (transfer?.state !== "Failed" || transfer.reason !== "DataMissing")) return undefined;
  const lost = volumes.find(({ name }) => !held.volumeNames?.includes(name));
  return lost && `its primary has lost disks on ${held.name}; recover the guest there, or promote it unplanned`;
}

/** A guest that has failed over is sent again only once its new node has taken over the disks, which HA requests. */
function whyNotTakenOver(site: Site, guest: Guest | undefined): string | undefined {
  const { nodeName, lastNodeName = nodeName } = guest?.status ?? {};
  const resource = guest && site.resources.get(guest.metadata.name);
  return nodeName !== lastNodeName && resource !== undefined && isUntouched(resource) ? UNTOUCHED : undefined;
}

/** Why this site cannot stop the guest for the peer's planned promotion. The message is shown at both sites. */
function whyNotStoppable(site: Site, guest: Guest | undefined): string | undefined {
  if (guest?.status?.state !== "Running" && guest?.status?.state !== "Stopping") return undefined;
  const resource = site.resources.get(guest.metadata.name);
  if (resource && isDisarmed(site)) return "HA is disarmed at its primary; run kubectl quorate arm there";
  if (resource && isUntouched(resource)) return UNTOUCHED;
  return hasFailedStop(site, guest) ? "its last stop at the primary failed; stop it there first" : undefined;
}

/**
 * The evidence that the peer cannot have become primary. An unplanned promotion requires all hosts here to be off, so
 * one host that has stayed up rules it out. `witnesses` has the boot IDs of such hosts: they were up when the primary
 * role was confirmed, or booted while another witness was up.
 */
function clearanceOf(site: Site, { status }: GuestMirror, standing: RoleState): GuestMirrorStatus["clearance"] {
  if (standing.isConfirmed) return { witnesses: [...site.boots] };
  const { clearance, contactRequest: asked, epoch, peer } = status ?? {};
  const isSame = epoch === standing.epoch && asked?.startsWith(storeMark(site.cluster)) === true;
  if (clearance === undefined || !isSame || roleOf(standing.phase) !== "Primary" || isTie(standing, peer))
    return undefined;
  const { before, renewed } = site.overlap;
  if (!renewed.some((boot) => clearance.witnesses.includes(boot))) return clearance;
  return { witnesses: site.boots.filter((boot) => before.includes(boot) || clearance.witnesses.includes(boot)) };
}

type Place = { [K in "vmid" | "nodeNames" | "volumes" | "dataTime" | "refusal"]?: GuestMirrorStatus[K] | undefined };

function placeOf(site: Site, record: GuestMirror, guest: Guest | undefined, standing: RoleState, given: Given): Place {
  const { phase } = standing;
  const { vmid: had, nodeNames, volumes, sent, dataTime } = record.status ?? {};
  const vmid = guest?.status?.vmid ?? given.vmid ?? had;
  if (phase === "Following" || phase === "Released") return placeOfStandby(site, record, vmid, standing, given);
  if (phase === "Promoting") return { vmid, ...placeOfPromoted(site, record, guest, standing, given.promotionRequest) };
  // While the sites swap roles, the local Guest may be outdated, so do not update the GuestMirror's status from it.
  if (guest?.status?.nodeName === undefined || phase === "Releasing" || given.promotionRequest.isPrepared)
    return { vmid, nodeNames, volumes, dataTime };
  const { nodeName, lastNodeName = nodeName } = guest.status;
  const sentTime = sent?.dataTime !== undefined && sent.epoch === record.status?.epoch ? sent.dataTime : dataTime;
  return { vmid, nodeNames: [lastNodeName], volumes: volumesToSend(guest), dataTime: sentTime };
}

function placeOfStandby(
  site: Site,
  record: GuestMirror,
  vmid: number | undefined,
  { phase, handover }: RoleState,
  { promotionRequest, load }: Given,
): Place {
  const { nodeNames, nodes = [], dataTime } = record.status ?? {};
  const verdict = accept(site, record);
  const times = nodes.flatMap((node) => node.dataTime ?? []).sort();
  // Whether this site returned the primary role without running the guest. The time of its data is then unchanged.
  const isGivenBack = phase === "Released" && handover === undefined;
  const needed = "volumes" in verdict ? verdict.volumes : nodeNames && [];
  return {
    vmid,
    nodeNames: needed && holders(site, record, needed, promotionRequest.unplanned !== undefined, load),
    // A former primary's disks have no time until they are converted, and the other nodes' copies may be older.
    dataTime: (isGivenBack || isConverting(heldOf(record)) ? dataTime : undefined) ?? times.at(-1),
    ...(vmid === undefined && "volumes" in verdict ? {} : verdict),
  };
}

function placeOfPromoted(
  site: Site,
  record: GuestMirror,
  guest: Guest | undefined,
  standing: RoleState,
  promotionRequest: PromotionRequest,
): Place {
  const { nodeNames, dataTime } = record.status ?? {};
  const volumes = promotedVolumes(site, record, guest, promotionRequest, erasedVolumes(site, record));
  const other = otherCopy(site, record, standing, promotionRequest);
  if (other !== undefined) {
    // Only named nodes report their copies, which are needed if this one fails too.
    const rest = nodeNames?.filter((name) => name !== other.name) ?? [];
    return { volumes, dataTime: other.dataTime, nodeNames: [other.name, ...rest] };
  }
  // Record when the promoted copy's data was written. If the peer takes the primary role back before the guest runs
  // here, it compares this time with its own copy's, to verify that no writes are lost.
  return { nodeNames, volumes, dataTime: (standing.isFromCopy ? heldOf(record)?.dataTime : undefined) ?? dataTime };
}

/** The newest acceptable copy on another node, if the node that is being promoted is lost or has lost its copy. */
function otherCopy(site: Site, record: GuestMirror, standing: RoleState, { oldestData }: PromotionRequest) {
  const { nodeNames: [holder = ""] = [], nodes = [] } = record.status ?? {};
  if (mayBeRestored(site) || !(site.isLost(holder) || isCopyGone(site, record, holder))) return undefined;
  // After an etcd restore, the stored time does not prove that the guest has not run on that node.
  const oldest = oldestData ?? Date.parse(promotedDataTime(site, record, standing) ?? "");
  return nodes
    .filter((node) => site.alive.includes(node.name) && !hasLostCopy(node) && !isCopyGone(site, record, node.name))
    .filter((node) => Date.parse(node.dataTime ?? "") >= oldest)
    .sort((a, b) => Date.parse(b.dataTime ?? "") - Date.parse(a.dataTime ?? ""))[0];
}

/** Where a promotion that an etcd restore has erased left its disks. Another node's copy must not be promoted. */
function erasedPlace({ status }: GuestMirror, standing: RoleState, promoted: MirroredDisk | undefined) {
  const { phase, epoch, isFromCopy } = standing;
  if (phase !== "Promoting") return undefined;
  if (promoted?.mirrorEpoch === epoch) return { vmid: promoted.vmid, nodeNames: [promoted.nodeName] };
  if (status?.phase === phase || isFromCopy) return undefined;
  // A node can report promoted disks in the GuestMirror before its DiskInventory does.
  const owner = status?.nodes?.find((node) => node.role === "Primary" && node.epoch === epoch);
  return owner && { nodeNames: [owner.name] };
}

/**
 * The guest definition to send to the peer. It is not updated during a promotion, so that `isStarted` still shows
 * whether the guest ran before the promotion stopped it.
 */
function definitionOf(
  site: Site,
  record: GuestMirror,
  guest: Guest | undefined,
  { phase, epoch }: RoleState,
): string | undefined {
  const { definition, peer, phase: before } = record.status ?? {};
  // The peer is the active primary. Clear this site's stale `status.definition`, so that the peer never gets it.
  if (phase === "Following" && peer?.phase === "Active" && peer.epoch === epoch && peer.definition !== undefined)
    return undefined;
  // The peer needs a definition to promote the guest again, after an etcd restore has erased its Guest.
  // Record it as the demotion begins, before `forcedStop` disables the HAResource.
  const isAsked = (phase === "Demoting" || phase === "Following") && peer?.needsDefinition === true;
  if (isAsked || (phase === "Promoting" && isErased(peer))) return definition ?? returnedDefinition(site, record);
  if (phase === "Promoting") return peer?.definition === undefined ? definition : undefined;
  // Do not read a just-promoted Guest into `status.definition`: it has yet to start, and would be recorded as stopped.
  const isStarting = before !== undefined && before !== "Active";
  if (phase !== "Active" || guest === undefined || isStarting) return definition;
  return describe(guest, site.resources.get(guest.metadata.name), site.jobs);
}
