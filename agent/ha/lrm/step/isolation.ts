/**
 * Handles a host that has no quorum but reaches the API server. Its Lease renewals prevent both its reset and a
 * failover. Once the other hosts have quorum without it, it stops its guests, closes the watchdog and releases the
 * Lease, in that order. The guests then fail over immediately, without a reset.
 */
import { named } from "../../../../lib/named.ts";
import type { Change } from "./change.ts";
import { lrmEvent } from "./events.ts";
import type { Milliseconds } from "./types.ts";
import {
  activeGuests,
  begunWork,
  forceStops,
  guardedWorkRuns,
  holdsLease,
  mayRun,
  runningHere,
  type World,
} from "./world.ts";

/** Time limit for a host without quorum to stop and replicate its guests. If a guest still runs, the host resets. */
const ENDS_WITHIN: Milliseconds = 120_000;

export function relinquishGuests(world: World): readonly Change[] {
  const { view, state } = world;
  const { isolation } = state;
  if (view.quorate) return isolation === undefined ? [] : [{ state: { isolation: undefined } }];
  if (isolation !== undefined && view.lease.holder === "none")
    return [{ state: { isolation: undefined, epoch: undefined }, mode: "Idle" }];
  return mayGiveUp(world) ? giveUp(world) : pauseGivingUp(world);
}

/** Remembers the moves that end during the pause, because their results are forgotten before the next step. */
function pauseGivingUp(world: World): readonly Change[] {
  const { isolation } = world.state;
  if (isolation === undefined) return [];
  const cancelled = [...new Set([...(isolation.cancelled ?? []), ...abandonedRestarts(world)])];
  return cancelled.length === 0 ? [] : [{ state: { isolation: { ...isolation, cancelled } } }];
}

/** Stops the HA guests, and releases the Lease once none may run. */
function giveUp(world: World): readonly Change[] {
  const { view, state, now } = world;
  const { isolation } = state;
  const { since, guests } = isolation ?? { since: now, guests: [] };
  const givenUpEvents =
    isolation === undefined ? [lrmEvent("isolation.given-up", undefined, { guests: mayRun(world).length })] : [];
  const begun = begunWork(world);
  const starting = mayRun(world).filter((id) => named(view.work, id)?.action === "start");
  // Before this host gives up its guests, `handOver` stops each running one and replicates its last writes. Include
  // guests whose start or migration did not complete: they may already be stopped, with those writes still unsent.
  // The same holds for guests that an agent stopped just before it was killed.
  const earlier = isolation === undefined ? stoppedActive(world) : (isolation.cancelled ?? []);
  const cancelled = [...new Set([...earlier, ...abandonedRestarts(world), ...starting])];
  const unsent = cancelled.filter((id) => named(view.guests, id)?.node === view.node);
  const ends = [...new Set([...runningHere(view), ...unsent])].filter(
    (id) => !guests.includes(id) && named(view.work, id) === undefined && !begun.includes(id),
  );
  // A slow start or shutdown of one guest would delay the failover of all.
  const forced = forceStops(
    runningHere(view).filter((id) => !guests.includes(id)),
    world,
  );
  const begins: Change = {
    events: givenUpEvents,
    effects: [
      ...forced,
      ...starting.map((guest) => ({ type: "forceStop" as const, guest })),
      ...ends.map((guest) => ({ type: "handOver" as const, guest, uid: named(view.guests, guest)?.command.uid ?? "" })),
    ],
    state: { isolation: { since, guests: [...guests, ...ends], ...(cancelled.length > 0 && { cancelled }) } },
  };
  if (ends.length > 0 || guardedWorkRuns(world) || unsent.some((id) => !guests.includes(id))) return [begins];
  if (mayRun(world).length === 0) return [begins, { effects: [{ type: "releaseLease", cause: "isolation" }] }];
  if (now - since < ENDS_WITHIN) return [begins];
  const why = `no quorum, and guests could not be ended within ${ENDS_WITHIN / 1000} s`;
  return [begins, { effects: [{ type: "expireWatchdog", why }] }];
}

function stoppedActive(world: World): string[] {
  const { guests, work } = world.view;
  return activeGuests(world).filter((id) => named(guests, id)?.running === false && named(work, id) === undefined);
}

/** The HA guests whose non-live migration has just failed, or the LRM has just decided to cancel it. */
function abandonedRestarts({ view, effects }: World): string[] {
  const cancelled = effects.flatMap((effect) => (effect.type === "giveUpMove" ? effect.guest : []));
  return Object.entries(view.work)
    .filter(([id, { action, outcome }]) => cancelled.includes(id) || (action === "move" && outcome === "Failed"))
    .filter(([id, { mode }]) => mode !== "live" && named(view.guests, id)?.withoutHa === undefined)
    .map(([id]) => id);
}

/**
 * Whether a host without quorum should stop its guests so that they can fail over. False if any would not restart
 * elsewhere: HA is disarmed or suspended for it (`Freeze`, `Ignored`), or its last writes cannot follow.
 */
function mayGiveUp(world: World): boolean {
  const { view, state } = world;
  const stays = Object.values(view.guests).some(
    ({ node, state, running }) =>
      node === view.node && running !== false && (state === "Freeze" || state === "Ignored"),
  );
  if (state.isolation === undefined && runningHere(view).some((id) => view.wouldWait?.includes(id))) return false;
  const isAsked = view.replaced === true && view.storeReadable && !view.disarmed && state.shutdownPlan === undefined;
  return isAsked && holdsLease(world) && !view.watchdog.expiring && !stays;
}
