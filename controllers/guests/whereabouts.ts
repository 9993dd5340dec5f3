/**
 * Determines whether an unbound guest is new. Only a new guest may be placed: one that lost its status or was recreated
 * may still have a process and disks on its host. Pure.
 */
import {
  type ClusterNode,
  chosenNodeOf,
  decidedOf,
  type FoundDisk,
  type FoundGuest,
  GUESTS_ANNOTATION,
  type Guest,
  guestsByName,
  type HAResource,
  isIdleAndGenerated,
  nodeOfLease,
  PROVISIONED_ANNOTATION,
  parseRunningGuests,
  type ReplicationJob,
} from "../../crds/index.ts";
import type { Lease } from "../../lib/kube/index.ts";
import type { AssignedStatus } from "../binding.ts";
import { adoptGuest, bindingOf, type GuestAdoption, withOwner } from "./adopt-guest.ts";
import type { FoundOnNode } from "./adopt-home.ts";

/** The API objects that may show on which node a guest was before its Guest lost `status.nodeName`. */
export interface Witnesses {
  readonly nodes: readonly ClusterNode[];
  /** Nodes whose agents renew their Leases. */
  readonly alive: ReadonlySet<string>;
  readonly guests: readonly Guest[];
  readonly resources: readonly HAResource[];
  readonly jobs: readonly ReplicationJob[];
  readonly leases: readonly Lease[];
}

export type Whereabouts =
  | { readonly is: "New" }
  /** The guest already has a node and, if it has disks, a vmid. */
  | { readonly is: "Known"; readonly given: AssignedStatus }
  | Unknown;

/** The guest cannot be bound yet. The message gives the cause and the remedy. */
export interface Unknown {
  readonly is: "HostsAsked" | "PlaceUnclear" | "NotAdopted";
  readonly message: string;
}

export function whereaboutsOf(guest: Guest, witnesses: Witnesses): Whereabouts {
  const { uid = "", annotations } = guest.metadata;
  const hasAnswered = ({ status }: ClusterNode) => status?.sought?.guestUids.includes(uid) === true;
  const silent = witnesses.nodes.filter((node) => !hasAnswered(node)).map(({ metadata }) => metadata.name);
  const asked = silent.filter((node) => witnesses.alive.has(node));
  if (asked.length > 0) {
    const message = `the agent of ${asked.join(", ")} has not reported yet whether its host knows this guest`;
    return { is: "HostsAsked", message };
  }
  const hosts = witnesses.nodes.filter(hasAnswered);
  // The caller refuses a vmid that another Guest has, with a better remedy.
  const isOfOther = ({ name, vmid }: FoundGuest) =>
    name !== guest.metadata.name && guestsByName(witnesses.guests).get(name)?.status?.vmid === vmid;
  const known = hosts
    .flatMap(({ metadata, status }) => on(metadata.name, status?.sought?.guests))
    .filter(({ what }) => !isOfOther(what));
  const disks = hosts.flatMap(({ metadata, status }) => on(metadata.name, status?.sought?.disks));
  const places = placesOf(guest, witnesses);
  // A Guest that has had disks must not get empty ones because of a leftover `adopt --as-new` annotation.
  const hadDisks = annotations?.[PROVISIONED_ANNOTATION] !== undefined || disks.some(({ what }) => what.uid === uid);
  const mayBeNew = places.size === 0 && !hadDisks;
  if (mayBeNew && decidedOf(guest) === "StartAsNew") return { is: "New" };

  const missing = hosts.flatMap(({ metadata, status }) => on(metadata.name, status?.sought?.missingStorages));
  const found = adoptGuest(guest, known, disks, missing);
  const answer =
    typeof found === "string"
      ? unclear(found)
      : found === undefined
        ? notOnHosts(guest, places, silent, hadDisks || hasCopies(guest, witnesses))
        : (ifRenamed(found, known, silent, witnesses) ??
          onHost(
            guest,
            withOwner(found, known, disks, witnesses.resources),
            places,
            silent,
            mayBeNew && isOfOthers(found, known, disks),
          ));
  // The policy controller deletes the HAResource of an earlier Guest once the user chooses a new guest.
  const resources = witnesses.resources.filter((resource) => !isIdleAndGenerated(resource));
  const couldBeNew = !hadDisks && placesOf(guest, { ...witnesses, resources }).size === 0;
  const hasChoice = couldBeNew && guest.spec.source?.importedFrom === undefined;
  return "message" in answer && hasChoice
    ? { ...answer, message: `${answer.message}. ${orStartAsNew(guest)}` }
    : answer;
}

function on<T>(node: string, found: readonly T[] = []): FoundOnNode<T>[] {
  return found.map((what) => ({ node, what }));
}

/** The nodes on which an unbound guest runs or last ran, each with the evidence as a phrase for messages. */
function placesOf({ metadata: { name }, status }: Guest, { nodes, leases, resources }: Witnesses): Map<string, string> {
  const places = new Map<string, string>();
  const last = status?.lastNodeName;
  if (last !== undefined) places.set(last, `it ran last on ${last}`);
  const owner = resources.find(({ metadata }) => metadata.name === name)?.status?.nodeName;
  if (owner !== undefined) places.set(owner, `its HAResource has it on ${owner}`);
  // Even a stale Lease that lists the guest counts as evidence that it runs there, until a fence clears the list.
  const inLeases = leases.filter((lease) => isNamedIn(lease, name));
  const onHosts = nodes.filter(({ status }) => status?.sought?.guests?.some((one) => one.name === name && one.running));
  const running = [
    ...inLeases.map(({ metadata }) => nodeOfLease(metadata.name)),
    ...onHosts.map(({ metadata }) => metadata.name),
  ];
  for (const node of running) if (node !== undefined) places.set(node, `it has a process on ${node}`);
  return places;
}

/** Disks of unknown origin may belong to a deleted guest that still runs on a silent host, under its former name. */
function ifRenamed(
  { guest, uids }: GuestAdoption,
  known: readonly FoundOnNode<FoundGuest>[],
  silent: readonly string[],
  { guests, leases }: Witnesses,
): Whereabouts | undefined {
  const isOwn = known.some(({ what }) => what.name === guest && what.uids?.some((uid) => uids.includes(uid)));
  for (const { metadata } of uids.length === 0 || isOwn ? [] : leases) {
    const node = nodeOfLease(metadata.name) ?? "";
    const running = [...(parseRunningGuests(metadata.annotations?.[GUESTS_ANNOTATION])?.keys() ?? [])];
    const deleted =
      silent.includes(node) &&
      running.find((name) => name !== guest && !guestsByName(guests).get(name)?.status?.nodeName);
    if (deleted)
      return unclear(
        `its disks may be those of the deleted guest "${deleted}", which has a process on ${node}; bring that host back, or confirm that it is off`,
      );
  }
  return undefined;
}

function isNamedIn({ metadata }: Lease, guest: string): boolean {
  return parseRunningGuests(metadata.annotations?.[GUESTS_ANNOTATION])?.has(guest) === true;
}

function hasCopies({ metadata: { name } }: Guest, { jobs }: Witnesses): boolean {
  return jobs.some(({ spec, status }) => spec.guestName === name && (status?.copies ?? []).length > 0);
}

/**
 * Whether the disks with the guest's vmid may belong to another hypervisor. That is assumed if one of them records no
 * Guest uid, and no host reports a guest of this name.
 */
function isOfOthers(
  { guest, vmid }: GuestAdoption,
  known: readonly FoundOnNode<FoundGuest>[],
  disks: readonly FoundOnNode<FoundDisk>[],
): boolean {
  return (
    !known.some(({ what }) => what.name === guest) &&
    disks.some(({ what }) => what.vmid === vmid && what.uid === undefined)
  );
}

/** Decides the binding of a guest whose disks or process a host has reported. */
function onHost(
  guest: Guest,
  found: GuestAdoption,
  places: ReadonlyMap<string, string>,
  silent: readonly string[],
  isForeign: boolean,
): Whereabouts {
  const { node, owner, vmid, uids } = found;
  const chosen = chosenNodeOf(guest);
  const confirm = `${adoptCommand(guest)} --node ${node}`;
  if (chosen !== undefined && chosen !== node)
    return unclear(`${chosen} was chosen, but its process or its newest data are on ${node}; confirm that: ${confirm}`);
  const [elsewhere] = [...places].filter(([place]) => place !== node && place !== owner);
  if (elsewhere !== undefined)
    return unclear(
      `${node} has its disks or a process of it, but ${elsewhere[1]}; see docs/reference/recovery.md#an-ambiguous-guest`,
    );
  if (silent.length > 0 && !places.has(node) && chosen === undefined) {
    const others = silent.join(", ");
    return unclear(
      `${node} has disks of it, and ${others} does not answer and may have newer ones; bring ${others} back, or continue without it: ${confirm}`,
    );
  }
  // Using disks that were created for an earlier Guest object requires the user's confirmation.
  if (uids.length > 0 && decidedOf(guest) !== "Adopt") {
    const message = `${node} has disks of vmid ${vmid} that were made for an earlier Guest. To use them: ${adoptCommand(guest)} (omit the name to adopt all recreated guests)`;
    return { is: "NotAdopted", message };
  }
  if (isForeign && decidedOf(guest) !== "Adopt") {
    const message = `${node} has disks of vmid ${vmid} that name no Guest. If other software made them, apply the Guest with spec.source.importedFrom. To take them without its checks: ${adoptCommand(guest)}`;
    return { is: "NotAdopted", message };
  }
  return { is: "Known", given: bindingOf(guest, found) };
}

/** Decides the binding of a guest that no responding host has reported. */
function notOnHosts(
  { spec, status }: Guest,
  places: ReadonlyMap<string, string>,
  silent: readonly string[],
  hadDisks: boolean,
): Whereabouts {
  const [place, ...others] = places;
  if (others.length > 0) return unclear([...places.values()].join(", but "));
  // A lost `status.vmid` must be recovered from the guest's disks. With a new vmid, the guest would get empty disks.
  const needsNumber = (spec.volumes ?? []).length > 0 && status?.vmid === undefined;
  if (needsNumber && (hadDisks || (place !== undefined && silent.includes(place[0])))) {
    const where = place === undefined ? "it had disks" : place[1];
    const missing = silent.length === 0 ? "is a pool not imported?" : `bring ${silent.join(", ")} back`;
    return unclear(`${where}, and no host that answers has its disks; ${missing}`);
  }
  return place === undefined ? { is: "New" } : { is: "Known", given: { nodeName: place[0] } };
}

function unclear(what: string): Unknown {
  return { is: "PlaceUnclear", message: `it had a node before, so it is not placed again: ${what}` };
}

function adoptCommand({ metadata: { name, namespace = "" } }: Guest): string {
  return `kubectl quorate adopt ${name} -n ${namespace}`;
}

function orStartAsNew(guest: Guest): string {
  return `For a new guest with disks of its own: ${adoptCommand(guest)} --as-new`;
}
