/** The orderly shutdown of the agent or its host. The cluster's shutdown policy decides what happens to the guests. */
import { named } from "../../../../lib/named.ts";
import type { Change } from "./change.ts";
import { lrmEvent } from "./events.ts";
import { release } from "./lease.ts";
import type { Milliseconds, ShutdownKind, ShutdownPlan, ShutdownPolicy } from "./types.ts";
import { activeGuests, begunWork, forceStops, holdsLease, mayRun, runningHere, type World, workRuns } from "./world.ts";

/** How long a host shutdown waits for the CRM while the host lacks quorum, its Lease or the API server. */
const WITHOUT_CRM: Milliseconds = 20_000;
const PLAN_TIMEOUTS: Readonly<Record<ShutdownPlan, Milliseconds>> = {
  stop: 0,
  freeze: 60_000,
  drain: 540_000,
  "already-drained": 60_000,
};
/** How long a cluster shutdown waits for the CRM to pause HA. The hosts may be running on a battery. */
const CLUSTER_TIMEOUT: Milliseconds = 5_000;
/** How long a host shutdown waits, after its last guest stop has ended, for all guests to be observed as stopped. */
const SETTLES: Milliseconds = 15_000;

/** With the policy `conditional`, guests wait for a rebooting host, and fail over from one that powers off. */
export function choosePlan(kind: ShutdownKind, policy: ShutdownPolicy): ShutdownPlan {
  if (kind === "agent-restart" || policy === "freeze") return "freeze";
  if (policy === "migrate") return "drain";
  if (policy === "failover") return "stop";
  return kind === "reboot" ? "freeze" : "stop";
}

/** When the agent or its host begins to shut down, decides whether to stop the guests, move them, or pause HA. */
export function planShutdown(world: World): readonly Change[] {
  const { view, state, now } = world;
  if (!view.shutdown || state.shutdownPlan !== undefined) return [];
  const { kind, policy } = view.shutdown;
  const chosen = choosePlan(kind, policy);
  const isHost = kind !== "agent-restart";
  const isDrained =
    isHost && state.mode === "Maintenance" && activeGuests(world).length + leavingWithoutHa(world) === 0;
  const plan = isDrained ? "already-drained" : chosen;
  const requested = isHost ? [lrmEvent("shutdown.requested", undefined, { policy })] : [];
  const shown = { op: operation(kind, chosen), plan, ...(isDrained ? { policy } : {}) };
  return [
    {
      events: [...requested, lrmEvent("shutdown.plan", undefined, shown)],
      state: { shutdownPlan: plan, shutdownSince: now, shutdownHeardAt: now },
    },
  ];
}

/** Whether the host is shutting down, rather than only the agent restarting. */
export function hostGoesDown({ view }: World): boolean {
  return view.shutdown !== undefined && view.shutdown.kind !== "agent-restart";
}

/** Whether a host shutdown has reached the stage of stopping the guests, after which none is moved. */
export function endsGuests(world: World): boolean {
  const { shutdownPlan: plan } = world.state;
  if (!hostGoesDown(world)) return false;
  return clusterGoesDown(world) || (plan !== undefined && waitedFor(plan, world) === 0);
}

export function clusterGoesDown({ view }: World): boolean {
  return view.shutdown?.cluster !== undefined;
}

const EXIT: Change = {
  events: [lrmEvent("role.exit", undefined, {})],
  effects: [{ type: "exit" }],
  state: { exited: true },
};

/** Advances a shutdown: waits for the CRM, stops guests where required, and finally lets the agent exit. */
export function shutDown(world: World): readonly Change[] {
  const { shutdownPlan: plan } = world.state;
  if (plan === undefined) return [];
  return hostGoesDown(world) ? endHost(plan, world) : endAgent(plan, world);
}

/** Advances the agent's exit on a host that stays up. */
function endAgent(plan: ShutdownPlan, world: World): readonly Change[] {
  const { epoch, mode } = world.state;
  if (epoch === undefined) return mode === "Idle" && !workRuns(world) ? [EXIT] : [];
  if (!holdsLease(world) || !world.view.quorate) {
    const guests = runningHere(world.view).length;
    return guests === 0 ? [EXIT] : [{ events: [lrmEvent("role.stop-blocked", undefined, { guests, repeats: true })] }];
  }
  if (plan !== "stop" && activeGuests(world).length > 0) return [];
  const stops = stopsGuests(plan, world);
  const stopping = stops ? stopGuests(world) : [];
  if (stopping.length > 0 || workRuns(world)) return stopping;
  // Release the Lease and disarm the watchdog only if HA is paused (`Freeze`) for every HA guest that still runs here.
  const isKept = (id: string) => !stops && plan === "freeze" && named(world.view.guests, id)?.state === "Freeze";
  // An expiring watchdog cannot be closed, and the next agent could not acquire a released Lease.
  const mayRelease = !world.view.watchdog.expiring && runningHere(world.view).every(isKept);
  return mayRelease ? [...release("shutdown", world), EXIT] : [EXIT];
}

/** Whether a shutdown stops the guests. If HA is only paused (`freeze`), they keep running through an agent restart. */
function stopsGuests(plan: ShutdownPlan, { view }: World): boolean {
  return plan === "stop" || (plan === "freeze" && view.shutdown?.kind !== "agent-restart");
}

/**
 * Advances a host shutdown: waits a limited time for the CRM to move the guests or pause their HA, then stops the
 * remaining ones. If an HA guest does not stop, the watchdog stays armed, and resets the host after corosync exits.
 */
function endHost(plan: ShutdownPlan, world: World): readonly Change[] {
  const { view, state, now } = world;
  const hasContact = holdsLease(world) && view.quorate && view.storeReadable;
  const contactAt = hasContact ? now : (state.shutdownHeardAt ?? now);
  const contactChanges: readonly Change[] = hasContact ? [{ state: { shutdownHeardAt: now } }] : [];
  const waitsFor = waitedFor(plan, world);
  const waited = now - (state.shutdownSince ?? now);
  const timeout = clusterGoesDown(world) ? CLUSTER_TIMEOUT : PLAN_TIMEOUTS[plan];
  const { waiting = [], isOverdue = false } = view.shutdown?.cluster ?? {};
  // A host that learns of a cluster shutdown late needs the remaining time to replicate its guests' last writes.
  if (waitsFor > 0 && !isOverdue && waited < timeout && now - contactAt < WITHOUT_CRM) return contactChanges;

  const given = { plan, guests: waitsFor, heard: hasContact };
  const givenUp: readonly Change[] =
    waitsFor === 0
      ? []
      : [{ events: [lrmEvent("shutdown.given-up", undefined, given)], state: { shutdownGivenUp: true } }];
  const stopping = stopGuests(world);
  const forced: readonly Change[] = isOverdue ? [{ effects: forceStops(Object.keys(view.work), world) }] : [];
  // A guest whose move or start has just ended is stopped in the next step.
  const pending = [...waiting, ...Object.keys(view.work).filter((id) => named(view.work, id)?.action !== "stop")];
  const isStopping = stopping.length > 0 || workRuns(world) || runningHere(view, pending).length > 0;
  return [
    ...contactChanges,
    ...givenUp,
    ...forced,
    ...stopping,
    ...(isStopping ? [] : exitWithHost(mustKeepLease(plan, world), world)),
  ];
}

/** The number of guests that the CRM has yet to move away, or pause HA for, before this host shuts down. */
function waitedFor(plan: ShutdownPlan, world: World): number {
  const { shutdownGivenUp, epoch } = world.state;
  if (plan === "stop" || shutdownGivenUp === true) return 0;
  const others = plan === "drain" && epoch !== undefined ? leavingWithoutHa(world) : 0;
  return others + (epoch !== undefined || mayRun(world).length > 0 ? activeGuests(world).length : 0);
}

/** How many guests without HA the CRM has yet to move off this node before its host shuts down. */
function leavingWithoutHa({ view }: World): number {
  return Object.values(view.guests).filter(({ node, state, withoutHa }) => {
    const leaves = state === "Migrate" || state === "Relocate" || (state === "Started" && withoutHa !== "Unset");
    return node === view.node && withoutHa !== undefined && leaves;
  }).length;
}

/**
 * Whether the guests are to wait for this host's return, but the CRM has not paused their HA yet. Releasing the Lease
 * would then trigger their failover.
 */
function mustKeepLease(plan: ShutdownPlan, world: World): boolean {
  if (clusterGoesDown(world)) return true;
  return plan === "freeze" && (world.state.shutdownGivenUp === true || waitedFor(plan, world) > 0);
}

/** Ends a host shutdown. If all HA guests have stopped, disarms the watchdog and releases the Lease. */
function exitWithHost(keepsLease: boolean, world: World): readonly Change[] {
  const { view, state, before, now } = world;
  const guests = mayRun(world).length;
  if (guests > 0) {
    const shutdownStoppedAt = state.shutdownStoppedAt ?? now;
    const settles: Change = { state: { shutdownStoppedAt } };
    if (now - shutdownStoppedAt < SETTLES) return [settles];
    return [settles, { events: [lrmEvent("role.stop-blocked", undefined, { guests })] }, EXIT];
  }
  if (view.watchdog.expiring) return [EXIT];
  const isHeld = holdsLease(world);
  if (isHeld && !keepsLease) return [...release("shutdown", world), EXIT];
  const neverHeld = before.epoch === undefined && (view.lease.holder === "none" || view.lease.holder === "self");
  return isHeld || neverHeld ? [{ effects: [{ type: "disarmWatchdog", cause: "shutdown" }] }, EXIT] : [EXIT];
}

/** Stops the HA guests for a shutdown. A host shutdown also stops guests without HA, to replicate their last writes. */
function stopGuests(world: World): readonly Change[] {
  const { view, state } = world;
  const deferred = [...begunWork(world), ...(view.shutdown?.cluster?.waiting ?? [])];
  const running = runningHere(view, hostGoesDown(world) ? Object.keys(view.guests) : undefined).filter(
    (id) => !state.shutdownStops.includes(id) && named(view.work, id) === undefined && !deferred.includes(id),
  );
  const ids = [...running, ...(endsGuests(world) ? stoppedByFailedMove(world) : [])];
  if (ids.length === 0) return [];
  return [
    {
      events: ids.map((id) => lrmEvent("stop.begin", id, {})),
      effects: ids.map((id) => {
        const uid = named(view.guests, id)?.command.uid ?? "";
        return { type: "stop", guest: id, uid, why: "shutdown" };
      }),
      state: { shutdownStops: [...state.shutdownStops, ...ids] },
    },
  ];
}

/** Guests that a cancelled relocation has already stopped. Stopping them again replicates their last writes. */
function stoppedByFailedMove({ view }: World): string[] {
  return Object.entries(view.work).flatMap(([id, { action, outcome }]) => {
    const guest = named(view.guests, id);
    return action === "move" && outcome === "Failed" && guest?.node === view.node && guest.running === false ? id : [];
  });
}

function operation(kind: ShutdownKind, plan: ShutdownPlan): string {
  if (kind === "agent-restart") return kind;
  return plan === "freeze" && kind === "reboot" ? "reboot" : "shutdown";
}
