/** The Guest that a Promotion starts: its definition, and the writes that give it the mirror's disks. Pure. */
import {
  GUESTS,
  type Guest,
  type GuestMirror,
  HA_RESOURCES,
  INSTANCE_ID_ANNOTATION,
  isOnDemand,
  MANAGERS,
  MIRROR_ANNOTATION,
  type MirroredDefinition,
  POLICY_LABEL,
  PROVISIONED_ANNOTATION,
  REQUEST_ANNOTATION,
  type Written,
} from "../../crds/index.ts";
import { create, patch, type Write } from "../../kube/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { accepted, merged } from "./definition.ts";
import { guestOf, heldOf, peerOf, type Site } from "./site.ts";

/** How the guest is to be at this site. @throws QuorateError NameTaken, NotAccepted */
export function definitionHere(site: Site, record: GuestMirror): MirroredDefinition {
  const { metadata, spec, status: { peer: said, definition: own, refusal } = {} } = record;
  const [guest, peer] = [guestOf(site, record), peerOf(site, record)];
  if (guest === undefined && site.guests.has(metadata.name))
    throw new QuorateError(
      "NameTaken",
      `another Guest here has the name "${metadata.name}"; it is left as it is, and must be deleted first`,
    );
  if (refusal !== undefined) throw new QuorateError("NotAccepted", refusal);
  // The peer never started it.
  if (said?.definition === undefined && guest !== undefined)
    return { spec: guest.spec, volumes: [], isStarted: wasStarted(own) };
  if (said?.definition === undefined || peer === undefined)
    throw new QuorateError(
      "NotAccepted",
      `ClusterPeer "${spec.peerName}" is gone, or has sent no definition yet; see kubectl get clusterpeers`,
    );
  const definition = accepted(said.definition, peer, guest?.spec);
  return guest === undefined ? definition : { ...definition, spec: merged(guest.spec, definition.spec) };
}

/** @param own `status.definition` */
export function wasStarted(own: string | undefined): boolean {
  return own !== undefined && (JSON.parse(own) as MirroredDefinition).isStarted;
}

/** It is held by its annotation until the record is Active. */
export function newGuest({ metadata, spec, status }: GuestMirror, definition: MirroredDefinition): Written<Guest> {
  const { labels = {}, instanceId } = definition;
  const annotations = {
    [MIRROR_ANNOTATION]: spec.id,
    [PROVISIONED_ANNOTATION]: "true",
    ...(instanceId && { [INSTANCE_ID_ANNOTATION]: instanceId }),
  };
  return {
    metadata: { namespace: metadata.namespace ?? "", name: metadata.name, labels, annotations },
    spec: { ...definition.spec, ...(status?.vmid !== undefined && { vmid: status.vmid }) },
  };
}

/** They can be repeated, as long as the guest is held. @param id of the Promotion */
export function preparation(
  site: Site,
  record: GuestMirror,
  guest: Guest,
  definition: MirroredDefinition,
  id: string,
): Write[] {
  const { metadata } = guest;
  const change = { metadata: { uid: metadata.uid }, spec: replacing(guest.spec, definition.spec) };
  return [
    patch(GUESTS, metadata, change, MANAGERS.mirrors),
    patch(
      GUESTS,
      metadata,
      { metadata: change.metadata, status: withDisks(site, record, guest, definition) },
      MANAGERS.mirrors,
      "status",
    ),
    ...haWrites(site, guest, definition),
    ...(definition.ha === undefined && definition.isStarted
      ? startRequest(site, { ...guest, spec: definition.spec }, id)
      : []),
  ];
}

/** A guest that runs on demand has forgotten that it ran. The CRM takes the request when the guest is no longer held. */
export function startRequest(site: Site, { metadata, spec }: Guest, id: string): Write[] {
  if (site.resources.has(metadata.name) || !isOnDemand(spec.runStrategy ?? "Unset")) return [];
  const asked = { uid: metadata.uid, annotations: { [REQUEST_ANNOTATION]: `Start/${id}` } };
  return [patch(GUESTS, metadata, { metadata: asked }, MANAGERS.mirrors)];
}

/** The guest counts as having run last on the node that has the disks. */
function withDisks(
  site: Site,
  record: GuestMirror,
  { metadata, status = {} }: Guest,
  { hardware }: MirroredDefinition,
): object {
  const { name: node, volumeNames = [], run = 0 } = heldOf(record) ?? { name: "" };
  const { vmid, volumes = [], guestUid } = record.status ?? {};
  const here = volumes.filter(({ name }) => volumeNames.includes(name));
  const others = status.volumes?.filter(({ name }) => !volumeNames.includes(name)) ?? [];
  // After a restore, the disks may name a Guest that an earlier promotion made.
  const onDisks = site.inventories.flatMap((inventory) =>
    inventory.metadata.name !== node
      ? []
      : (inventory.status?.disks ?? []).flatMap((disk) =>
          disk.vmid === vmid && volumeNames.includes(disk.volume) ? disk.uid : [],
        ),
  );
  const uids = new Set([...(status.adoptedFrom ?? []), record.spec.id, guestUid, ...onDisks]);
  const adoptedFrom = [...uids].filter((uid) => uid !== undefined && uid !== metadata.uid);
  // The CRM moves a guest under HA to its data itself.
  const isBound = status.nodeName !== undefined && site.resources.has(metadata.name);
  return {
    ...(!isBound && { nodeName: node }),
    ...{ vmid, lastNodeName: node, volumes: [...here.map((volume) => ({ ...volume, lastNodeName: node })), ...others] },
    ...(adoptedFrom.length > 0 && { adoptedFrom }),
    ...(run > (status.run?.number ?? 0) && { run: { number: run } }),
    ...(hardware !== undefined &&
      hardware.revision >= (status.hardware?.revision ?? 0) && { hardware: { generationId: null, ...hardware } }),
  };
}

/** Groups are of a site: an HAResource here keeps its own, and a new one gets that of the same name, if there is one. */
function haWrites(
  site: Site,
  { metadata: { namespace = "", name } }: Guest,
  { ha, isStarted }: MirroredDefinition,
): Write[] {
  const resource = site.resources.get(name);
  const { groupName, ...settings } = ha ?? {};
  if (resource === undefined) {
    const hasGroup = site.groups.some(({ metadata }) => metadata.name === groupName);
    const spec = { ...settings, ...(hasGroup && { groupName }) } as NonNullable<typeof ha>;
    return ha === undefined ? [] : [create(HA_RESOURCES, { metadata: { namespace, name }, spec }, MANAGERS.mirrors)];
  }
  const state = isStarted ? "Started" : resource.spec.state === "Started" ? "Stopped" : resource.spec.state;
  const isOfPolicy = POLICY_LABEL in (resource.metadata.labels ?? {});
  const spec = ha === undefined || isOfPolicy ? { state } : { maxDataAgeSeconds: null, ...settings };
  return [patch(HA_RESOURCES, resource.metadata, { metadata: { uid: resource.metadata.uid }, spec }, MANAGERS.mirrors)];
}

/** The merge patch that turns one value into the other. */
export function replacing(before: unknown, after: unknown): unknown {
  if (!isObject(before) || !isObject(after)) return after ?? null;
  return Object.fromEntries(
    Object.keys({ ...before, ...after }).map((name) => [name, replacing(before[name], after[name])]),
  );
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
