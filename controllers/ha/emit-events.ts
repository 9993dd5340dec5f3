import { classify } from "../../lib/errors.ts";
import type { EventRecorder } from "../../lib/kube/index.ts";
import type { Logger } from "../../lib/log.ts";
import { named } from "../../lib/named.ts";
import type { ClusterObjects } from "./objects.ts";
import type { CrmEffect, CrmState, CrmStepResult, HaEvent } from "./step/index.ts";

/** Tells people what was decided: in the log, and as an event of the object that it is about. */
export function emitEvent(
  event: HaEvent,
  { cluster, nodes, resources, guests }: ClusterObjects,
  { events, log }: { readonly events: EventRecorder; readonly log: Logger },
): void {
  log.info({ class: event.class, kind: event.kind, subject: event.subject, ...event.data }, event.message);
  // The event before this one has the request, and the agent's next one the start.
  const isImplied = event.kind === "guest.state" && event.data.from === "RequestStart" && event.data.to === "Started";
  if (event.class === "role" || isImplied) return;
  const objects = { guest: [...resources, ...guests], node: nodes, cluster: [] }[event.about];
  const about = event.about === "cluster" ? cluster : objects.find(({ metadata }) => metadata.name === event.subject);
  if (about === undefined) return;
  const isWarning = event.level === "warning" || event.level === "err" || event.kind.startsWith("notify.");
  const type = isWarning ? "Warning" : "Normal";
  try {
    events.event({ regarding: about, type, reason: event.reason, action: "Decide", note: event.message });
  } catch (error) {
    log.error({ err: classify(error) }, "an event could not be recorded");
  }
}

/**
 * The events of a step that was written only in part. The next step starts from the objects, so it repeats the
 * decisions that are not on record, with their events, and never the others.
 */
export function recordedEvents(
  before: CrmState,
  { events, effects }: Pick<CrmStepResult, "events" | "effects">,
  applied: readonly CrmEffect[],
): HaEvent[] {
  const recorded = new Set(applied.map(recordOf));
  // A fence is completed again as long as one of its guests is on record as waiting for it.
  for (const effect of effects.slice(applied.length)) {
    const old = effect.type === "setResource" ? named(before.guests, effect.guest) : undefined;
    if (old?.state === "Fence") recorded.delete(`node ${old.node}`);
  }
  return events.filter(({ about, subject }) => recorded.has(about === "cluster" ? about : `${about} ${subject}`));
}

function recordOf(effect: CrmEffect): string | undefined {
  if (effect.type === "setResource") return `guest ${effect.guest}`;
  if (effect.type === "setNode") return `node ${effect.node}`;
  return effect.type === "setDisarm" || effect.type === "setStoreWentBack" ? "cluster" : undefined;
}
