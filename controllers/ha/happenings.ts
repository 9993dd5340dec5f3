import type { EventRecorder } from "../../kube/index.ts";
import { classify } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import type { ClusterObjects } from "./objects.ts";
import type { HaEvent } from "./step/index.ts";

/** Tells people what was decided: in the log, and as an event of the object that it is about. */
export function tellEvent(
  event: HaEvent,
  { cluster, nodes, resources, guests }: ClusterObjects,
  { events, log }: { readonly events: EventRecorder; readonly log: Logger },
): void {
  log.info({ class: event.class, kind: event.kind, subject: event.subject, ...event.data }, event.message);
  if (event.class === "role") return;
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
