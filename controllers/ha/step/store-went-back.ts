/**
 * Handles an etcd restore, after which the recorded guest locations may be stale. Nothing is started, moved or
 * recovered until every node has reported its guests or is confirmed off. The records are then corrected to match.
 */
import { isOnDemand } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import type { AnyChange, Change, GuestChange } from "./change.ts";
import { dataOn, hasNewest, holderOfNewest } from "./data.ts";
import { isSuspended } from "./disarm.ts";
import { haEvent } from "./events.ts";
import type {
  CrmEffect,
  DecidedState,
  GuestRecord,
  GuestView,
  Milliseconds,
  NodeView,
  StoreWentBackRecord,
} from "./types.ts";
import type { World } from "./world.ts";

/** If an agent still reports an etcd restore this long after the CRM handled it, the CRM handles it again. */
const EVENT_REPEAT_INTERVAL = 60_000;
/** How long to wait for agents to report their disks again after an etcd restore. */
const REPORT_GRACE = 10_000;

/** Advances the handling of an etcd restore; undefined if there is none. Meanwhile the CRM must decide nothing else. */
export function handleStoreWentBack(world: World): readonly AnyChange[] | undefined {
  const { view, now } = world;
  const { storeWentBack: known, settledAt, settledReturns } = world.cluster;
  // An agent that detects an etcd restore starts no guests until the CRM acknowledges it. The agent may miss the
  // acknowledgement, so repeat the handling periodically while a member still reports the restore. Other
  // agents cannot resume, so a repetition for them would only discard the confirmations of absent hosts.
  const isMissed = Object.values(view.nodes).some(({ member, reportsRestore }) => member && reportsRestore);
  const isRepeatDue = known === undefined && isMissed && now - settledAt >= EVENT_REPEAT_INTERVAL;
  const signs = (view.storeWentBack ?? []).filter((each) => isRepeatDue || !settledReturns.includes(each));
  if (known === undefined) {
    if (signs.length === 0) return undefined;
    const begun: StoreWentBackRecord = { since: now, waitsFor: "all objects are being read again", signs };
    const event = haEvent("store.went-back", undefined, { by: signs.join(", ") });
    return [{ cluster: { storeWentBack: begun }, events: [event] }];
  }
  const record = withSigns(known, signs, now);
  const waitsFor = firstWaitedFor(record.since, world);
  const effects = leasesOfMembers(world);
  if (waitsFor === undefined) return [{ effects }, ...settle(world)];
  const isSame = waitsFor === record.waitsFor;
  return [{ cluster: { storeWentBack: isSame ? record : { ...record, waitsFor } }, effects }];
}

/**
 * Adds new evidence of an etcd restore. A second restore makes the Leases stale again, so the CRM restarts its wait for
 * all nodes to list their guests.
 */
function withSigns(known: StoreWentBackRecord, seen: readonly string[], now: Milliseconds): StoreWentBackRecord {
  const { signs, since } = known;
  if (seen.every((each) => signs?.includes(each))) return known;
  return { ...known, since: signs === undefined ? since : now, signs: [...new Set([...(signs ?? []), ...seen])] };
}

/**
 * After an etcd restore, releases the Leases that the CRM holds for corosync members, so that their agents can report
 * which guests run. This is safe: agents start no guest while the condition StoreWentBack is True.
 */
function leasesOfMembers({ view }: World): readonly CrmEffect[] {
  return Object.entries(view.nodes)
    .filter(([, { lease, member }]) => lease === "crm" && member)
    .map(([node]) => ({ type: "releaseLease", node }));
}

function firstWaitedFor(since: Milliseconds, world: World): string | undefined {
  const [stranger] = world.view.strangers ?? [];
  if (stranger !== undefined)
    return `node ${stranger} is in the hosts' corosync configuration and has no ClusterNode, so guests may run on it: apply its ClusterNode again`;
  // The wait for a node that never joined has no remedy, so it must not hide one that has.
  const isUnjoined = (name: string) => Number(named(world.view.nodes, name)?.joined === "Never");
  const names = Object.keys(world.view.nodes).sort();
  for (const name of names.sort((a, b) => isUnjoined(a) - isUnjoined(b))) {
    const waitsFor = waitedForOf(name, since, world);
    if (waitsFor !== undefined) return waitsFor;
  }
  const hasIdleDisks = Object.values(world.view.guests).some(({ data, runsOn }) => data && !runsOn);
  return hasIdleDisks && world.now - since < REPORT_GRACE ? "the nodes are reporting their disks again" : undefined;
}

/** Why HA waits for this node after an etcd restore. Undefined once it has listed its guests or is confirmed off. */
function waitedForOf(name: string, since: Milliseconds, world: World): string | undefined {
  const node = named(world.view.nodes, name);
  if (node === undefined) return undefined;
  // An agent without quorum lists its guests in a released Lease, and its host cannot be confirmed off.
  if (node.member || node.agentAlive || node.spokeAt !== undefined) return awaitedReport(name, node, since, world);
  if (node.fence.confirmedOff === true) return undefined;
  // The members' reports may yet show that the node joined after the backup.
  if (node.joined === "Never" && node.fenceTime !== undefined)
    return world.now - since < node.fenceTime ? `node ${name} is not there, and may have joined since` : undefined;
  // No timeout helps: the restore may have erased a disarm, a move or a whole Guest. `confirm-off` needs a Lease.
  const remedy = node.joined
    ? "delete its ClusterNode, as docs/how-to/cluster.md#a-dead-node describes"
    : `confirm that: kubectl quorate confirm-off ${name}`;
  return `node ${name} is not there, and guests may run on it without a watchdog, or have their newest data only there. Bring the node back, or make sure that it is off and ${remedy}`;
}

function awaitedReport(name: string, node: NodeView, since: Milliseconds, { now }: World): string | undefined {
  if (node.spokeAt === undefined || node.spokeAt <= since)
    return `the agent of node ${name} has yet to renew its Lease; if this lasts for minutes, restart the agent, or power the host off`;
  if (!node.member && !node.agentAlive && now - since < (node.fenceTime ?? 0))
    return `node ${name} has no quorum, and may yet rejoin`;
  return node.guests === undefined
    ? `the agent of node ${name} does not report which guests run there; update it, or power the host off`
    : undefined;
}

function settle(world: World): readonly AnyChange[] {
  const { view, now } = world;
  const settled = { storeWentBack: undefined, settledReturns: view.storeWentBack ?? [], settledAt: now };
  return [
    ...world.guests.ids.map((id) => adoptReportedState(id, world)),
    { cluster: settled, events: [haEvent("store.settled", undefined, {})] },
  ];
}

/** The node for a stopped guest after an etcd restore: one with its newest data, or else its bound node. */
function nodeOfStopped(guest: string, { owner, ranOn = owner }: GuestView, world: World): string {
  // The state of a node dates from the backup, so any member counts.
  const members = Object.keys(world.view.nodes).filter((node) => named(world.view.nodes, node)?.member);
  const nodes = [owner, ranOn, holderOfNewest(guest, world), ...members.sort()];
  return nodes.find((node) => node !== undefined && hasNewest(guest, node, world)) ?? owner;
}

/** States that a guest keeps when its node is corrected after an etcd restore. */
const STAYS = new Set<DecidedState>(["Error", "Freeze"]);
/** States of a move or failover in progress, which are obsolete after an etcd restore. */
const UNDER_WAY = new Set<DecidedState>(["Fence", "Recovery", "Migrate", "Relocate", "RequestStartBalance"]);

/**
 * After an etcd restore, corrects the CRM's state of a guest to where agents see it running. Always issues a new
 * command, because the stored command, its result and the watchdog state date from the backup.
 */
function adoptReportedState(guest: string, world: World): GuestChange {
  const asked = { guest, record: { guarded: false }, reissuesCommand: true, data: { newest: true } } as const;
  const record = world.guests.get(guest);
  const view = named(world.view.guests, guest);
  if (record === undefined) return asked;
  if (view === undefined) return { ...asked, ...locateWithoutGuest(guest, record, world) };
  if (isOnDemand(view.withoutHa)) return adoptOnDemand(guest, view, world);
  const [node, ...others] = view.runsOn ?? [];
  if (node === undefined) return { ...asked, ...adoptStopped(guest, record, view, world) };
  if (others.length === 0) return { ...asked, ...adoptRunning(guest, node, record, view) };
  const events = [haEvent("guest.runs-twice", guest, { nodes: [node, ...others].join(", ") })];
  return record.state === "Error" ? { ...asked, events } : { ...asked, events, to: "Error" };
}

/** Records a manually controlled guest as the agents report it. Its restored command must not be executed. */
function adoptOnDemand(guest: string, view: GuestView, world: World): GuestChange {
  const [node, ...others] = view.runsOn ?? [];
  const on = others.length > 0 ? view.owner : (node ?? nodeOfStopped(guest, view, world));
  const to = view.runsOn?.includes(on) === true ? "Started" : "Stopped";
  const record = { node: on, desiredState: to } as const;
  return { guest, to, observed: true, data: { newest: true }, record, ...(on !== view.owner && { bind: on }) };
}

function adoptStopped(guest: string, record: GuestRecord, view: GuestView, world: World): Change {
  const data = dataOn(guest, record.node, world);
  const hasRunElsewhere = data?.is === "Older" && data.isOutdated === true;
  // An etcd restore may bind a guest to a node with outdated disks. State `RequestStart` chooses its node again.
  const wouldStart = view.requested === "Started" && !STAYS.has(record.state);
  // A move writes the HAResource and the Guest in turn, so the backup may contain only one of these writes.
  // `Recovery` follows the Guest by itself, and users may rebind guests while HA is suspended.
  const keepsBinding = record.withoutHa || ["Error", "Recovery"].includes(record.state) || isSuspended(world);
  const isTorn = view.owner !== record.node && !keepsBinding;
  return { ...(isTorn && { bind: record.node }), ...(hasRunElsewhere && wouldStart && { to: "RequestStart" }) };
}

function adoptRunning(guest: string, node: string, record: GuestRecord, view: GuestView): Change {
  const bound = view.owner === node ? {} : { bind: node };
  if (record.node === node && !UNDER_WAY.has(record.state)) return bound;
  return {
    ...bound,
    events: [haEvent("guest.believed", guest, { node, was: record.node })],
    to: STAYS.has(record.state) ? record.state : view.requested === "Started" ? "Started" : "RequestStop",
    record: { guarded: false, node },
    shown: { node },
  };
}

/** Corrects the node of a running guest whose Guest is deleted or unbound. A stale node would block its adoption. */
function locateWithoutGuest(guest: string, { node: was, state }: GuestRecord, { view }: World): Change | undefined {
  const [node, ...others] = view.withoutGuest?.get(guest) ?? [];
  if (node === undefined || node === was || others.length > 0) return undefined;
  const events = [haEvent("guest.believed", guest, { node, was })];
  return { events, to: STAYS.has(state) ? state : "Started", record: { guarded: false, node }, shown: { node } };
}
