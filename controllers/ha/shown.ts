import {
  GUESTS,
  HA_GROUPS,
  HA_RULES,
  MANAGERS,
  MIGRATIONS,
  resolveGroup,
  resolveRule,
  vmidTwins,
} from "../../crds/index.ts";
import { applyStatus, identityOf, remove, type Write } from "../../lib/kube/index.ts";
import { ownStatusDiffers } from "../conditions.ts";
import {
  awaitsAgent,
  guestStatus,
  initialReadyWrite,
  readyWithoutAgent,
  VMID_UNIQUE,
  withdrawal,
} from "./guest-status.ts";
import { expired, spentStarts } from "./migrations.ts";
import type { ClusterObjects } from "./objects.ts";
import type { GuestObservation } from "./readiness.ts";
import { groupStatus, ruleStatus } from "./rule-status.ts";
import type { DroppedRule } from "./step/index.ts";

/**
 * Informational writes: the statuses of HARules and HAGroups, and the conditions of Guests that no agent reports. They
 * use separate field managers, so a delayed write cannot overwrite a field that stores an HA decision.
 */
export function shownWrites(
  objects: ClusterObjects,
  dropped: readonly DroppedRule[],
  observed: (guest: string, node: string) => GuestObservation,
  wall: string,
): Write[] {
  const nodes = new Set(objects.nodes.map(({ metadata }) => metadata.name));
  return [
    ...ruleWrites(objects, dropped, wall),
    ...groupWrites(objects, wall),
    ...guestWrites(objects, wall),
    ...objects.guests.flatMap((guest) => {
      const { metadata, status } = guest;
      if (!awaitsAgent(guest))
        return observed(metadata.name, status?.nodeName ?? "").lost ? (withdrawal(guest, wall) ?? []) : [];
      const ready = readyWithoutAgent(guest, nodes, (node) => observed(metadata.name, node).heard);
      return (ready && initialReadyWrite(guest, ready, wall)) ?? [];
    }),
  ];
}

/** Clears Guests' references to finished Migrations, and deletes Migrations whose TTL has expired. */
export function migrationCleanupWrites(objects: ClusterObjects, wallMs: number): Write[] {
  return [...spentStarts(objects), ...expired(objects, wallMs).map((migration) => remove(MIGRATIONS, migration))];
}

function ruleWrites(objects: ClusterObjects, dropped: readonly DroppedRule[], wall: string): Write[] {
  return objects.rules.flatMap((rule) => {
    const status = ruleStatus(resolveRule(rule, objects), objects, dropped, wall);
    if (!ownStatusDiffers(rule.status, status, ["observedGeneration"], ["Ready"])) return [];
    return [applyStatus(HA_RULES, { metadata: identityOf(rule), status }, MANAGERS.ha)];
  });
}

function groupWrites(objects: ClusterObjects, wall: string): Write[] {
  return objects.groups.flatMap((group) => {
    const status = groupStatus(resolveGroup(group, objects), objects, wall);
    if (!ownStatusDiffers(group.status, status, ["observedGeneration", "guests"], ["Ready"])) return [];
    return [applyStatus(HA_GROUPS, { metadata: identityOf(group), status }, MANAGERS.ha)];
  });
}

function guestWrites(objects: ClusterObjects, wall: string): Write[] {
  const twins = vmidTwins(objects.guests);
  return objects.guests.flatMap((guest) => {
    const status = guestStatus(guest, twins.get(guest.metadata.name), wall);
    if (status === undefined || !ownStatusDiffers(guest.status, status, [], [VMID_UNIQUE])) return [];
    return [applyStatus(GUESTS, { metadata: identityOf(guest), status }, MANAGERS.haGuests)];
  });
}
