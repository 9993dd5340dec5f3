/** Writes the status of HAResources in state Queued, whose guests the CRM does not manage yet. Pure. */
import { findCondition, HA_RESOURCES, type HAResource, isJustCreated, MANAGERS } from "../../crds/index.ts";
import { applyStatus, identityOf, type Write } from "../../lib/kube/index.ts";
import { named } from "../../lib/named.ts";
import { conditionsOf, type Finding } from "../conditions.ts";
import { complaints } from "./complaints.ts";
import type { ClusterObjects } from "./objects.ts";
import type { CrmState } from "./step/index.ts";

const MESSAGE_LIMIT = 1024;

/** Whether the CRM has yet to take the HAResource's guest under HA. */
export function isQueued({ status }: Pick<HAResource, "status">): boolean {
  return status?.state === undefined || status.state === "Queued";
}

/**
 * Returns status updates for the HAResources that the CRM does not manage yet. Each sets the Ready condition to the
 * reason, such as a cluster without quorum.
 * @param state the CRM's in-memory state; a guest in it is managed, even if its cached HAResource does not show that
 */
export function queuedWrites(objects: ClusterObjects, state: CrmState, quorate: boolean, wall: string): Write[] {
  const lacking = new Map(complaints(objects).map((complaint) => [complaint.resource.metadata.name, complaint]));
  const unplaced = new Set(
    objects.guests.flatMap((guest) => (findCondition(guest, "Ready") ? guest.metadata.name : [])),
  );
  return objects.resources.flatMap((resource) => {
    const { name, deletionTimestamp } = resource.metadata;
    const isLeftAlone = resource.spec.state === "Ignored" || deletionTimestamp !== undefined;
    if (isLeftAlone || !isQueued(resource) || named(state.guests, name) !== undefined) return [];
    const { reason, message } = lacking.get(name) ?? waiting(quorate);
    const isRoutine = reason === "Queued" || (reason === "GuestNotBound" && !unplaced.has(name));
    if (isRoutine && resource.status?.state === undefined && isJustCreated(resource, Date.parse(wall))) return [];
    const status = lacking.has(name) ? "False" : "Unknown";
    return queuedWrite(resource, { type: "Ready", status, reason, message }, wall) ?? [];
  });
}

function waiting(quorate: boolean): Pick<Finding, "reason" | "message"> {
  if (quorate) return { reason: "Queued", message: "it is taken under HA in one of the next rounds" };
  return { reason: "NotQuorate", message: "it is taken under HA when the cluster is quorate; see the Cluster" };
}

/**
 * Sets an HAResource's state to Queued; undefined if nothing changed. The resourceVersion precondition keeps it from
 * overwriting a command that the CRM has written since.
 */
export function queuedWrite(resource: HAResource, ready: Finding, wall: string): Write | undefined {
  const { status, metadata } = resource;
  const { generation, resourceVersion } = metadata;
  const before = findCondition(resource, "Ready");
  const isSame = before?.status === ready.status && before.reason === ready.reason && before.message === ready.message;
  if (isSame && status?.state === "Queued" && status.observedGeneration === generation) return undefined;
  const error = { type: "Error", status: "False", reason: "NoError", message: "no error" } as const;
  const applied = {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    state: "Queued" as const,
    lastTransitionTime: status?.lastTransitionTime ?? wall,
    message: ready.message.slice(0, MESSAGE_LIMIT),
    conditions: conditionsOf([ready, error], status?.conditions, generation, wall),
  };
  const seen = { ...identityOf(resource), ...(resourceVersion === undefined ? {} : { resourceVersion }) };
  return applyStatus(HA_RESOURCES, { metadata: seen, status: applied }, MANAGERS.ha);
}
