/** Handles finished starts, stops and moves of guests: reports the result to the CRM, or retries on this node. */

import { isOnDemand } from "../../../../crds/index.ts";
import { named } from "../../../../lib/named.ts";
import { answer, type Change } from "./change.ts";
import { lrmEvent } from "./events.ts";
import type { LrmState, LrmWork, Outcome } from "./types.ts";
import type { World } from "./world.ts";

interface EndedWork extends LrmWork {
  readonly guest: string;
  readonly outcome: Outcome;
}

export function takeEndedWork(world: World): readonly Change[] {
  const { work } = world.view;
  const changes = Object.keys(work)
    .sort()
    .flatMap((guest): Change[] => {
      const done = named(work, guest);
      if (done?.outcome === undefined) return [];
      const forgotten: Change = { effects: [{ type: "forgetWork", guest }] };
      return [forgotten, ENDS[done.action]({ ...done, guest, outcome: done.outcome }, world)];
    });
  return changes.length === 0 ? changes : [...changes, { state: { held: backoffs(world) } }];
}

/** The longest delay before a refused start is retried. After `REFUSAL_MS`, Guest.status would drop the reason. */
const LONGEST_BACKOFF_MS = 15_000;

/** When to retry each guest start that a mirror has blocked. The delay doubles, up to `LONGEST_BACKOFF_MS`. */
function backoffs({ view, state, now }: World): LrmState["held"] {
  const held = Object.keys(view.guests).flatMap((guest) => {
    const [work, before] = [named(view.work, guest), named(state.held ?? {}, guest)];
    if (work?.outcome === undefined) return before === undefined ? [] : [[guest, before] as const];
    const since = before?.since ?? now;
    return work.isHeld ? [[guest, { since, until: now + Math.min(now - since, LONGEST_BACKOFF_MS) }] as const] : [];
  });
  return held.length === 0 ? undefined : Object.fromEntries(held);
}

const ENDS: Readonly<Record<LrmWork["action"], (work: EndedWork, world: World) => Change>> = {
  start: endStart,
  stop: endStop,
  move: endMove,
};

function endStart(work: EndedWork, world: World): Change {
  const { guest, outcome } = work;
  if (outcome === "Ok") {
    const events = [lrmEvent("start.ok", guest, messageField(work))];
    return { events, failedStarts: { guest, count: 0 }, ...answerOf(work, world) };
  }
  // A temporarily refused start is retried. It is not reported to the CRM, and does not count as a failed attempt.
  if (outcome === "TryAgain") {
    const refused = lrmEvent("start.refused", guest, { ...messageField(work), repeats: true });
    return { events: [work.isRoutine ? { ...refused, level: "info" } : refused] };
  }
  if (outcome !== "Failed") return answerOf(work, world);
  const failed = lrmEvent("start.fail", guest, messageField(work));
  if (isOnDemand(named(world.view.guests, guest)?.withoutHa)) return { events: [failed], ...answerOf(work, world) };
  const count = (named(world.state.startRetries, guest) ?? 0) + 1;
  const allowed = named(world.view.guests, guest)?.maxRestarts ?? 0;
  if (count <= allowed) {
    const again = lrmEvent("start.retry-here", guest, { n: count });
    return { events: [failed, again], failedStarts: { guest, count } };
  }
  const givenUp = lrmEvent("start.give-up", guest, { retries: allowed });
  return { events: [failed, givenUp], failedStarts: { guest, count: 0 }, ...answerOf(work, world) };
}

function endStop(work: EndedWork, world: World): Change {
  const { guest: id, outcome, uid } = work;
  const event =
    outcome === "Ok"
      ? lrmEvent("stop.ok", id, messageField(work))
      : lrmEvent("stop.fail", id, { ...messageField(work), repeats: true });
  const guest = named(world.view.guests, id);
  const isCommanded = guest?.state === "RequestStop" && guest.command.uid === uid;
  return { events: [event], ...(isCommanded ? answerOf(work, world) : {}) };
}

function endMove(work: EndedWork, world: World): Change {
  const { guest: id, mode = "restart", outcome } = work;
  const guest = named(world.view.guests, id);
  if (guest?.command.uid !== work.uid) {
    // The CRM has issued a newer command, so it does not await this migration's result. Only emit an event.
    const isDone = mode === "live" && outcome === "Ok";
    return {
      events: [isDone ? lrmEvent("move.ok", id, { mode, target: work.target }) : lrmEvent("move.given-up", id, {})],
    };
  }
  const target = guest.target ?? guest.command.target;
  const event = lrmEvent(outcome === "Ok" ? "move.ok" : "move.fail", id, { mode, target, ...messageField(work) });
  return { events: [event], ...answerOf(work, world) };
}

function answerOf({ guest, uid, outcome, message }: EndedWork, world: World): Change {
  return answer(guest, uid, outcome, world, message);
}

function messageField({ message }: EndedWork): { readonly message?: string } {
  return message === undefined ? {} : { message };
}
