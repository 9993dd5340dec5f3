/**
 * Decides Migrations with `spec.force`, which start a lost node's guest from the target's copy. The lost node must
 * still be proven off: by the usual fence for an HA guest, and by a user or a fence device for any other. Pure.
 */
import { dataByNode, type Guest, type Migration, type NodeData, UNKNOWN_TIME } from "../../crds/index.ts";
import { leaseEpoch } from "../../lib/kube/index.ts";
import { named } from "../../lib/named.ts";
import { reportsIn } from "./live-moves.ts";
import {
  arrivedWithoutHa,
  atTarget,
  failed,
  inError,
  type MigrationVerdict,
  objection,
  refusal,
  resourceOf,
  waits,
} from "./migration-verdict.ts";
import { type ClusterObjects, leaseOf } from "./objects.ts";
import { takesGuests } from "./readiness.ts";
import { guestsIn } from "./running.ts";
import type { CrmState, CrmView } from "./step/index.ts";
import { confirmsOff } from "./step/index.ts";

export interface ForceFacts {
  readonly objects: ClusterObjects;
  readonly state: CrmState;
  readonly view: CrmView;
  readonly wallMs: number;
  /** The leader has observed Leases long enough to identify unresponsive agents. */
  readonly settled: boolean;
}

export interface ForcedVerdict extends MigrationVerdict {
  /** The forced Migration may start the guest on its target. An HA guest still waits until its node is fenced. */
  readonly recovers?: true;
}

/** The maximum of a Migration's `acceptDataAgeSeconds`. Only this value accepts a copy of unknown age. */
const ANY_AGE_SECONDS = 315_360_000;
/**
 * A forced Migration of a guest without HA fails if the guest is not running after this long. The target's agent may be
 * down, or too old to report a result.
 */
const START_MS = 300_000;

/** Evaluates a forced Migration. Call it only for the first unfinished Migration of a guest. */
export function forcedVerdict(migration: Migration, facts: ForceFacts): ForcedVerdict {
  const { objects, state, view, settled } = facts;
  const { guestName: name, targetNodeName: target } = migration.spec;
  const guest = objects.guests.find(({ metadata }) => metadata.name === name);
  const record = named(state.guests, name);
  const source = record?.node ?? guest?.status?.nodeName;
  const impossible = objection(migration, objects);
  if (impossible !== undefined) return impossible;
  if (guest === undefined || source === undefined)
    return failed("GuestNotBound", `"${name}" has no node to be taken from; see its condition Ready`);
  if (source === target) return arrival(migration, facts);
  // A Running Migration has already bound the guest to the target. If the CRM's state (`record`) has the guest on
  // another node, it was moved away again. The cached Guest cannot prove this, as it may be stale.
  const isBack = record !== undefined && migration.status?.state === "Running";
  if (source !== (migration.status?.sourceNodeName ?? source) || isBack)
    return failed("MoveFailed", `"${name}" went to ${source} meanwhile; see kubectl quorate why ${name}`);
  if (!settled || !view.quorate)
    return waits("ClusterNotReady", "it begins when the cluster is quorate, and the controllers know what runs");
  return takeFromSource(migration, guest, source, facts);
}

/** Checks that the source cannot run the guest, and that the target has a copy whose age the user has accepted. */
function takeFromSource(migration: Migration, guest: Guest, source: string, facts: ForceFacts): ForcedVerdict {
  const { state, view } = facts;
  const { guestName: name, targetNodeName: target } = migration.spec;
  const record = named(state.guests, name);
  // A forced Migration normally needs a lost source node. An online source that lacks the guest's data also qualifies.
  const lacksData = record?.state === "Recovery" && dataOn(source, guest, facts)?.is !== "Newest";
  const { member, abandoned } = named(view.nodes, source) ?? {};
  if (member === true && abandoned?.includes(name) !== true && !lacksData)
    return failed(
      "SourceOnline",
      `${source} is a member of the cluster, so no data need be lost; migrate without force`,
    );
  if (!takesGuests(view, target))
    return failed("TargetNotOnline", refusal(migration, { refusal: "target-not-online" }));
  const age = ageOfCopy(migration, guest, facts);
  if (age === undefined)
    return failed(
      "NoCopy",
      `${target} has no copy of all volumes of "${name}"; kubectl quorate why ${name} shows where copies are`,
    );
  return { ...(tooOld(migration, age) ?? withConsent(migration, guest, source, facts)), ageOfDataSeconds: age };
}

/** How old, in seconds, the guest's copy on the target was when the Migration was created. Undefined without a copy. */
function ageOfCopy({ metadata, spec }: Migration, guest: Guest, facts: ForceFacts): number | undefined {
  const data = dataOn(spec.targetNodeName, guest, facts);
  if (data === undefined || !("time" in data)) return undefined;
  if (data.time === UNKNOWN_TIME) return ANY_AGE_SECONDS;
  return Math.max(0, Math.ceil((Date.parse(metadata.creationTimestamp ?? "") - data.time) / 1000));
}

function dataOn(node: string, guest: Guest, { objects, wallMs }: ForceFacts): NodeData | undefined {
  return dataByNode(guest, [node], { ...objects, wallMs }).get(node);
}

function tooOld({ spec }: Migration, age: number): MigrationVerdict | undefined {
  const accepted = spec.force?.acceptDataAgeSeconds ?? 0;
  if (age <= accepted) return undefined;
  const is = age === ANY_AGE_SECONDS ? "was stamped by a clock that was ahead, so it counts as" : "is";
  return failed(
    "DataTooOld",
    `the copy on ${spec.targetNodeName} ${is} ${age}s old, and you accepted ${accepted}s; accept more in a new Migration, or bring the node back`,
  );
}

function withConsent({ metadata, status }: Migration, guest: Guest, source: string, facts: ForceFacts): ForcedVerdict {
  const { objects, state } = facts;
  const { name } = guest.metadata;
  const resource = resourceOf(name, objects);
  if (named(state.guests, name)?.state === "Error") return inError(name);
  if (resource?.spec.state === "Disabled")
    return failed(
      "GuestDisabled",
      `HA recovers no Disabled guest; set HAResource "${name}" to Started or Stopped, and migrate again`,
    );
  if (state.disarm !== undefined) return waits("Disarmed", "HA is disarmed; it begins when HA is armed again");
  if (resource === undefined && named(facts.view.nodes, source) === undefined)
    return failed(
      "SourceRemoved",
      `${source} has no ClusterNode any more, so nobody can confirm that it is off; bind "${name}" to another node by hand, and put it under HA (docs/how-to/failover.md)`,
    );
  const accepted = waits(
    "Accepted",
    `the age of the copy is accepted, and "${name}" is taken from ${source} once that is off`,
  );
  // Move the guest only after the Migration's status records the data loss, which cannot be computed afterwards.
  if (status?.ageOfDataSeconds === undefined) return accepted;
  const unproven = (node: string) =>
    waits(
      "SourceNotProvenOff",
      `"${name}" may still run on ${node}. Make sure that the host is off, then: kubectl quorate confirm-off ${node} -n ${metadata.namespace}`,
    );
  if (resource !== undefined) return { ...unproven(source), recovers: true };
  // The source host may stay powered on if the guest provably does not run there: the host's agent has refused to start
  // it (state `Recovery`), is alive, and does not report it as running.
  const { member, agentAlive, guests } = named(facts.view.nodes, source) ?? {};
  const isRefused = named(state.guests, name)?.state === "Recovery" && member && agentAlive && !guests?.has(name);
  const isOff = isRefused || isConfirmedOff(source, name, facts);
  if (!isOff) return unproven(source);
  // The guest may also be running on the target of an earlier live migration, if that node's agent is down.
  const lost = reportsIn(objects.leases).find(
    ({ guest: moved, node, target }) =>
      moved === name &&
      node === target &&
      node !== source &&
      isAgentDown(node, facts) &&
      !isConfirmedOff(node, name, facts),
  );
  return lost === undefined ? { ...accepted, recovers: true } : unproven(lost.node);
}

function isAgentDown(node: string, { view }: ForceFacts): boolean {
  return named(view.nodes, node)?.agentAlive === false;
}

/**
 * Whether a user or fence device confirmed that the host is off, and it has not held its Lease since. A watchdog
 * timeout or a released Lease is not enough, because guests without HA can keep running through both.
 */
function isConfirmedOff(node: string, guest: string, { objects, view }: ForceFacts): boolean {
  const seen = named(view.nodes, node);
  const lease = leaseOf(node, objects.leases);
  if (seen === undefined || lease === undefined || seen.lease === "agent" || seen.spokeAt !== undefined) return false;
  if (seen.fence.confirmedOff === true) return true;
  // Fencing a node clears the confirmation that it is off, so check whether its last fence was based on one.
  const { by, proof } = objects.nodes.find(({ metadata }) => metadata.name === node)?.status?.fence?.lastFence ?? {};
  return confirmsOff(by) && proof?.lease.epoch === leaseEpoch(lease) - 1 && guestsIn(lease)?.has(guest) !== true;
}

function arrival(migration: Migration, { state, objects, wallMs }: ForceFacts): MigrationVerdict {
  const { guestName: name, targetNodeName: target } = migration.spec;
  const record = named(state.guests, name);
  if (record === undefined) return { state: "Succeeded", reason: "Arrived", message: `"${name}" is on ${target}` };
  if (!record.withoutHa) return atTarget(migration, record);
  const verdict = arrivedWithoutHa(migration, record, objects);
  if (verdict.state !== "Running" || !(wallMs - Date.parse(migration.status?.startTime ?? "") > START_MS))
    return verdict;
  return failed(
    "StartFailed",
    `"${name}" belongs to ${target} now, and did not start; see kubectl quorate why ${name}`,
  );
}
