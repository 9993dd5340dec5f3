/** Chooses the definition (spec and settings) with which a Promotion starts a guest. Pure. */
import type { GuestMirror, MirroredDefinition, MirroredVolume } from "../../crds/index.ts";
import { classify } from "../../lib/errors.ts";
import { listed } from "../counted.ts";
import { accepted, describe, merged, volumesToSend } from "./definition.ts";
import { mirroredDisks } from "./disks.ts";
import {
  addedVolumes,
  coversCopy,
  missingFromCopy,
  withoutLaterVolumes,
  withRemovedVolumes,
} from "./promoted-volumes.ts";
import { guestOf, type Obstacle, peerOf, type Site } from "./site.ts";

type Candidate = MirroredDefinition | Obstacle;

/**
 * The definition that a promotion would give the guest at this site, or NameTaken, NotAccepted or DataMissing.
 * @param isPlanned if false, the peer sends no more data, so the standby copy must already have all volumes
 */
export function definitionOrWhy(site: Site, record: GuestMirror, isPlanned = false): Candidate {
  const { metadata, status: { phase, peer, copiedDefinition: copied, refusal } = {} } = record;
  if (guestOf(site, record) === undefined && site.guests.has(metadata.name))
    return {
      reason: "NameTaken",
      message: `another Guest here has the name "${metadata.name}"; it is left as it is, and must be deleted first`,
    };
  // The peer may have lost its GuestMirror after it released the guest.
  const text = peer?.definition ?? (phase === "Promoting" ? copied : undefined);
  const latest = refusal === undefined ? definitionFrom(site, record, text) : notAccepted(refusal);
  if (isPlanned || matchesCopy(record, latest)) return latest;
  // Definitions arrive apart from the data. If none describes the copy, one is given the copy's volumes.
  const earlier = earlierDefinitions(site, record, latest);
  const known = [latest, ...earlier].flatMap((each) => ("reason" in each ? [] : each));
  const completed = (each: Candidate) => ("reason" in each ? each : withRemovedVolumes(record, each, known));
  const candidates = [latest, ...earlier, trimmed(record, completed(latest)), ...earlier.map(completed)];
  const [best = latest] = candidates.toSorted((a, b) => fitOf(record, b) - fitOf(record, a));
  return "reason" in best ? best : (missingVolumes(record, best) ?? best);
}

/** Ranks a definition by whether it lists all of the copy's volumes, and then by whether the copy has all of its. */
function fitOf(record: GuestMirror, candidate: Candidate): number {
  if ("reason" in candidate) return -1;
  return 2 * Number(coversCopy(record, candidate)) + Number(missingVolumes(record, candidate) === undefined);
}

/** The definitions of the standby copies' runs, or else the local Guest's. Empty if there is neither. */
function earlierDefinitions(site: Site, record: GuestMirror, latest: Candidate): Candidate[] {
  const { phase, peer, copiedDefinition: copied, refusal } = record.status ?? {};
  const wasTried = refusal === undefined && phase === "Promoting" && peer?.definition === undefined;
  if (guestOf(site, record) !== undefined && (copied === undefined || wasTried)) {
    const own = definitionFrom(site, record, undefined);
    // Only the peer knows whether the guest ran, and with which settings: the local Guest is new or was demoted.
    return ["reason" in own || "reason" in latest ? own : { ...latest, spec: own.spec, volumes: own.volumes }];
  }
  const texts = [copied, record.status?.laggingDefinition];
  return texts.flatMap((text) => (text === undefined ? [] : trimmed(record, definitionFrom(site, record, text))));
}

function trimmed(record: GuestMirror, candidate: Candidate): Candidate {
  return "reason" in candidate ? candidate : withoutLaterVolumes(record, candidate);
}

/** Merges the peer's guest definition (`text`) into the local Guest's spec, which is kept if `text` is undefined. */
function definitionFrom(site: Site, record: GuestMirror, text: string | undefined): Candidate {
  const [guest, peer] = [guestOf(site, record), peerOf(site, record)];
  if (text === undefined && guest !== undefined) {
    // A recreated GuestMirror has no `status.definition`, so derive one from the Guest.
    const own = record.status?.definition ?? describe(guest, site.resources.get(guest.metadata.name));
    return { spec: guest.spec, volumes: volumesToSend(guest), isStarted: wasStarted(own) };
  }
  if (text === undefined || peer === undefined)
    return notAccepted(
      `ClusterPeer "${record.spec.peerName}" is gone, or has sent no definition yet; see kubectl get clusterpeers`,
    );
  try {
    const definition = accepted(text, peer, guest?.spec);
    return guest === undefined ? definition : { ...definition, spec: merged(guest.spec, definition.spec) };
  } catch (error) {
    const { reason, message } = classify(error);
    return { reason, message };
  }
}

function notAccepted(message: string): Obstacle {
  return { reason: "NotAccepted", message };
}

function matchesCopy(record: GuestMirror, candidate: Candidate): boolean {
  return !("reason" in candidate) && missingVolumes(record, candidate) === undefined && coversCopy(record, candidate);
}

/** DataMissing if the copy lacks a volume of the definition, because the guest would get an empty disk in its place. */
function missingVolumes(record: GuestMirror, definition: MirroredDefinition): Obstacle | undefined {
  const missing = missingFromCopy(record, definition);
  if (definition.volumes.length > 0 && missing.length === 0) return undefined;
  return {
    reason: "DataMissing",
    message: `this site has no complete copy of volumes [${listed(missing)}]; wait for the next run`,
  };
}

/** The peer's latest guest definition that lists exactly the volumes of the standby copy. */
export function copiedDefinition(site: Site, record: GuestMirror): string | undefined {
  const { peer, copiedDefinition: before } = record.status ?? {};
  if (peer?.definition === undefined || peer.definition === before) return before;
  return matchesCopy(record, definitionFrom(site, record, peer.definition)) ? peer.definition : before;
}

/** The definition that preceded `copied`, for as long as a forwarded copy has a volume that `copied` does not list. */
export function laggingDefinition(site: Site, record: GuestMirror, copied: string | undefined): string | undefined {
  const { copiedDefinition: previous, laggingDefinition: before, nodes = [], nodeNames = [] } = record.status ?? {};
  if (copied === previous && before === undefined) return undefined;
  const definition = definitionFrom(site, record, copied);
  const copies = nodes.filter(({ name }) => nodeNames.includes(name));
  const isCovered = !("reason" in definition) && copies.every((copy) => coversCopy(record, definition, copy));
  return isCovered ? undefined : (before ?? previous);
}

/** The volumes that the peer has only declared, and whose disks a promotion created that an etcd restore has erased. */
export function erasedVolumes(site: Site, record: GuestMirror): MirroredVolume[] {
  const { needsDefinition, phase, epoch, promotedDataTime, peer: { definition: text } = {} } = record.status ?? {};
  const mayBeErased = needsDefinition || (phase === "Promoting" && promotedDataTime === undefined);
  const definition = mayBeErased && text !== undefined && definitionFrom(site, record, text);
  if (!definition || "reason" in definition) return [];
  // A disk has no epoch until its first mirror run. One of an earlier epoch or run is only a leftover.
  const disks = mirroredDisks(site, record);
  const current = disks.filter(({ run, mirrorEpoch = epoch }) => run === disks[0]?.run && mirrorEpoch === epoch);
  return addedVolumes(definition, current);
}

/** The definition for a primary that has lost its Guest: the last one that it sent, or else that of the local Guest. */
export function returnedDefinition(site: Site, record: GuestMirror): string | undefined {
  const [guest, peer, copied] = [guestOf(site, record), peerOf(site, record), record.status?.copiedDefinition];
  const own = guest && describe(guest, site.resources.get(guest.metadata.name), site.jobs);
  try {
    return peer === undefined || copied === undefined ? own : JSON.stringify(accepted(copied, peer, guest?.spec));
  } catch {
    return own;
  }
}

/** Reads `isStarted` from this site's `GuestMirror.status.definition`: whether a promotion should start the guest. */
export function wasStarted(own: string | undefined): boolean {
  return own !== undefined && (JSON.parse(own) as MirroredDefinition).isStarted;
}
