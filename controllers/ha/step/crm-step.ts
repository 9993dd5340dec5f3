/**
 * One pure step of the CRM: no clock, I/O or randomness. Each phase reads the draft of the next state and returns
 * changes, which are applied before the next phase. Guests are evaluated until no state changes, so Fence -> Recovery
 * -> Started can happen in one step.
 *
 * Effects must be applied in order (see `CrmEffect`). The step never assumes that `takeLease` succeeded: it waits until
 * a later view shows that.
 */

import { named } from "../../../lib/named.ts";
import { adoptNew, followObjects } from "./adoption.ts";
import type { GuestChange } from "./change.ts";
import { followDisarm, isSuspended } from "./disarm.ts";
import { Draft } from "./draft.ts";
import { effectsOf } from "./effects.ts";
import { haEvent } from "./events.ts";
import { fenceNodes, releaseLeases } from "./fence.ts";
import { decideGuest } from "./guests.ts";
import { followArrivals } from "./live-move.ts";
import { followNodes, forgetNodes } from "./nodes.ts";
import { QUORATE_POLICY } from "./policy.ts";
import { byPriority } from "./priority.ts";
import { rebalance } from "./rebalance.ts";
import { takeRequest } from "./requests.ts";
import { compileRules, type RuleSet } from "./rules.ts";
import { takeRunRequests } from "./run-requests.ts";
import { handleStoreWentBack } from "./store-went-back.ts";
import type {
  CrmParameters,
  CrmState,
  CrmStepResult,
  CrmView,
  GuestRecord,
  Milliseconds,
  NodeRecord,
} from "./types.ts";
import type { World } from "./world.ts";

export const DEFAULT_CRM_PARAMETERS: CrmParameters = {
  policy: QUORATE_POLICY,
  leastAbsence: 0,
  roundLength: 10_000,
  idleRounds: 90,
  startGrace: 10_000,
  leaveDelay: 5_000,
  forgetNodeAfter: 3_600_000,
  moveRetryDelay: 10_000,
};

/** The state of a new leader: records rebuilt from API objects, and all in-memory timers started at `now`. */
export function initialCrmState(
  guests: Readonly<Record<string, GuestRecord>>,
  nodes: Readonly<Record<string, NodeRecord["state"]>>,
  now: Milliseconds,
  disarm?: CrmState["disarm"],
): CrmState {
  return {
    guests,
    nodes: Object.fromEntries(Object.entries(nodes).map(([name, state]) => [name, { state, lastOnline: now }])),
    ...(disarm === undefined ? {} : { disarm }),
    commandCount: 0,
    imbalancedRounds: 0,
    idleRounds: 0,
    lastRoundAt: now,
    goneSince: {},
  };
}

export function crmStep(state: CrmState, view: CrmView, now: Milliseconds, parameters: CrmParameters): CrmStepResult {
  const rules = rulesOf(view);
  if (!view.quorate) {
    const waiting = withoutQuorum(state, now);
    return { state: waiting, effects: [], events: [], refused: [], droppedRules: rules.dropped, idle: false };
  }
  const draft = new Draft(state, view, rules.compiled, parameters, now);
  draft.take(followNodes(draft));
  draft.take(adoptNew(draft));
  draft.take(followObjects(draft));
  draft.applyDesiredStates();
  draft.recount();
  const wentBack = handleStoreWentBack(draft);
  if (wentBack) draft.take(wentBack);
  else decide(draft);

  return resultOf(draft, state, rules.dropped);
}

/** Builds the `World` needed to call `place` outside a step. */
export function worldOf(state: CrmState, view: CrmView): World {
  const draft = new Draft(state, view, rulesOf(view).compiled, DEFAULT_CRM_PARAMETERS, 0);
  draft.recount();
  return { ...draft, policy: draft.policy, owner: (id) => draft.owner(id) };
}

/** Without quorum, absent nodes go unreported, so the wait for them after an etcd restore restarts. */
function withoutQuorum(state: CrmState, now: Milliseconds): CrmState {
  return state.storeWentBack === undefined
    ? state
    : { ...state, storeWentBack: { ...state.storeWentBack, since: now } };
}

function decide(draft: Draft): void {
  draft.take(followArrivals(draft));
  draft.take(takeRunRequests(draft));
  if (!draft.view.sameRound)
    for (const request of draft.view.requests) draft.take(decideOn(request.guest, () => takeRequest(request, draft)));
  const disarm = followDisarm(draft);
  if (disarm) {
    draft.take(disarm);
    draft.recount();
  }
  if (draft.newRound) draft.take(rebalance(draft));
  decideGuests(draft);
  draft.take([{ effects: releaseLeases(draft) }]);
}

/** A decision that throws changes nothing and becomes an event. The other guests must still be recovered. */
function decideOn(id: string, decision: () => readonly GuestChange[]): readonly GuestChange[] {
  try {
    return decision();
  } catch (thrown) {
    const error = thrown instanceof Error ? thrown.message : String(thrown);
    return [{ guest: id, events: [haEvent("guest.skipped", id, { error })] }];
  }
}

/** A guest's state can change at most this often in one step. More would be an endless loop of rules. */
const PASSES = 16;

function decideGuests(draft: Draft): void {
  for (let pass = 0; pass < PASSES; pass += 1) {
    if (decideEach(draft)) continue;
    if (isSuspended(draft)) return;
    const fences = fenceNodes(draft);
    draft.take(fences.changes);
    if (fences.cancelled) draft.recount();
    if (!fences.ended) return;
  }
}

/** @returns whether the state of any guest has changed. */
function decideEach(draft: Draft): boolean {
  let changed = false;
  const suspended = isSuspended(draft);
  for (const id of byPriority(draft.guests.ids, draft.view)) {
    if (suspended && !draft.guests.get(id)?.withoutHa) continue;
    const changes = decideOn(id, () => decideGuest(id, draft));
    if (changes.length === 0) continue;
    const before = draft.guests.get(id)?.state;
    draft.take(changes);
    if (draft.guests.get(id)?.state !== before) changed = true;
  }
  return changed;
}

/** Ends the step: counts the rounds, and forgets nodes that have been gone for long. */
function resultOf(draft: Draft, before: CrmState, droppedRules: RuleSet["dropped"]): CrmStepResult {
  const { newRound, now, parameters, guests } = draft;
  const idleRounds = guests.ids.some((id) => !guests.get(id)?.withoutHa) ? 0 : before.idleRounds + (newRound ? 1 : 0);
  const idle = idleRounds > parameters.idleRounds;
  if (idle && before.idleRounds <= parameters.idleRounds)
    draft.take([{ events: [haEvent("role.idle", undefined, { rounds: parameters.idleRounds })] }]);
  const { changes, goneSince } = forgetNodes(draft, before.goneSince);
  draft.take(changes);
  return {
    state: { ...draft.state(), idleRounds, lastRoundAt: newRound ? now : before.lastRoundAt, goneSince },
    effects: effectsOf(before, draft),
    events: draft.events,
    refused: draft.refused,
    droppedRules,
    idle,
  };
}

/**
 * Rules change rarely, and there are many steps. So the compiled rules are kept until something that they depend on
 * changes.
 */
const compiled = new WeakMap<CrmView["rules"], { key: string; groups: CrmView["groups"]; rules: RuleSet }>();

/** Compiles the view's HARules and HAGroups for placement. The result is cached. */
export function rulesOf(view: CrmView): RuleSet {
  const groups = groupsOf(view);
  const nodes = Object.keys(view.nodes).length;
  const key = `${nodes} ${[...groups].join()}`;
  const known = compiled.get(view.rules);
  if (known?.key === key && known.groups === view.groups) return known.rules;
  const rules = compileRules(view.rules, nodes, view.groups, groups);
  compiled.set(view.rules, { key, groups: view.groups, rules });
  return rules;
}

function groupsOf(view: CrmView): Map<string, string> {
  const groups = new Map<string, string>();
  if (Object.keys(view.groups).length === 0) return groups; // without groups there is no preference
  for (const id in view.guests) {
    const group = named(view.guests, id)?.group;
    if (group !== undefined) groups.set(id, group);
  }
  return groups;
}
