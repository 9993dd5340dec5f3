/**
 * The CRM's part in a live migration: it authorizes the migration and follows both agents' reports. The source agent
 * decides on which node the guest resumes.
 */
import { refusalOfLive, WOULD_WRITE_ALONE } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import { type Change, type GuestChange, WAIT } from "./change.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import type { Arrival, GuestRecord, GuestView } from "./types.ts";
import type { World } from "./world.ts";

/**
 * Binds each live-migrated guest to its target node, even if the migration has since been cancelled or lost its source.
 * The CRM stores its own state first: once `Guest.status.nodeName` changes, agents stop reporting the migration.
 */
export function followArrivals(world: World): readonly GuestChange[] {
  const changes: GuestChange[] = [];
  for (const guest in world.view.guests) {
    const view = named(world.view.guests, guest);
    if (view?.arrival === undefined) continue;
    const record = world.guests.get(guest);
    const { source, target, run } = view.arrival;
    if (record?.arrivedRun === run || ![source, target].includes(record?.node ?? source)) continue;
    const effects = [{ type: "recordArrival", guest, node: target, run } as const];
    changes.push({ guest, effects, ...(record && arrived(record, view, view.arrival, world)) });
  }
  return changes;
}

function arrived({ state, home }: GuestRecord, view: GuestView, arrival: Arrival, world: World): Change {
  const { target: node, run, armed } = arrival;
  const stays = state === "Error" || state === "Freeze";
  return {
    to: stays ? state : view.requested === "Started" ? "Started" : "RequestStop",
    record: {
      node,
      arrivedRun: run,
      home: node === home ? undefined : home,
      moveBackoff: undefined,
      failover: undefined,
      guarded: armed && !stays && world.cluster.disarm === undefined,
    },
    shown: { node },
  };
}

/**
 * Whether the CRM has recorded a finished live migration that the cached `Guest.status.nodeName` does not show yet. The
 * mismatch must not be taken for a manual edit.
 */
export function awaitsBinding({ record, view }: Case): boolean {
  return view.arrival !== undefined && view.arrival.run === record.arrivedRun;
}

/**
 * Whether a guest's failover must wait for the target of its interrupted live migration. The target has a paused QEMU,
 * and could still resume the guest, until it discards that QEMU or is fenced too.
 */
export function waitsForTarget({ record, view }: Case): boolean {
  return view.incomingOn?.some((node) => node !== record.node) === true;
}

/** Why the guest cannot migrate live, judging by the API objects. The target's agent makes further checks. */
export function whyNotLive({ record, view }: Pick<Case, "record" | "view">): string | undefined {
  if (!view.canMoveLive) return "only machines move while they run";
  if (view.migrationPolicy === "Restart") return "its migrationPolicy is Restart";
  if (!view.running || record.state === "Stopped") return "it does not run";
  return view.isLimitedByPause ? WOULD_WRITE_ALONE : undefined;
}

/** Whether `migrationPolicy: LiveOnly` forbids stopping the guest to move it. Applies only while it may be running. */
export function mustNotRestart({ record, view }: Pick<Case, "record" | "view">): boolean {
  if (view.migrationPolicy !== "LiveOnly" || record.state === "Stopped") return false;
  return view.running || view.runsOn?.includes(record.node) === true;
}

/** Records why a guest cannot migrate live, and leaves it running. Emits an event only when the cause changes. */
export function blockMove({ id, record }: Case, target: string, why: string): Change {
  const moveBlockedBy = `it cannot migrate live to ${target}: ${why}`.slice(0, 1000);
  if (record.moveBlockedBy === moveBlockedBy) return WAIT;
  return { events: [haEvent("guest.move.blocked", id, { target, why })], record: { moveBlockedBy } };
}

/** Falls back to stop and start when an agent refuses a live migration, unless the move must be live. */
export function relocateInstead({ id, record, view }: Case, world: World): Change | undefined {
  const { state, node, target, command } = record;
  const why = refusalOfLive(view.result);
  if (state !== "Migrate" || target === undefined || why === undefined) return undefined;
  if (command.request !== undefined && world.view.liveOnly?.has(command.request)) return undefined;
  if (mustNotRestart({ record, view })) return undefined;
  const events = [haEvent("guest.move.not-live", id, { target, why })];
  return { events, to: "Relocate", record: { target }, request: command.request, shown: { node, target } };
}

/**
 * Whether the CRM must take the Lease of a node that died as the source or target of a live migration. The Lease still
 * lists the guest as running, which keeps it from starting on the node that it is assigned to.
 */
export function holdsUpGuest(node: string, world: World): boolean {
  const { member, fence, lease, leftByMoves } = named(world.view.nodes, node) ?? {};
  if (leftByMoves === undefined || member || !fence?.proven || lease !== "agent") return false;
  return world.cluster.disarm === undefined && leftByMoves.some((id) => world.guests.get(id)?.node !== node);
}
