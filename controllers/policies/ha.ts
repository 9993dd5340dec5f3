/** Generates an HAResource for each guest that an HAPolicy selects. Pure. */
import {
  API_VERSION,
  findCondition,
  type Guest,
  guestsByName,
  HA_POLICIES,
  HA_RESOURCES,
  type HAPolicy,
  type HAResource,
  hadDisks,
  isGenerated,
  isIdleAndGenerated,
  isInFuture,
  POLICY_LABEL,
  volumesOf,
  writtenSettings,
} from "../../crds/index.ts";
import { remove } from "../../lib/kube/index.ts";
import type { Finding } from "../conditions.ts";
import { counted, listed } from "../counted.ts";
import { apart, type CacheSnapshot, inOrder, NOTHING, recordEvent, type Work } from "../runtime/index.ts";
import { claim, type Overlap } from "./claims.ts";
import { type FirstState, firstStateOf, hasRun } from "./first-state.ts";
import { countdown, createManaged, follow, ownerOf, SELECTED, startsAsNew } from "./managed.ts";
import { leftToOthers, type PolicyPlan, statusWork, TIMES_MS, withoutGuests } from "./status.ts";
import { type Unselected, unselectedEvent } from "./unselected.ts";

/** The polling interval while an HAResource waits for the Leases, which change too often to watch. */
const UNDECIDED_MS = 2_000;
/** A guest would stay down if it left HA in one of these states. */
const UNDER_WAY: readonly unknown[] = ["Fence", "Recovery", "Migrate", "Relocate"];

export function planHa(snapshot: CacheSnapshot, wallMs: number): PolicyPlan {
  const { haPolicies: policies, guests, resources, groups } = snapshot;
  const { policyOf, overlaps } = claim(policies, guests);
  const resourceOf = new Map(resources.map((resource) => [resource.metadata.name, resource]));
  let isUndecided = false;
  const work = guests.flatMap((guest) => {
    const [policy, resource] = [policyOf.get(guest.metadata.name), resourceOf.get(guest.metadata.name)];
    if (policy === undefined) return [];
    if (resource !== undefined) return isGenerated(resource) ? (reconcile(guest, policy, resource, wallMs) ?? []) : [];
    const state = policy.spec.state === "Started" ? firstStateOf(guest, snapshot) : undefined;
    isUndecided ||= state === "Undecided" && guest.status?.nodeName !== undefined;
    return generate(guest, policy, state);
  });
  const unselected = resources
    .filter((each) => isGenerated(each) && !policyOf.has(each.metadata.name) && !each.metadata.deletionTimestamp)
    .map((resource) => planUnselected(resource, snapshot, wallMs));
  const statuses = policies.flatMap((policy) => {
    const own = [...policyOf].flatMap(([guest, its]) => (its === policy ? [guest] : []));
    const waiting = own.filter((guest) => findCondition(resourceOf.get(guest), "Ready")?.status !== "True");
    const others = overlaps.get(policy.metadata.name) ?? [];
    const counts = { guests: own.length, ready: own.length - waiting.length, overlapping: others.length };
    const hasGroup = groups.some(({ metadata }) => metadata.name === policy.spec.groupName);
    const idle = own.length === 0 ? withoutGuests(policy, guests, others) : undefined;
    const finding = ready(own, waiting, others, hasGroup ? undefined : policy.spec.groupName, idle);
    return [statusWork(HA_POLICIES, policy, counts, [finding], wallMs), unselectedEvent(policy, unselected)];
  });
  return {
    work: apart(...work, ...unselected.map(({ work }) => work), ...statuses),
    requeueAfterMs: isUndecided ? UNDECIDED_MS : unselected.length > 0 ? TIMES_MS : undefined,
  };
}

/** The HAResources, and those that policies have yet to generate. A guest's first node must suit their settings. */
export function withAwaitedResources({
  guests,
  resources,
  haPolicies,
}: Pick<CacheSnapshot, "guests" | "resources" | "haPolicies">): readonly HAResource[] {
  if (haPolicies.length === 0) return resources;
  const names = new Set(resources.map(({ metadata }) => metadata.name));
  const lacking = guests.filter(({ metadata, status }) => status?.nodeName === undefined && !names.has(metadata.name));
  const awaited = [...claim(haPolicies, lacking).policyOf].map(([name, policy]): HAResource => {
    const { namespace = "", name: policyName } = policy.metadata;
    const metadata = { name, namespace, labels: { [POLICY_LABEL]: policyName } };
    return { apiVersion: API_VERSION, kind: "HAResource", metadata, spec: settingsOf(policy) };
  });
  return awaited.length === 0 ? resources : [...resources, ...awaited];
}

function settingsOf({ spec }: HAPolicy): HAResource["spec"] {
  const { guestSelector: _guests, priority: _priority, removalDelaySeconds: _delay, ...settings } = spec;
  return settings;
}

/** @param state undefined if the policy starts no guest */
function generate(guest: Guest, policy: HAPolicy, state: FirstState | undefined): Work {
  if (state === "Undecided") return NOTHING;
  const { name, namespace } = guest.metadata;
  const created = createManaged(HA_RESOURCES, name, policy, { ...settingsOf(policy) }, state && { state });
  if (state !== "Stopped") return created;
  const note = `HAPolicy "${policy.metadata.name}" leaves it stopped; to start it: kubectl quorate start ${name} -n ${namespace}`;
  const event = { regarding: guest, type: "Warning", reason: "LeftStopped", action: "Protect" } as const;
  return inOrder(created, recordEvent(note, event));
}

/** Whether the HAResource describes a deleted guest, with which this Guest shares only its name. */
function isOfNamesake(resource: HAResource, guest: Guest, wallMs: number): boolean {
  if (!isIdleAndGenerated(resource) || resource.status?.nodeName === undefined) return false;
  // A Guest that is bound without having adopted disks gets new ones.
  const isBlank = volumesOf(guest).length > 0 && !hadDisks(guest) && !hasRun(guest);
  const getsNewDisks = isBlank && guest.status?.nodeName !== undefined;
  const { creationTimestamp: since = "" } = guest.metadata;
  const isOlder = (resource.metadata.creationTimestamp ?? "") < since && !isInFuture(since, wallMs);
  return startsAsNew(guest) || (getsNewDisks && isOlder && resource.spec.state !== "Started");
}

function reconcile(guest: Guest, policy: HAPolicy, resource: HAResource, wallMs: number): Work | undefined {
  if (isOfNamesake(resource, guest, wallMs)) return remove(HA_RESOURCES, resource);
  const { state, ...others } = settingsOf(policy);
  // A label or selector can be mistyped, so a guest that passes to another policy is neither started nor stopped.
  const isSwitch = resource.metadata.labels?.[POLICY_LABEL] !== policy.metadata.name;
  // A guest's own stop must outlast a stop of the whole policy. Recording that state would make the guest follow again.
  const isOwnStop = state !== "Started" && state === resource.spec.state && state !== writtenSettings(resource).state;
  const settings = isOwnStop ? others : { state, ...others };
  return follow(HA_RESOURCES, resource, policy, settings, SELECTED, isSwitch || isOwnStop ? ["state"] : []);
}

/** Keeps the HAResource of a guest without a policy for the removal delay, and then deletes it if that is harmless. */
function planUnselected(resource: HAResource, { guests, haPolicies }: CacheSnapshot, wallMs: number): Unselected {
  const { metadata, spec, status } = resource;
  const guest = guestsByName(guests).get(metadata.name);
  const owner = ownerOf(resource, haPolicies);
  const { write, isNew, isOver } = countdown(HA_RESOURCES, resource, owner, wallMs);
  const isIdle = isIdleAndGenerated(resource);
  const isUnused =
    guest === undefined ? status?.nodeName === undefined && spec.state === "Started" : startsAsNew(guest);
  // Without its HAResource, the guest follows its `runStrategy`, which must not start or stop it.
  const opposed = { Started: "Halted", Stopped: "Always", Disabled: "Always", Ignored: undefined }[spec.state];
  // While a deleted Guest may still run, the HAResource keeps a new Guest of its name from starting on another node.
  const isHarmless =
    guest === undefined ? isIdle : !UNDER_WAY.includes(status?.state) && (guest.spec.runStrategy ?? "") !== opposed;
  const isLeftOver = guest !== undefined && isOfNamesake(resource, guest, wallMs);
  if (isLeftOver || (isUnused && isIdle && owner !== undefined) || (isOver && isHarmless))
    return { guest: metadata.name, work: remove(HA_RESOURCES, resource) };
  return { guest: metadata.name, work: write ?? NOTHING, ...(isNew && guest && owner && { releasedBy: owner }) };
}

function ready(
  guests: readonly string[],
  waiting: readonly string[],
  overlaps: readonly Overlap[],
  missingGroup: string | undefined,
  idle: Finding | undefined,
): Finding {
  const finding = (status: Finding["status"], reason: string, message: string) => {
    return { type: "Ready", status, reason, message: message + leftToOthers(overlaps) };
  };
  if (missingGroup !== undefined) {
    const message = `no HAGroup "${missingGroup}" in this namespace; apply it, or correct spec.groupName`;
    return finding("False", "GroupNotFound", message);
  }
  if (idle !== undefined) return idle;
  if (waiting.length === 0) return finding("True", "AllReady", "every guest is in the requested state");
  const message = `not in the requested state: ${waiting.length} of ${counted(guests.length, "guest")}, ${listed(waiting)}; the condition Ready of their HAResources says why`;
  return finding("False", "GuestsNotReady", message);
}
