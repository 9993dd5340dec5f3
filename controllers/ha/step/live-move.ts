/**
 * The CRM's part in a live migration. It gives the permit, and follows what the two agents report. The source decides
 * where the guest goes on.
 */
import { refusalOfLive } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import { type Change, type GuestChange, WAIT } from "./change.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import type { Arrival, CrmView, GuestRecord, GuestView } from "./types.ts";
import type { World } from "./world.ts";

/**
 * A guest that was handed over belongs to the target, whatever its record says: the migration may have been cancelled
 * too late, or its source lost. The record is written before the Guest, because the agents report the handover until
 * the Guest shows it.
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

/** Until the view shows the new binding, the other rules would take the old one for somebody's wish. */
export function awaitsBinding({ record, view }: Case): boolean {
  return view.arrival !== undefined && view.arrival.run === record.arrivedRun;
}

/**
 * After the source's fence, a target resumes the guest, gives it up, or is fenced too. Then the disks decide, as in any
 * recovery.
 */
export function waitsForTarget({ record, view }: Case): boolean {
  return view.incomingOn?.some((node) => node !== record.node) === true;
}

/**
 * Why a migration that would keep the guest running is not possible, as far as the objects tell. The target's agent
 * checks the rest.
 */
export function whyNotLive({ record, view }: Case, target: string, world: World): string | undefined {
  if (!view.canMoveLive) return "only machines move while they run";
  if (view.migrationPolicy === "Restart") return "its migrationPolicy is Restart";
  if (world.policy.movesLiveOnlyWhatRuns && (!view.running || record.state === "Stopped")) return "it does not run";
  return tooOldForLive([record.node, target], world.view);
}

/** The policy protects a guest that may be running. One without a process loses nothing by a relocation. */
export function mustNotRestart({ record, view }: Pick<Case, "record" | "view">): boolean {
  if (view.migrationPolicy !== "LiveOnly" || record.state === "Stopped") return false;
  return view.running || view.runsOn?.includes(record.node) === true;
}

/** The guest keeps running on its node. Each cause is reported once. */
export function blockMove({ id, record }: Case, target: string, why: string): Change {
  const moveBlockedBy = `it cannot migrate live to ${target}: ${why}`.slice(0, 1000);
  if (record.moveBlockedBy === moveBlockedBy) return WAIT;
  return { events: [haEvent("guest.move.blocked", id, { target, why })], record: { moveBlockedBy } };
}

export function tooOldForLive(nodes: readonly string[], view: Pick<CrmView, "nodes">): string | undefined {
  const old = nodes.find((node) => named(view.nodes, node)?.withoutLiveMoves);
  return old && `the agent of ${old} is too old for live migration`;
}

/**
 * When the source's agent has answered that the guest cannot move live, unless somebody insists on a live migration.
 */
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
 * A node that is proven gone, and whose Lease names a guest of another node because of a live migration. The guest can
 * start nowhere until a fence ends that.
 */
export function holdsUpGuest(node: string, world: World): boolean {
  const { member, fence, lease, leftByMoves } = named(world.view.nodes, node) ?? {};
  if (leftByMoves === undefined || member || !fence?.proven || lease !== "agent") return false;
  return world.cluster.disarm === undefined && leftByMoves.some((id) => world.guests.get(id)?.node !== node);
}
