/** The status of one GuestMirror, as the controllers want it. Pure. */
import {
  type Guest,
  type GuestMirror,
  type GuestMirrorStatus,
  MIRROR_ANNOTATION,
  type MirrorSettings,
  storeMark,
  WITHOUT_PEER_ANNOTATION,
} from "../../crds/index.ts";
import { type Lease, rfc3339 } from "../../kube/index.ts";
import { dueAfter } from "../replication/index.ts";
import { describe, sha256, volumesToSend } from "./definition.ts";
import { guestOf, heldOf, isAtRest, isRestored, mirrorOf, type Site } from "./site.ts";
import { accept, holders } from "./standby.ts";
import { type Facts, isTie, roleOf, type Standing, step } from "./step.ts";

/** What the open Promotion of a guest asks of its record. */
export interface Wish {
  /** Uid of a planned one that waits for the peer. */
  readonly request?: string;
  /** Uid of an unplanned one that waits for an answer of the peer, or has gone on without. */
  readonly unplanned?: string;
  readonly isSeized?: true;
  readonly isPrepared?: true;
}

export interface Given {
  readonly wish: Wish;
  /** Read with quorum after the record. */
  readonly leases: readonly Lease[] | undefined;
  /** For a standby that has none. */
  readonly vmid: number | undefined;
  readonly load: Map<string, number>;
}

/** `settings.runNow` of the run before a handover. */
const BEFORE_HANDOVER = "promotion-";

/** Whether the next step depends on the guest's being at rest. */
export function awaitsRest({ status }: GuestMirror): boolean {
  const { phase = "", peer } = status ?? {};
  return (
    ["Stopping", "Demoting", "Releasing"].includes(phase) || (phase === "Promoting" && peer?.request !== undefined)
  );
}

/** An answer to this was given after the last restore, boot of a host and promotion. */
export function contactRequest(site: Site, epoch: number, wish: Wish): string {
  return storeMark(site.cluster) + sha256(JSON.stringify([site.boots, epoch, wish.unplanned])).slice(0, 12);
}

export function isFresh(site: Site, { status }: GuestMirror, wish: Wish): boolean {
  return !isRestored(site) && status?.peer?.answers === contactRequest(site, status?.epoch ?? 0, wish);
}

/** Without its conditions, and without what agents write. */
export function nextStatus(site: Site, record: GuestMirror, given: Given): GuestMirrorStatus {
  const { status: was = {} } = record;
  const first = firstGuest(site, record);
  const guest = guestOf(site, record) ?? first;
  const standing = step(
    { phase: was.phase, epoch: was.epoch ?? 0, handover: was.handover },
    factsOf(site, record, guest, first !== undefined, given),
  );
  const { phase, epoch, handover } = standing;
  const status = {
    observedGeneration: record.metadata.generation,
    ...{ role: roleOf(phase), phase, epoch, handover },
    guestUid: guest?.metadata.uid ?? was.guestUid,
    request: roleOf(phase) === "Standby" ? given.wish.request : undefined,
    contactRequest: contactRequest(site, epoch, given.wish),
    clearance: clearanceOf(site, record, standing),
    ...scheduleOf(site, record, guest, standing),
    ...placeOf(site, record, guest, standing, given),
    definition: definitionOf(site, record, guest, standing),
  };
  return Object.fromEntries(Object.entries(status).filter(([, value]) => value !== undefined));
}

/** The guest for which the controllers have just made this record. */
function firstGuest(site: Site, record: GuestMirror): Guest | undefined {
  const guest = site.guests.get(record.metadata.name);
  if (guest === undefined || record.status?.phase !== undefined || guest.metadata.uid !== record.spec.id)
    return undefined;
  return MIRROR_ANNOTATION in (guest.metadata.annotations ?? {}) ? undefined : mirrorOf(site, record, guest) && guest;
}

function factsOf(
  site: Site,
  record: GuestMirror,
  guest: Guest | undefined,
  isFirst: boolean,
  { wish, leases }: Given,
): Facts {
  const { metadata, status = {} } = record;
  const { peer, sent, epoch = 0 } = status;
  // Only the annotation makes the start gate read the record.
  const isGated = guest === undefined || MIRROR_ANNOTATION in (guest.metadata.annotations ?? {});
  const isOfAnother = guest === undefined && site.guests.has(metadata.name);
  const hasRun = sent?.epoch === epoch && sent.runNow === runBefore(peer?.request ?? "");
  const asked = contactRequest(site, epoch, wish);
  return {
    ...{ peer, sent, isFirst, volumes: status.nodes ?? [], held: heldOf(record) },
    isFresh: isFresh(site, record, wish),
    isAtRest: leases !== undefined && isGated && !isRestored(site) && (isOfAnother || isAtRest(metadata.name, leases)),
    hasGuest: guest !== undefined,
    runs: guest?.status?.state === "Running",
    hasFailed: status.transfer?.state === "Failed",
    handover: hasRun ? sha256(JSON.stringify([storeMark(site.cluster), sent])).slice(0, 16) : undefined,
    isWithoutPeer:
      guest !== undefined && !isRestored(site) && metadata.annotations?.[WITHOUT_PEER_ANNOTATION] === asked,
    isSeized: wish.isSeized === true,
    isPrepared: wish.isPrepared === true,
  };
}

function runBefore(request: string): string {
  return `${BEFORE_HANDOVER}${request}`.slice(0, 64);
}

/** A host that was up together with a witness becomes one. So hosts may reboot in turns while the peer is away. */
function clearanceOf(site: Site, { status }: GuestMirror, standing: Standing): GuestMirrorStatus["clearance"] {
  if (standing.isConfirmed) return { witnesses: [...site.boots] };
  const { clearance, contactRequest: asked, epoch, peer } = status ?? {};
  const isSame = epoch === standing.epoch && asked?.startsWith(storeMark(site.cluster)) === true;
  if (clearance === undefined || !isSame || roleOf(standing.phase) !== "Primary" || isTie(standing, peer))
    return undefined;
  const { before, renewed } = site.overlap;
  if (!renewed.some((boot) => clearance.witnesses.includes(boot))) return clearance;
  return { witnesses: site.boots.filter((boot) => before.includes(boot) || clearance.witnesses.includes(boot)) };
}

/** The site where the guest was first mirrored has the Mirror. The other one follows it, unless it has one of its own. */
export function isUnselected(site: Site, record: GuestMirror, guest: Guest | undefined): boolean {
  return guest?.metadata.uid === record.spec.id && mirrorOf(site, record, guest) === undefined;
}

function scheduleOf(site: Site, record: GuestMirror, guest: Guest | undefined, { phase, epoch }: Standing) {
  const { peer, sent, ...was } = record.status ?? {};
  const mirror = mirrorOf(site, record, guest);
  const isLeft = isUnselected(site, record, guest);
  const { peerName: _peer, guestNames: _names, guestSelector: _selector, ...own } = mirror?.spec ?? {};
  const found =
    mirror === undefined ? ((isLeft ? undefined : peer?.settings) ?? was.settings) : (own as MirrorSettings);
  const mirrorName = mirror?.metadata.name ?? (isLeft ? undefined : peer?.mirrorName) ?? was.mirrorName;
  if (found === undefined) return { mirrorName };
  const { runNow: asked, ...rest } = found;
  const request = roleOf(phase) === "Primary" && peer?.epoch === epoch ? peer.request : undefined;
  const runNow = request === undefined ? (asked?.startsWith(BEFORE_HANDOVER) ? undefined : asked) : runBefore(request);
  const settings = { ...rest, ...(runNow !== undefined && { runNow }), ...(isLeft && { suspend: true }) };
  const isScheduled =
    phase === "Active" && sent?.epoch === epoch && !settings.suspend && settings.intervalSeconds === undefined;
  const due = isScheduled ? dueAfter(settings, Math.min(Date.parse(sent.dataTime), site.wallMs)) : undefined;
  return {
    mirrorName,
    settings,
    nextSyncTime: due && "dueMs" in due && due.dueMs < Infinity ? rfc3339(due.dueMs) : undefined,
  };
}

function placeOf(site: Site, record: GuestMirror, guest: Guest | undefined, { phase }: Standing, given: Given) {
  const { vmid: had, nodeNames, volumes, nodes = [], sent, dataTime } = record.status ?? {};
  const vmid = guest?.status?.vmid ?? had ?? given.vmid;
  const isUrgent = given.wish.unplanned !== undefined;
  if (phase === "Following" || phase === "Released") {
    const verdict = accept(site, record);
    const times = nodes.flatMap((node) => node.dataTime ?? []).sort();
    const chosen = "volumes" in verdict ? holders(site, record, verdict.volumes, isUrgent, given.load) : nodeNames;
    return {
      vmid,
      nodeNames: chosen,
      dataTime: times.at(-1),
      ...(vmid === undefined && "volumes" in verdict ? {} : verdict),
    };
  }
  if (phase === "Promoting" && site.isLost(nodeNames?.[0] ?? "") && volumes !== undefined)
    return { vmid, volumes, dataTime, nodeNames: holders(site, record, volumes, true, given.load) };
  if (guest?.status?.nodeName === undefined || phase === "Promoting" || phase === "Releasing")
    return { vmid, nodeNames, volumes, dataTime };
  const { nodeName, lastNodeName = nodeName } = guest.status;
  const sentTime = sent?.dataTime !== undefined && sent.epoch === record.status?.epoch ? sent.dataTime : dataTime;
  return { vmid, nodeNames: [lastNodeName], volumes: volumesToSend(guest), dataTime: sentTime };
}

/** It stands still from the stop on: it must say how the guest was before. */
function definitionOf(
  site: Site,
  { status }: GuestMirror,
  guest: Guest | undefined,
  { phase }: Standing,
): string | undefined {
  const { definition, peer, phase: before } = status ?? {};
  if (phase === "Promoting") return peer?.definition === undefined ? definition : undefined;
  // The request to start it again is written together with this status.
  const isStarting = before !== undefined && before !== "Active";
  if (phase !== "Active" || guest === undefined || isStarting) return definition;
  return describe(guest, site.resources.get(guest.metadata.name));
}
