/**
 * The order in which a host starts its guests after booting. Guests start in groups, called turns. The order is fixed
 * once per boot, when the LRM may first act. Guests that arrive later, as in a failover, do not wait.
 *
 * After a cluster shutdown, the order includes the guests of other hosts.
 *
 * This file only delays starts; commands.ts performs them. An `onBoot` guest starts once in its turn, even if its
 * command requests no start.
 */
import { isOnDemand } from "../../../../crds/index.ts";
import { named } from "../../../../lib/named.ts";
import type { Change } from "./change.ts";
import { lrmEvent } from "./events.ts";
import type { BootGuest, BootOrder, DecidedState, Milliseconds } from "./types.ts";
import { mayAct, type World } from "./world.ts";

/** The next group in the boot order proceeds if no guest of the current one has started for this long. */
const TURN_TIMEOUT: Milliseconds = 120_000;

/** HAResource states of guests that will start after a boot. `Freeze` and `Fence` end when the host returns. */
const ABOUT_TO_START = new Set<DecidedState | undefined>(["RequestStart", "Started", "Freeze", "Fence"]);

/** Whether the guest's start must still wait for guests that precede it in the host's boot order. */
export function waitsForItsTurn(id: string, { state: { boot }, now }: World): boolean {
  if (boot === undefined) return false;
  return boot.turns.slice(now < boot.since ? 0 : 1).some((turn) => turn.includes(id));
}

/** Determines the boot order once, then advances it as guests start. */
export function followBootOrder(world: World): readonly Change[] {
  const { state, view, now } = world;
  const { boot } = state;
  if (view.bound === undefined || boot?.turns.length === 0) return [];
  // Guests start in groups at boot. Keep a group from timing out while no guest can start, as without quorum.
  if (!mayAct(world))
    return boot === undefined || now < boot.since ? [] : [{ state: { boot: { ...boot, since: now } } }];
  if (boot === undefined) return [fixOrder(view.bound, world)];
  return now < boot.since ? [] : resume(boot, world);
}

/** Whether the guest has `spec.onBoot`, and the host's boot order has reached it. */
export function startsWithHost(id: string, world: World): boolean {
  const isInTurn = world.state.boot?.turns[0]?.includes(id) === true && !waitsForItsTurn(id, world);
  return isInTurn && boundGuest(id, world)?.onBoot === true && world.state.shutdownPlan === undefined;
}

/** Sorts the guests into groups that start together, by `startOrder`. A guest with a start delay ends its group. */
function fixOrder(bound: readonly BootGuest[], world: World): Change {
  const place = ({ order = Number.MAX_SAFE_INTEGER }: BootGuest) => order;
  const guests = bound
    .filter(({ id, isRemote, delay }) => isToStart(id, world) || (isRemote && delay > 0))
    .sort((a, b) => place(a) - place(b) || a.vmid - b.vmid);
  const turns: string[][] = [];
  for (const [index, { id, order }] of guests.entries()) {
    const before = guests[index - 1];
    if (before === undefined || before.order !== order || before.delay > 0) turns.push([]);
    turns.at(-1)?.push(id);
  }
  // Guests of other hosts matter only if a local guest waits for them.
  const isLocal = (id: string) => !boundGuest(id, world)?.isRemote;
  const [last = []] = turns.splice(
    Math.max(
      0,
      turns.findLastIndex((turn) => turn.some(isLocal)),
    ),
  );
  if (last.some(isLocal)) turns.push(last.filter(isLocal));
  const events = turns
    .slice(1)
    .flatMap((turn, index) =>
      turn.filter(isLocal).map((id) => lrmEvent("boot.waits", id, { after: turns[index]?.at(-1) ?? "" })),
    );
  return { events, state: { boot: { turns, since: world.now, delayUntil: world.now } } };
}

function resume(boot: BootOrder, world: World): readonly Change[] {
  const { now } = world;
  const [turn = [], ...later] = boot.turns;
  const isAwaited = (id: string) => later.length > 0 && boundGuest(id, world)?.isHeld === true;
  const left = turn.filter((id) => isToStart(id, world) || isAwaited(id));
  const isStuck = left.length === turn.length;
  if (isStuck && (later.length === 0 || now - boot.since < TURN_TIMEOUT)) return [];
  const delays = turn.map((id) => (hasStarted(id, world) && !isAwaited(id) ? (boundGuest(id, world)?.delay ?? 0) : 0));
  const delayUntil = Math.max(boot.delayUntil, now + Math.max(0, ...delays));
  if (!isStuck && left.length > 0) return [{ state: { boot: { turns: [left, ...later], since: now, delayUntil } } }];
  // At boot, guests start in groups. If a group times out, move its unstarted `spec.onBoot` guests to the last group,
  // because nothing else would start them.
  const again = left.filter((id) => boundGuest(id, world)?.onBoot === true && !isAwaited(id));
  const turns = again.length === 0 ? later : [...later.slice(0, -1), [...(later.at(-1) ?? []), ...again]];
  const events = left.map((id) => lrmEvent("boot.passed-over", id, { seconds: TURN_TIMEOUT / 1000 }));
  return [{ events, state: { boot: { turns, since: delayUntil, delayUntil } } }];
}

function isToStart(id: string, world: World): boolean {
  const guest = boundGuest(id, world);
  if (guest === undefined || hasStarted(id, world)) return false;
  if (guest.isRemote) return true;
  const { state, withoutHa } = named(world.view.guests, id) ?? {};
  if (guest.onBoot) {
    const { outcome = "TryAgain" } = named(world.view.work, id) ?? {};
    return outcome === "TryAgain" && (state === "Started" || state === "Stopped");
  }
  if (withoutHa !== undefined) return !isOnDemand(withoutHa) && ABOUT_TO_START.has(state);
  return !world.view.disarmed && ABOUT_TO_START.has(state);
}

/** Whether the guest has finished starting. While a start operation is in progress, a running process is not enough. */
function hasStarted(id: string, world: World): boolean {
  const work = named(world.view.work, id);
  return work?.action === "start" ? work.outcome === "Ok" : boundGuest(id, world)?.running === true;
}

function boundGuest(id: string, { view }: World): BootGuest | undefined {
  return view.bound?.find((guest) => guest.id === id);
}
