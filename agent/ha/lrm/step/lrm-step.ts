/**
 * The LRM's pure decision function. It handles the Lease and watchdog, then finished operations, then new ones.
 *
 * Invariants, each checked by a property test:
 *
 * - A guest starts only if the same input shows quorum, the Lease held without interruption, current objects that were
 *   read since its acquisition, and, for an HA guest, an armed watchdog.
 * - If the Lease was taken and an HA guest may still run here, nothing starts, and an open watchdog expires.
 * - A deleted or rolled-back Lease stops no guest.
 * - The watchdog is closed only if no HA guest runs here, or HA is paused for all that do.
 * - The Lease is released only if no HA guest runs here.
 */

import { named } from "../../../../lib/named.ts";
import { followBootOrder } from "./boot.ts";
import type { Change } from "./change.ts";
import { beginWork, beginWorkWithoutHa, giveUpMoves } from "./commands.ts";
import { countCrashes } from "./crashes.ts";
import { Draft } from "./draft.ts";
import { takeEndedWork } from "./ended-work.ts";
import { relinquishGuests } from "./isolation.ts";
import { countIdleRounds, holdLease, inMaintenance, releaseWhenDue } from "./lease.ts";
import { planShutdown, shutDown } from "./shutdown.ts";
import type { LrmParameters, LrmState, LrmStepResult, LrmView, Milliseconds, Outcome, ReportedMode } from "./types.ts";
import type { World } from "./world.ts";

export const DEFAULT_LRM_PARAMETERS: LrmParameters = {
  maxWorkers: 4,
  maxMoves: 1,
  roundLength: 10_000,
  idleRounds: 60,
  watchdogPatience: 5_000,
};

/**
 * The LRM's state when the agent starts.
 * @param results HAResource.status.result of this node's guests. A command that has a result is not executed again.
 */
export function initialLrmState(results: Readonly<Record<string, { uid: string; outcome: Outcome }>> = {}): LrmState {
  return {
    mode: "Idle",
    done: results,
    startRetries: {},
    idleRounds: 0,
    lastRoundAt: Number.NEGATIVE_INFINITY,
    begun: [],
    shutdownStops: [],
    exited: false,
  };
}

/** The LRM's decisions, in the order in which they are made. Each sees the results of the earlier ones. */
const PARTS: readonly ((world: World) => readonly Change[])[] = [
  beginRound,
  planShutdown,
  holdLease,
  takeEndedWork,
  countCrashes,
  countIdleRounds,
  giveUpMoves,
  relinquishGuests,
  followBootOrder,
  releaseOrBeginWork,
  beginWorkWithoutHa,
  shutDown,
  reportMode,
];

export function lrmStep(state: LrmState, view: LrmView, now: Milliseconds, parameters: LrmParameters): LrmStepResult {
  const draft = new Draft(state, view, now, parameters);
  if (!state.exited) for (const part of PARTS) draft.take(part(draft));
  return draft.result;
}

function releaseOrBeginWork(world: World): readonly Change[] {
  return releaseWhenDue(world) ?? beginWork(world);
}

function beginRound({ view, state }: World): readonly Change[] {
  return [
    view.sameRound ? {} : { state: { begun: [], done: stillHere(state.done, view) } },
    view.watchdog.armed ? { state: { unarmedSince: undefined } } : {},
  ];
}

/** Drops the command results of guests that have left this node. */
function stillHere(done: LrmState["done"], { guests }: LrmView): LrmState["done"] {
  const entries = Object.entries(done);
  const kept = entries.filter(([id]) => named(guests, id) !== undefined);
  return kept.length === entries.length ? done : Object.fromEntries(kept);
}

function reportMode(world: World): readonly Change[] {
  const mode = reported(world);
  return mode === world.view.reportedMode ? [] : [{ effects: [{ type: "setMode", mode }] }];
}

function reported(world: World): ReportedMode {
  const { shutdownPlan, mode } = world.state;
  if (shutdownPlan === "freeze") return "Restart";
  if (inMaintenance(world)) return "Maintenance";
  if (shutdownPlan === "stop") return "Shutdown";
  return world.view.disarmed && mode === "Idle" ? "Disarmed" : mode;
}
