/**
 * Restarts a crashed guest on this node, up to `maxRestarts` times. After that, the LRM reports the guest's start
 * command as `Failed`, which the CRM handles like any failed start.
 */
import { isOnDemand } from "../../../../crds/index.ts";
import { named } from "../../../../lib/named.ts";
import { answer, type Change } from "./change.ts";
import { lrmEvent } from "./events.ts";
import type { CrashCount, LrmGuestView } from "./types.ts";
import { mayAct, type World } from "./world.ts";

export function countCrashes(world: World): readonly Change[] {
  const { view, state } = world;
  // Count no crashes during a shutdown, disarmed HA or a loss of quorum: a deliberate stop would look like one.
  if (view.shutdown !== undefined || view.disarmed || state.isolation !== undefined)
    return [{ state: { crashCounts: undefined } }];
  const changes: Change[] = [];
  const crashCounts: Record<string, CrashCount> = {};
  for (const [id, guest] of Object.entries(view.guests)) {
    if (guest.state !== "Started" || guest.node !== view.node || isOnDemand(guest.withoutHa)) continue;
    const { count, crash } = followRun(id, guest, world);
    crashCounts[id] = count;
    if (crash) changes.push(crash);
  }
  return [...changes, { state: { crashCounts: Object.keys(crashCounts).length === 0 ? undefined : crashCounts } }];
}

/** The guest's crashes under its current command, and the reaction to a new one. */
function followRun(id: string, guest: LrmGuestView, world: World): { count: CrashCount; crash?: Change } {
  const { uid } = guest.command;
  const known = named(world.state.crashCounts ?? {}, id);
  const before = known?.uid === uid ? known : { uid, crashes: 0, isOpen: false };
  const work = named(world.view.work, id);
  const hasEnded = before.isOpen && work === undefined && guest.running === false;
  if (hasEnded && guest.failure !== undefined && mayAct(world)) {
    const crashes = before.crashes + 1;
    return { count: { uid, crashes, isOpen: false }, crash: crashed(id, guest, crashes, guest.failure, world) };
  }
  const hasStarted = work === undefined ? guest.running === true : work.action === "start" && work.outcome === "Ok";
  return { count: { uid, crashes: guest.isStable ? 0 : before.crashes, isOpen: before.isOpen || hasStarted } };
}

function crashed(id: string, guest: LrmGuestView, crashes: number, message: string, world: World): Change {
  const failed = lrmEvent("run.fail", id, { message });
  if (crashes <= guest.maxRestarts) return { events: [failed, lrmEvent("start.retry-here", id, { n: crashes })] };
  const givenUp = lrmEvent("run.give-up", id, { retries: guest.maxRestarts });
  return { events: [failed, givenUp], ...answer(id, guest.command.uid, "Failed", world, message) };
}
