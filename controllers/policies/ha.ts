/** Generates an HAResource for each guest that an HAPolicy selects. Pure. */
import {
  findCondition,
  type Guest,
  HA_POLICIES,
  HA_RESOURCES,
  type HAPolicy,
  type HAResource,
  hadDisks,
  RESTORE_ANNOTATION,
} from "../../crds/index.ts";
import { remove } from "../../lib/kube/index.ts";
import type { Finding } from "../conditions.ts";
import { counted, listed } from "../counted.ts";
import { apart, type CacheSnapshot, type Work } from "../runtime/index.ts";
import { claim, type Overlap } from "./claims.ts";
import { createManaged, follow, isManaged, ownerOf } from "./managed.ts";
import { leftToOthers, statusWork } from "./status.ts";

export function planHa({ haPolicies: policies, guests, resources, groups }: CacheSnapshot, wallMs: number): Work {
  if (policies.length === 0) return apart();
  const { policyOf, overlaps } = claim(policies, guests);
  const resourceOf = new Map(resources.map((resource) => [resource.metadata.name, resource]));
  const restoring = new Set(guests.filter(isBeingRestored).map(({ metadata }) => metadata.name));
  const work = [...policyOf].flatMap(
    ([guest, policy]) => reconcileResource(guest, policy, resourceOf.get(guest), restoring.has(guest)) ?? [],
  );
  const names = new Set(guests.map(({ metadata }) => metadata.name));
  const unselected = resources.filter(
    (resource) =>
      isManaged(resource) &&
      !policyOf.has(resource.metadata.name) &&
      resource.metadata.deletionTimestamp === undefined &&
      ownerOf(resource, policies) !== undefined &&
      (names.has(resource.metadata.name) || isStopped(resource)),
  );
  const statuses = policies.map((policy) => {
    const own = [...policyOf].flatMap(([guest, its]) => (its === policy ? [guest] : []));
    const waiting = own.filter((guest) => findCondition(resourceOf.get(guest), "Ready")?.status !== "True");
    const others = overlaps.get(policy.metadata.name) ?? [];
    const counts = { guests: own.length, ready: own.length - waiting.length, overlapping: others.length };
    const hasGroup = groups.some(({ metadata }) => metadata.name === policy.spec.groupName);
    const missingGroup = hasGroup ? undefined : policy.spec.groupName;
    return statusWork(HA_POLICIES, policy, counts, [ready(own, waiting, others, missingGroup)], wallMs);
  });
  return apart(...work, ...unselected.map((resource) => remove(HA_RESOURCES, resource)), ...statuses);
}

/** Whether a Restore is creating the guest from a Backup. It must not autostart: the original may run elsewhere. */
function isBeingRestored(guest: Guest): boolean {
  return guest.metadata.annotations?.[RESTORE_ANNOTATION] !== undefined && !hadDisks(guest);
}

function reconcileResource(
  guest: string,
  policy: HAPolicy,
  resource: HAResource | undefined,
  staysStopped: boolean,
): Work | undefined {
  const { guestSelector: _guests, ...settings } = policy.spec;
  if (resource === undefined)
    return createManaged(HA_RESOURCES, guest, policy, settings, staysStopped ? { state: "Stopped" } : {});
  return isManaged(resource) ? follow(HA_RESOURCES, resource, policy, settings) : undefined;
}

/**
 * Whether a deleted Guest's HAResource can be deleted too. While the guest may still run, the HAResource is what keeps
 * a new Guest of the same name from starting on another node.
 */
function isStopped({ status }: HAResource): boolean {
  return status?.state === undefined || status.state === "Queued" || status.state === "Stopped";
}

function ready(
  guests: readonly string[],
  waiting: readonly string[],
  overlaps: readonly Overlap[],
  missingGroup: string | undefined,
): Finding {
  const finding = (status: Finding["status"], reason: string, message: string) => {
    return { type: "Ready", status, reason, message: message + leftToOthers(overlaps) };
  };
  if (missingGroup !== undefined) {
    const message = `no HAGroup "${missingGroup}" in this namespace; apply it, or correct spec.groupName`;
    return finding("False", "GroupNotFound", message);
  }
  if (guests.length === 0) return finding("False", "NoGuests", "spec.guestSelector selects no Guest");
  if (waiting.length === 0) return finding("True", "AllReady", "every guest is in the requested state");
  const message = `not in the requested state: ${waiting.length} of ${counted(guests.length, "guest")}, ${listed(waiting)}; the condition Ready of their HAResources says why`;
  return finding("False", "GuestsNotReady", message);
}
