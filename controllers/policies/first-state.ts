/** Decides whether a newly generated HAResource starts its guest. A guest that was stopped stays stopped. Pure. */
import {
  type ClusterNode,
  GUESTS_ANNOTATION,
  type Guest,
  hadDisks,
  MIRROR_ANNOTATION,
  parseRequest,
  parseRunningGuests,
  RESTORE_ANNOTATION,
  volumesOf,
} from "../../crds/index.ts";
import { lastReportedState } from "../ha/index.ts";
import type { CacheSnapshot } from "../runtime/index.ts";
import { isOnline } from "./copies.ts";
import { startsAsNew } from "./managed.ts";

/** `Undecided`: the hosts have yet to report, so no HAResource is generated. */
export type FirstState = "Started" | "Stopped" | "Undecided";

export function firstStateOf(guest: Guest, hosts: Pick<CacheSnapshot, "nodes" | "leases">): FirstState {
  const { metadata, spec, status = {} } = guest;
  const request = parseRequest(guest)?.action;
  if (request !== undefined) return request === "Stop" ? "Stopped" : "Started";
  // The original of a guest that a Restore creates may run elsewhere.
  if (metadata.annotations?.[RESTORE_ANNOTATION] !== undefined && !hasRun(guest)) return "Stopped";
  if (spec.runStrategy === "Always" || status.lifecycle?.requestedState === "Started") return "Started";
  if (status.nodeName === undefined) return beforeBinding(guest, hosts.nodes);
  if (!hasRun(guest)) return "Started";
  const state = lastReportedState(guest);
  if (state === "Running" || state === "Starting" || state === "Failed") return "Started";
  if (state === "Stopping") return "Stopped";
  const hasProcess = hosts.leases.some((lease) =>
    parseRunningGuests(lease.metadata.annotations?.[GUESTS_ANNOTATION])?.has(metadata.name),
  );
  // Either the Lease or the status lags if they disagree, and a wrong guess would start or stop the guest.
  if (state === "Stopped") return hasProcess ? "Undecided" : "Stopped";
  return hasProcess ? "Started" : "Undecided";
}

/** A `spec.source` supplies disks before the first start. */
export function hasRun(guest: Guest): boolean {
  const { startTime, adoptedFrom = [] } = guest.status ?? {};
  return startTime !== undefined || adoptedFrom.length > 0 || (hadDisks(guest) && guest.spec.source === undefined);
}

/** An unbound Guest may be new or recreated. For one with disks, its binding tells which. */
function beforeBinding(guest: Guest, nodes: readonly ClusterNode[]): FirstState {
  const { name, uid = "", annotations } = guest.metadata;
  // A Promotion sets the state of the HAResource that it finds, before it binds the guest.
  const isPromoted = annotations?.[MIRROR_ANNOTATION] !== undefined && !hadDisks(guest);
  if (isPromoted || startsAsNew(guest)) return "Started";
  const answers = nodes.filter(isOnline).map(({ status }) => status?.sought);
  const areComplete = answers.length > 0 && answers.every((answer) => answer?.guestUids.includes(uid));
  if (volumesOf(guest).length > 0 || !areComplete) return "Undecided";
  const records = answers.flatMap((answer) => answer?.guests ?? []).filter((record) => record.name === name);
  return records.length === 0 || records.some(({ running }) => running) ? "Started" : "Stopped";
}
