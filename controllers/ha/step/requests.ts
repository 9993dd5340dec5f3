/**
 * Handles users' requests to move or stop a guest. Each is validated, then queued until the guest's state allows it.
 */
import { named } from "../../../lib/named.ts";
import type { Change, GuestChange } from "./change.ts";
import { dataOn, hasNewest, holderOfNewest } from "./data.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import { mustNotRestart, whyNotLive } from "./live-move.ts";
import { move } from "./moves.ts";
import { placesOf } from "./partners.ts";
import type { Refusal } from "./refusals.ts";
import type { GuestRequest, RefusedRequest } from "./types.ts";
import { canGuard, isOnline, type World } from "./world.ts";

type MoveRequest = Extract<GuestRequest, { op: "move" }>;

/** Validates and queues a user's request to move or stop a guest. A cancellation of a move is applied at once. */
export function takeRequest(request: GuestRequest, world: World): readonly GuestChange[] {
  const { guest, op } = request;
  if (op === "cancel") return cancelMove(request, world);
  if (world.guests.get(guest) === undefined) {
    const ignored = haEvent("command.ignored", guest, { op, reason: "not-under-ha" });
    return [{ guest, events: [ignored], refused: refusal(request, "not-under-ha") }];
  }
  if (op === "move") return takeMove(request, world);
  const accepted = haEvent("command.accepted", guest, { op, timeout: request.timeout });
  return [{ guest, events: [accepted], record: { queued: request } }];
}

/**
 * Validates and queues a request to move a guest. It is refused if an HARule keeps the guest apart from one that is on
 * the target or moving there. Guests that an HARule keeps together with this guest move too.
 */
export function takeMove(request: MoveRequest, world: World): readonly GuestChange[] {
  const { guest, target, mode } = request;
  const shown = { op: "move", mode, target } as const;
  const obstacle = obstacleTo(request, world);
  if (obstacle !== undefined) {
    const rejected = haEvent("command.rejected", guest, { ...shown, ...obstacle });
    return [{ guest, events: [rejected], refused: refusal(request, obstacle.reason, obstacle.because) }];
  }
  const changes: GuestChange[] = [
    { guest, events: [haEvent("command.accepted", guest, shown)], record: { queued: request } },
  ];
  const { id: _id, ...along } = request; // the request is answered by the guest it names, not by its partners
  for (const partner of world.rules.together.get(guest) ?? []) {
    const record = world.guests.get(partner);
    if (!record || record.withoutHa || (record.node === target && record.target === undefined)) continue;
    const extended = haEvent("command.extended", partner, { ...shown, because: guest });
    changes.push({ guest: partner, events: [extended], record: { queued: { ...along, guest: partner } } });
  }
  return changes;
}

/**
 * Cancels a move, and restarts the guest on the source node if necessary. That is safe because the guest stays bound to
 * the source until the CRM has processed the move's result. If a live migration completes despite the cancellation,
 * `followArrivals` binds the guest to the target.
 */
function cancelMove({ guest, id }: Extract<GuestRequest, { op: "cancel" }>, world: World): readonly GuestChange[] {
  const record = world.guests.get(guest);
  const view = named(world.view.guests, guest);
  if (record === undefined || view === undefined) return [];
  const { node, queued, state, command } = record;
  const events = [haEvent("command.cancelled", guest, { node })];
  if (queued?.op === "move" && queued.id === id) return [{ guest, events, record: { queued: undefined } }];
  if ((state !== "Relocate" && state !== "Migrate") || command.request !== id) return [];
  return [{ guest, events, to: view.requested === "Started" ? "Started" : "RequestStop", shown: { node } }];
}

interface Obstacle {
  readonly reason: Refusal;
  readonly because?: string | undefined;
}

function obstacleTo({ guest, target }: MoveRequest, world: World): Obstacle | undefined {
  if (!isOnline(world, target)) return { reason: "target-not-online" };
  if (!canGuard(world, target) && !world.guests.get(guest)?.withoutHa)
    return { reason: "watchdog-unavailable", because: named(world.view.nodes, target)?.watchdogProblem };
  const data = dataOn(guest, target, world);
  if (data?.is === "NoStorage" || data?.is === "StorageFailed")
    return { reason: "target-storage", because: data.volume.storageName };
  if (![world.guests.get(guest)?.node ?? "", target].some((node) => hasNewest(guest, node, world)))
    return { reason: "data-elsewhere", because: holderOfNewest(guest, world) };
  const moved = new Set([guest, ...(world.rules.together.get(guest) ?? [])]);
  const because = [...moved]
    .flatMap((id) => world.rules.apart.get(id) ?? [])
    .find((partner) => !moved.has(partner) && blocks(partner, target, world));
  return because === undefined ? undefined : { reason: "must-stay-apart", because };
}

function blocks(partner: string, target: string, world: World): boolean {
  const places = placesOf(partner, world);
  const queued = world.guests.get(partner)?.queued;
  return places.includes(target) || (queued?.op === "move" && queued.target === target);
}

/** The refusal to show in the Migration that requested a move. Empty for any other request. */
function refusal(request: GuestRequest, reason: Refusal, because?: string): readonly RefusedRequest[] {
  if (request.op !== "move" || request.id === undefined) return [];
  return [{ id: request.id, refusal: reason, ...(because === undefined ? {} : { because }) }];
}

/** Executes the guest's queued move or stop request. Drops an obsolete one, such as a stop of a stopped guest. */
export function applyRequest(guest: Case, world: World): Change | undefined {
  const { id, record } = guest;
  const request = record.queued;
  if (request === undefined || world.cluster.disarm !== undefined) return undefined;
  if (request.op === "move") return applyMove(guest, request, world);
  const { timeout } = request;
  if (record.state === "Stopped") {
    const ignored = haEvent("command.ignored", id, { op: "stop", reason: "already-stopped" });
    return { events: [ignored], record: { queued: undefined }, continues: true };
  }
  const requested = haEvent("guest.stop.requested", id, { timeout });
  return { events: [requested], to: "RequestStop", stopTimeoutSeconds: timeout, shown: { timeout } };
}

function applyMove(guest: Case, request: MoveRequest, world: World): Change {
  const { id, record } = guest;
  const { id: asked, target } = request;
  // `migrationPolicy: LiveOnly` forbids moving a guest by stop and start, unless a Migration explicitly requests that.
  const keepsRunning = mustNotRestart(guest) && (asked === undefined || request.mode === "live");
  const mode = keepsRunning ? "live" : request.mode;
  if (target === record.node || !world.placeable.includes(target)) {
    const reason = target === record.node ? "already-there" : "target-not-online";
    const ignored = haEvent("command.ignored", id, { op: "move", mode, target, reason });
    return { events: [ignored], refused: refusal(request, reason), record: { queued: undefined }, continues: true };
  }
  const because = whyNotLive(guest);
  if (because !== undefined && (keepsRunning || (asked !== undefined && world.view.liveOnly?.has(asked)))) {
    const rejected = haEvent("command.rejected", id, { op: "move", mode, target, reason: "not-live", because });
    const refused = refusal(request, "not-live", because);
    return { events: [rejected], refused, record: { queued: undefined }, continues: true };
  }
  // A guest that is moved on request does not return to the node that it left for maintenance.
  const home = { home: undefined };
  if (record.state === "Stopped")
    return { to: "Relocate", record: { ...home, target }, request: asked, shown: { node: record.node, target } };
  const isLive = mode === "live" && because === undefined;
  return { ...move(guest, { target, mode: isLive ? "live" : "restart", cause: "command" }, home), request: asked };
}
