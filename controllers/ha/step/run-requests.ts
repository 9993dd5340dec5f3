/** Executes requests to start, stop or restart a guest. Storing a request's ID with its command prevents repeats. */
import { isOnDemand, type RunRequest } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import type { Change, GuestChange } from "./change.ts";
import type { Case } from "./guest-case.ts";
import type { DecidedState } from "./types.ts";
import { isOnline, type World } from "./world.ts";

export function takeRunRequests(world: World): readonly GuestChange[] {
  return world.guests.ids.flatMap((id) => {
    const view = named(world.view.guests, id);
    const record = view?.request && world.guests.get(id);
    if (!view?.request || !record || view.request.id === record.requestId) return [];
    if (view.request.onlyIfRunning && !keepsRunning({ id, record, view })) return [];
    const change = carryOut(view.request.action, { id, record, view }, world);
    return change ? [{ guest: id, ...change, record: { ...change.record, requestId: view.request.id } }] : [];
  });
}

function keepsRunning({ record, view }: Case): boolean {
  return (
    record.state === "Started" && record.desiredState !== "Stopped" && view.requested === "Started" && view.running
  );
}

/** Guest states that defer a restart request. They do not satisfy it, because they may end without a restart. */
const UNSETTLED = new Set<DecidedState>(["RequestStart", "RequestStartBalance", "Migrate", "Relocate", "Freeze"]);

/** The change that executes a start, stop or restart request, or undefined if the request must wait. */
function carryOut(action: RunRequest["action"], { record, view }: Case, world: World): Change | undefined {
  const { state, node } = record;
  const onDemand = isOnDemand(view.withoutHa);
  const stop = { to: "RequestStop", stopTimeoutSeconds: view.stopTimeoutSeconds } as const;
  const wanted: Change = {
    record: { startBackoff: undefined, ...(onDemand && { desiredState: action === "Stop" ? "Stopped" : "Started" }) },
  };
  // Also act on a manually controlled guest that is recorded as Stopped: a user may just have started it on the host.
  const isAtRest = state === "Started" || (onDemand && state === "Stopped");
  if (action === "Restart" && UNSETTLED.has(state)) return undefined;
  if (!isAtRest) return wanted;
  if (action === "Restart") return mayRestart({ record, view }, world) ? { ...wanted, ...stop } : undefined;
  if (!onDemand) return wanted;
  return action === "Stop" ? { ...wanted, ...stop } : { ...wanted, to: "RequestStart", shown: { node } };
}

function mayRestart({ record, view }: Pick<Case, "record" | "view">, world: World): boolean {
  const isDisarmed = world.cluster.disarm !== undefined && view.withoutHa === undefined;
  return !isDisarmed && isOnline(world, record.node);
}
