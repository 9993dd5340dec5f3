/**
 * Decides how the LRM executes the CRM's commands. Each command runs once. For a guest with HA or with `runStrategy`
 * `Always` or `Halted`, the LRM then also keeps enforcing the commanded state, `Started` or `Stopped`.
 */

import { isOnDemand } from "../../../../crds/index.ts";
import { named } from "../../../../lib/named.ts";
import { startsWithHost, waitsForItsTurn } from "./boot.ts";
import { answer, type Change } from "./change.ts";
import { lrmEvent } from "./events.ts";
import { clusterGoesDown, endsGuests, hostGoesDown } from "./shutdown.ts";
import type { DecidedState, LrmGuestView, Milliseconds, Outcome } from "./types.ts";
import { freeWorkers, hasArmingTimedOut, isConnected, mayAct, needsWorker, type World } from "./world.ts";

/** Starts the operations that the commands of HA guests request, if the host has quorum and holds its Lease. */
export function beginWork(world: World): readonly Change[] {
  const { view } = world;
  const strays = view.sameRound ? [] : view.strays.filter((id) => view.undecided?.includes(id) !== true).sort();
  const changes: Change[] = [{ events: strays.map((id) => lrmEvent("guest.stray", id, {})) }];
  if (mayBegin(world)) return [...changes, ...planCommands(({ withoutHa }) => withoutHa === undefined, world)];
  // A watchdog that has failed to fire keeps guests off this host, but a failover may need its data.
  const maySend = view.watchdog.expiring && isConnected(world) && !view.disarmed;
  return maySend ? [...changes, ...planCommands(onlySendsDisks, world)] : changes;
}

function onlySendsDisks({ state, running, withoutHa }: LrmGuestView): boolean {
  return state === "Relocate" && running === false && withoutHa === undefined;
}

/** Executes the CRM's commands for guests without HA, whether or not the watchdog is armed. */
export function beginWorkWithoutHa(world: World): readonly Change[] {
  return mayAct(world) ? planCommands(({ withoutHa }) => withoutHa !== undefined, world) : [];
}

function planCommands(isChosen: (guest: LrmGuestView) => boolean, world: World): readonly Change[] {
  const { view, parameters } = world;
  const changes: Change[] = [];
  const running = Object.values(view.work).filter((work) => work.outcome === undefined);
  let free = freeWorkers(world);
  let moves = running.filter((work) => work.action === "move" && !work.awaitsShutdown).length;
  moves += world.effects.filter(({ type }) => type === "move").length;
  const begun = [...world.state.begun];
  for (const [id, guest] of availableGuests(world).filter(([, guest]) => isChosen(guest))) {
    const change = planCommand({ id, guest, mayMove: moves < parameters.maxMoves }, world);
    const type = change?.effects?.[0]?.type;
    const backsOff = type === "start" && world.now < (named(world.state.held ?? {}, id)?.until ?? -Infinity);
    if (change === undefined || backsOff || (free === 0 && needsWorker(type))) continue;
    changes.push(change);
    if (type === undefined) continue;
    begun.push(id);
    if (type !== "report" && needsWorker(type)) free -= 1;
    if (type === "move") moves += 1;
  }
  return [...changes, { state: { begun } }];
}

/** This node's guests that have no operation yet, in the order of their turns. */
function availableGuests({ view, state }: World): (readonly [string, LrmGuestView])[] {
  return inOrder(view.guests).flatMap((id) => {
    const guest = named(view.guests, id);
    const isBusy = named(view.work, id) !== undefined || state.begun.includes(id);
    return guest?.node === view.node && !isBusy ? [[id, guest] as const] : [];
  });
}

/** How long an isolated host delays all failovers to finish the move of a stopped guest. */
const LAST_MOVE: Milliseconds = 60_000;

/**
 * Aborts a guest's move to another node if:
 * - the CRM has replaced the command;
 * - the whole cluster shuts down;
 * - it is a live migration, and this host must stop its guests;
 * - this host must stop the guest, which still runs: copying its disks could delay all failovers for hours. An isolated
 *   host must stop only its HA guests; or
 * - this host is isolated, and the move of a stopped HA guest has failed or is overdue. Until then it continues,
 *   because it may be the only transfer of the guest's last writes.
 */
export function giveUpMoves(world: World): readonly Change[] {
  const { view, state } = world;
  const endsAll = endsGuests(world);
  const { isolation } = state;
  return Object.keys(view.work)
    .sort()
    .filter((id) => {
      const work = named(view.work, id);
      if (work?.action !== "move" || work.outcome !== undefined) return false;
      const guest = named(view.guests, id);
      if (guest?.command.uid !== work.uid || clusterGoesDown(world)) return true;
      if (work.mode === "live") return endsAll || isolation !== undefined;
      if (isolation === undefined || guest.withoutHa !== undefined) return endsAll && guest.running === true;
      return guest.running === true || work.awaitsRetry === true || world.now - isolation.since >= LAST_MOVE;
    })
    .map((guest) => ({ effects: [{ type: "giveUpMove", guest }] }));
}

/** Sorts guest names by descending priority, then by name. */
function inOrder(guests: Readonly<Record<string, LrmGuestView>>): readonly string[] {
  const priorityOf = (id: string): number => named(guests, id)?.priority ?? 0;
  return Object.keys(guests)
    .sort()
    .sort((a, b) => priorityOf(b) - priorityOf(a));
}

function mayBegin(world: World): boolean {
  const { view, state } = world;
  const isServing = state.mode === "Active" || state.mode === "Maintenance";
  return mayAct(world) && isServing && !view.disarmed;
}

/** The input for executing one guest's command. `mayMove` is false if too many guests are already migrating. */
interface Case {
  readonly id: string;
  readonly guest: LrmGuestView;
  readonly mayMove: boolean;
}

type Command = (asked: Case, world: World, ended: Outcome | undefined) => Change | undefined;

const COMMANDS: Readonly<Partial<Record<DecidedState, Command>>> = {
  Started: keepRunning,
  RequestStop: stopOnce,
  RequestStartBalance: moveUnlessItRuns,
  Migrate: move,
  Relocate: move,
};

function planCommand(asked: Case, world: World): Change | undefined {
  const { id, guest } = asked;
  const { state, command, owner, running, withoutHa = "Always" } = guest;
  const isAtRest = state === "Started" || state === "Stopped";
  if (isAtRest && running === false && startsWithHost(id, world)) return start(asked);
  if (state === "Stopped") return keepStopped(asked, world);
  const isKeptRunning = state === "Started" && withoutHa === "Always";
  if (guest.isSettled && !isKeptRunning) return undefined;
  const done = named(world.state.done, id);
  const ended = done?.uid === command.uid ? done.outcome : undefined;
  if (state === "Error") return reportError(asked, ended);
  if (ended !== undefined && !(isKeptRunning && ended === "Ok")) return undefined;
  return owner === world.view.node ? carryOut(asked, world, ended) : refuseUnbound(asked, world);
}

function carryOut(asked: Case, world: World, ended: Outcome | undefined): Change | undefined {
  const { state, lock, running } = asked.guest;
  // Defer a CRM command while the guest is locked, as by a backup, unless it only asks a running guest to run.
  const isLocked = lock !== undefined && !(state === "Started" && running === true);
  return isLocked ? undefined : COMMANDS[state]?.(asked, world, ended);
}

/** Refuses the command for a guest that is bound to another node. */
function refuseUnbound({ id, guest }: Case, world: World): Change | undefined {
  const { state, command, owner, running } = guest;
  // The cache may show a command before the Guest's new `status.nodeName`, as after a live migration. Wait for it.
  const mayBeBoundSoon = state === "Started" || state === "RequestStop" || running !== false;
  if (COMMANDS[state] === undefined || mayBeBoundSoon) return undefined;
  const events = [lrmEvent("refused", id, { reason: "wrong-node" })];
  return { events, ...answer(id, command.uid, "WrongNode", world, `the guest belongs to node ${owner}`) };
}

/** Emits an event for a guest in the state `Error`. Marks its command as ended, so the event is not repeated. */
function reportError({ id, guest }: Case, ended: Outcome | undefined): Change | undefined {
  if (ended === "TryAgain") return undefined;
  const { uid } = guest.command;
  return { events: [lrmEvent("notify.error-state", id, {})], ended: { guest: id, uid, outcome: "TryAgain" } };
}

function keepStopped(asked: Case, world: World): Change | undefined {
  const { running, withoutHa = "Halted" } = asked.guest;
  // A host's shutdown stops each guest once. Repeated stops that fail would never let it end.
  return running === true && withoutHa === "Halted" && !endsGuests(world) ? stop(asked) : undefined;
}

function keepRunning(asked: Case, world: World, ended: Outcome | undefined): Change | undefined {
  const { id, guest } = asked;
  const { running, command } = guest;
  const { watchdog } = world.view;
  const isGuarded = watchdog.armed || guest.withoutHa !== undefined;
  // Stop a guest that systemd keeps restarting after crashes, so that the LRM's own crash handling applies.
  if (running === true && guest.failure !== undefined && guest.lock === undefined && !isOnDemand(guest.withoutHa))
    return stop(asked);
  // Report Ok for a running HA guest only once the watchdog is armed. If this host is lost later, the CRM relies on the
  // watchdog to have ended the guest.
  if (running === true) return ended === undefined && isGuarded ? answer(id, command.uid, "Ok", world) : undefined;
  if (running === "unknown" || world.state.shutdownPlan === "stop" || waitsForItsTurn(id, world)) return undefined;
  // Start no guest during a host shutdown: systemd would refuse, and the failure would count against `maxRestarts`.
  if (hostGoesDown(world)) return undefined;
  return isGuarded ? start(asked) : refuseUnguarded(id, command.uid, world);
}

function start({ id, guest: { command } }: Case): Change {
  return {
    events: [lrmEvent("start.begin", id, {})],
    effects: [{ type: "start", guest: id, uid: command.uid, ...(command.data && { data: command.data }) }],
  };
}

/**
 * Fails an HA guest's start if the watchdog cannot be armed, so that the CRM tries another node. Returns undefined
 * while arming may still succeed, which makes the start wait.
 */
function refuseUnguarded(id: string, uid: string, world: World): Change | undefined {
  const { problem } = world.view.watchdog;
  if (problem === undefined || !hasArmingTimedOut(world)) return undefined;
  const message = `WatchdogUnavailable: ${problem}`;
  return { events: [lrmEvent("start.fail", id, { message })], ...answer(id, uid, "Failed", world, message) };
}

function stopOnce(asked: Case, world: World): Change | undefined {
  const { id, guest } = asked;
  if (guest.running !== false) return stop(asked);
  // Delay reporting an HA guest's stop until the watchdog is armed, so that the guest is recorded as protected by it.
  // If this host is lost later, the CRM relies on a watchdog reset only for guests with that record.
  const mayAnswer = world.view.watchdog.armed || guest.withoutHa !== undefined || hasArmingTimedOut(world);
  return mayAnswer ? answer(id, guest.command.uid, "Ok", world) : undefined;
}

function stop({ id, guest }: Case): Change {
  const { uid, stopTimeoutSeconds } = guest.command;
  const timeout = guest.state === "RequestStop" ? stopTimeoutSeconds : undefined;
  const limit = timeout === undefined ? {} : { timeoutSeconds: timeout };
  return {
    events: [lrmEvent("stop.begin", id, timeout === undefined ? {} : { timeout })],
    effects: [{ type: "stop", guest: id, uid, why: "command", ...limit }],
  };
}

function moveUnlessItRuns(asked: Case, world: World): Change | undefined {
  const { id, guest } = asked;
  if (guest.running !== true) return move(asked, world);
  const events = [lrmEvent("move.skipped", id, { reason: "already-running" })];
  return { events, ...answer(id, guest.command.uid, "AlreadyRunning", world) };
}

function move({ id, guest, mayMove }: Case, world: World): Change | undefined {
  const { command, state, canMoveLive, running } = guest;
  const target = guest.target ?? command.target;
  if (!mayMove || target === undefined || endsGuests(world)) return undefined;
  const mode = state === "Migrate" && (canMoveLive || running === false) ? "live" : "restart";
  return {
    events: [lrmEvent("move.begin", id, { mode, target })],
    effects: [{ type: "move", guest: id, uid: command.uid, target, mode }],
  };
}
