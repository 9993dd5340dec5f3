/**
 * What to do when the store went back in time (etcd was restored from a backup). Its word on where guests run may be
 * out of date. So nothing is started, moved or recovered until every node has said what runs on it, or can no longer
 * run anything. Then the records follow what really runs.
 */
import { isOnDemand } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import type { AnyChange, GuestChange } from "./change.ts";
import { dataOn, hasNewest, holderOfNewest } from "./data.ts";
import { haEvent } from "./events.ts";
import type { CrmEffect, DecidedState, GuestView, Milliseconds, StoreWentBackRecord } from "./types.ts";
import type { World } from "./world.ts";

/**
 * Agents normally go on a few seconds after this is settled. An agent that still waits after this time is told again.
 */
const EVENT_REPEAT_INTERVAL = 60_000;
/** Agents report their disks anew when they hear of the return. */
const REPORT_GRACE = 10_000;

/** @returns undefined: the store did not go back. Otherwise nothing else may be decided in this step. */
export function handleStoreWentBack(world: World): readonly AnyChange[] | undefined {
  const { view, now } = world;
  const { storeWentBack: known, settledAt, settledReturns } = world.cluster;
  // An agent that still reports the return has not heard that it is settled, and waits. So it is told once more.
  const isUnheard = now - settledAt >= EVENT_REPEAT_INTERVAL;
  const signs = (view.storeWentBack ?? []).filter((each) => isUnheard || !settledReturns.includes(each));
  if (known === undefined) {
    if (signs.length === 0) return undefined;
    const begun: StoreWentBackRecord = { since: now, waitsFor: "all objects are being read again", signs };
    const told = haEvent("store.went-back", undefined, { by: signs.join(", ") });
    return [{ cluster: { storeWentBack: begun }, events: [told] }];
  }
  const record = withSigns(known, signs, now);
  const waitsFor = firstWaitedFor(record.since, world);
  const effects = leasesOfMembers(world);
  if (waitsFor === undefined) return [{ effects }, ...settle(world)];
  const isSame = waitsFor === record.waitsFor;
  return [{ cluster: { storeWentBack: isSame ? record : { ...record, waitsFor } }, effects }];
}

/**
 * The store may go back a second time. Then everything begins anew: a Lease that came out of a backup is not a report
 * of its agent.
 */
function withSigns(known: StoreWentBackRecord, seen: readonly string[], now: Milliseconds): StoreWentBackRecord {
  const { signs, since } = known;
  if (seen.every((each) => signs?.includes(each))) return known;
  return { ...known, since: signs === undefined ? since : now, signs: [...new Set([...(signs ?? []), ...seen])] };
}

/**
 * An agent cannot report while the CRM holds its Lease. So it gets the Lease back now. It starts nothing before all is
 * settled.
 */
function leasesOfMembers({ view }: World): readonly CrmEffect[] {
  return Object.entries(view.nodes)
    .filter(([, { lease, member }]) => lease === "crm" && member)
    .map(([node]) => ({ type: "releaseLease", node }));
}

function firstWaitedFor(since: Milliseconds, world: World): string | undefined {
  const [stranger] = world.view.strangers ?? [];
  if (stranger !== undefined)
    return `node ${stranger} is a member and has no ClusterNode, so nobody knows what runs there: apply its ClusterNode again`;
  for (const name of Object.keys(world.view.nodes).sort()) {
    const waitsFor = waitedForOf(name, since, world);
    if (waitsFor !== undefined) return waitsFor;
  }
  const hasIdleDisks = Object.values(world.view.guests).some(({ data, runsOn }) => data && !runsOn);
  return hasIdleDisks && world.now - since < REPORT_GRACE ? "the nodes are reporting their disks again" : undefined;
}

/**
 * What this node is waited for. Undefined: it has said what runs on it, or it has been away for so long that nothing
 * does.
 */
function waitedForOf(name: string, since: Milliseconds, world: World): string | undefined {
  const node = named(world.view.nodes, name);
  if (node === undefined) return undefined;
  if (node.member || node.agentAlive) {
    if (node.spokeAt === undefined || node.spokeAt <= since)
      return `the agent of node ${name} has not renewed its Lease since; check it, or power the host off`;
    return node.guests === undefined
      ? `the agent of node ${name} does not report which guests run there; update it, or power the host off`
      : undefined;
  }
  // A person confirmed that the host is off, after the restore. Under a quorum override there is no other proof.
  if (node.fence.confirmedOff === true) return undefined;
  // In the backup, the Lease may look as if it was given back in order. So only the time since the restore counts.
  const { overriddenAt = since } = world.view;
  const away = world.now - Math.max(since, overriddenAt, world.nodes.get(name)?.lastOnline ?? since);
  const { fenceTime } = node;
  if (fenceTime === undefined || away < fenceTime)
    return `node ${name} is not there, and is not proven off: guests may run on it`;
  if (node.lease === "agent" && !node.fence.proven)
    return `node ${name} is not there, and its Lease and the reports do not prove it off yet`;
  const guest = unaccountedWithoutHa(world);
  return (
    guest &&
    `node ${name} is not there, and "${guest}", which no watchdog guards, may have moved to it after the backup. Bring the node back, or make sure that it is off and confirm that: kubectl quorate confirm-off ${name}`
  );
}

/** A guest without HA that no node reports, and that a member could start. */
function unaccountedWithoutHa({ view }: World): string | undefined {
  return Object.keys(view.guests)
    .sort()
    .find((id) => {
      const { withoutHa, runsOn, owner = "" } = named(view.guests, id) ?? {};
      return withoutHa !== undefined && runsOn === undefined && named(view.nodes, owner)?.member === true;
    });
}

function settle(world: World): readonly AnyChange[] {
  const { view, now } = world;
  const settled = { storeWentBack: undefined, settledReturns: view.storeWentBack ?? [], settledAt: now };
  return [
    ...world.guests.ids.map((id) => adoptReportedState(id, world)),
    { cluster: settled, events: [haEvent("store.settled", undefined, {})] },
  ];
}

/** A stopped guest belongs to the host with its newest disks, before that host fixes its boot order. */
function nodeOfStopped(guest: string, { owner, ranOn = owner }: GuestView, world: World): string {
  if (hasNewest(guest, owner, world)) return owner;
  return hasNewest(guest, ranOn, world) ? ranOn : (holderOfNewest(guest, world) ?? owner);
}

/** A guest in one of these states keeps the state, on the node where it runs. */
const STAYS = new Set<DecidedState>(["Error", "Freeze"]);
/** These states say that the guest is moving or that its node is lost. That is no longer true. */
const UNDER_WAY = new Set<DecidedState>(["Fence", "Recovery", "Migrate", "Relocate", "RequestStartBalance"]);

/**
 * The record of a guest follows where it really runs. All agents get new commands: their recorded answers, the
 * armed watchdogs in them, and any choice of a copy are from the time of the backup.
 */
function adoptReportedState(guest: string, world: World): GuestChange {
  const asked = { guest, record: { guarded: false }, reissuesCommand: true, data: { newest: true } } as const;
  const record = world.guests.get(guest);
  const view = named(world.view.guests, guest);
  const [node, ...others] = view?.runsOn ?? [];
  if (record !== undefined && view !== undefined && isOnDemand(view.withoutHa)) {
    // A command from the backup is not carried out. The record says what the guest does.
    const on = others.length > 0 ? view.owner : (node ?? nodeOfStopped(guest, view, world));
    const to = view.runsOn?.includes(on) === true ? "Started" : "Stopped";
    return {
      guest,
      to,
      observed: true,
      data: asked.data,
      record: { node: on, desiredState: to },
      ...(on !== view.owner && { bind: on }),
    };
  }
  if (record === undefined || view === undefined) return asked;
  if (node === undefined) {
    const data = dataOn(guest, record.node, world);
    const hasRunElsewhere = data?.is === "Older" && data.isOutdated === true;
    // The start is decided anew, with a look at the data.
    const wouldStart = view.requested === "Started" && !STAYS.has(record.state);
    return hasRunElsewhere && wouldStart ? { ...asked, to: "RequestStart" } : asked;
  }
  if (others.length > 0) {
    const events = [haEvent("guest.runs-twice", guest, { nodes: [node, ...others].join(", ") })];
    return record.state === "Error" ? { ...asked, events } : { ...asked, events, to: "Error" };
  }
  const bound = view.owner === node ? asked : { ...asked, bind: node };
  if (record.node === node && !UNDER_WAY.has(record.state)) return bound;
  return {
    ...bound,
    events: [haEvent("guest.believed", guest, { node, was: record.node })],
    to: STAYS.has(record.state) ? record.state : view.requested === "Started" ? "Started" : "RequestStop",
    record: { guarded: false, node },
    shown: { node },
  };
}
