import {
  CRM_HOLDER,
  formatRunningGuests,
  formatVanished,
  GUESTS,
  GUESTS_ANNOTATION,
  MANAGERS,
  newRun,
  nodeLeaseName,
  parseRunningGuests,
  VANISHED_ANNOTATION,
} from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";
import {
  type KubeApi,
  LEASES,
  type Lease,
  leaseHolder,
  patch,
  releaseLease,
  rfc3339,
  takeLease,
} from "../../lib/kube/index.ts";
import type { Logger } from "../../lib/log.ts";
import { execute } from "../runtime/index.ts";
import type { KnownCommands } from "./beginning.ts";
import type { FenceConfirmation } from "./cluster-watch.ts";
import { type ProvenFence, type StatusContext, writeOf } from "./effect-writes.ts";
import { rebind } from "./guest-status.ts";
import { type ClusterObjects, leaseOf } from "./objects.ts";
import { type IsLive, reportedItsEnd } from "./run-ends.ts";
import { type CrmEffect, REBOOTED } from "./step/index.ts";
import { lockOf } from "./view.ts";

export interface ApplyContext extends StatusContext {
  readonly client: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  readonly namespace: string;
  /** False once another replica may be the leader. Checked immediately before each irreversible write. */
  readonly mayAct: () => boolean;
  /** Checks again, with freshly read Leases, that the node is proven to be off. */
  readonly confirmFence: (node: string, leases: readonly Lease[]) => FenceConfirmation;
  readonly isLive: IsLive;
  readonly fences: Map<string, ProvenFence>;
  readonly commands: KnownCommands;
  readonly signal: AbortSignal;
}

/**
 * Executes the writes that `crmStep` decided, in order, and stops at the first failure. The caller must then rebuild
 * its state from the API objects, because its memory holds decisions that were never stored.
 * @param onFailure receives the effects that succeeded before the failure
 * @returns whether a Lease was taken or released, in which case the caller runs `crmStep` again at once
 */
export async function applyCrmEffects(
  effects: readonly CrmEffect[],
  objects: ClusterObjects,
  context: ApplyContext,
  onFailure: (applied: readonly CrmEffect[]) => void = () => {},
): Promise<boolean> {
  let leasesChanged = false;
  for (const [index, effect] of effects.entries()) {
    try {
      if (context.signal.aborted)
        throw new QuorateError("LeadershipLost", "this controller is not the leader any more");
      leasesChanged = (await applyOne(effect, objects, context)) || leasesChanged;
    } catch (error) {
      onFailure(effects.slice(0, index));
      throw error;
    }
  }
  return leasesChanged;
}

/** Executes one decision of the CRM. @returns whether a Lease was taken or released */
async function applyOne(effect: CrmEffect, objects: ClusterObjects, context: ApplyContext): Promise<boolean> {
  const { client, signal } = context;
  switch (effect.type) {
    case "takeLease":
      await take(effect, objects, context);
      return true;
    case "releaseLease": {
      const lease = leaseOf(effect.node, objects.leases);
      if (lease === undefined || leaseHolder(lease) !== CRM_HOLDER) return false;
      await releaseLease(client, lease, { clock: context.clock, signal });
      return true;
    }
    case "removeLock":
      await removeLock(effect.guest, effect.lock, context);
      return false;
    case "recordArrival":
      await recordArrival(effect, objects, context);
      return false;
    case "fenceHardware":
      return false; // see FenceOrders
    default: {
      if (effect.type === "setResource") await confirmBinding(effect, objects, context);
      const now = { elapsedMs: context.clock.elapsedMs(), wallMs: context.clock.wallMs() };
      const write = writeOf(effect, objects, context, now);
      if (write === undefined) return false;
      if (effect.type === "setNodeOwner" && effect.forced) await requireSameLease(effect.from, objects, context);
      // Changing `Guest.status.nodeName` lets another node start the guest, so only the current leader may do it.
      if (effect.type === "setNodeOwner") requireMayAct(context);
      const version = (await execute(client, write, { signal }))?.metadata.resourceVersion;
      if (effect.type === "setResource")
        context.commands.set(effect.guest, { command: effect.record.command.uid, version });
      return false;
    }
  }
}

async function take(
  { node, remaining }: Extract<CrmEffect, { type: "takeLease" }>,
  objects: ClusterObjects,
  context: ApplyContext,
): Promise<void> {
  const lease = leaseOf(node, objects.leases);
  if (lease === undefined) {
    throw new QuorateError("LeaseMissing", `node "${node}" has no Lease ${nodeLeaseName(node)}; nothing can be taken`);
  }
  const { confirmedBy, rebooted, reasons: why, proof } = await confirm(node, context);
  requireMayAct(context);
  // A host that is back without its agent has the disks, and nobody knows how its last boot ended.
  const isCurrent = !rebooted && reportedItsEnd(node, objects.leases, context.isLive);
  // Update the Lease's list of running guests. A host that is confirmed to be powered off runs none.
  const annotations = {
    [GUESTS_ANNOTATION]: confirmedBy === undefined ? survivors(lease, objects, remaining) : "{}",
    [VANISHED_ANNOTATION]: formatVanished(lease.metadata.annotations ?? {}, isCurrent),
  };
  const claim = { holder: CRM_HOLDER, durationSeconds: 3600, annotations };
  // This compare-and-swap fails if the agent has renewed the Lease since the node was proven off.
  await takeLease(context.client, lease, claim, { clock: context.clock, signal: context.signal });
  context.fences.set(node, {
    reason: why.join("; ").slice(0, 512),
    by: leaseHolder(lease) === "" ? "Released" : (confirmedBy ?? (rebooted ? REBOOTED : "Watchdog")).slice(0, 63),
    ...(proof === undefined ? {} : { proof }),
  });
  context.log.warn({ node, why }, "lease taken: the node is fenced");
}

/**
 * The list of running guests to leave in the Lease of a node that was fenced by timeout. Guests that HA does not
 * recover stay listed: the watchdog may not have been armed for them, so they may still run.
 */
function survivors({ metadata }: Lease, { resources }: ClusterObjects, remaining: readonly string[]): string {
  const named = new Map(parseRunningGuests(metadata.annotations?.[GUESTS_ANNOTATION]));
  for (const resource of resources)
    if (resource.spec.state !== "Ignored" && !remaining.includes(resource.metadata.name))
      named.delete(resource.metadata.name);
  return formatRunningGuests(named);
}

/**
 * Verifies with an uncached read that the node's Lease is unchanged. The watch may lag while a host that was confirmed
 * off has returned and started its guests.
 * @throws QuorateError ProofOutdated
 */
async function requireSameLease(node: string, { leases }: ClusterObjects, context: ApplyContext): Promise<void> {
  const { client, namespace, signal } = context;
  const lease = await client.get(LEASES, { namespace, name: nodeLeaseName(node) }, { signal });
  if (lease?.metadata.resourceVersion === leaseOf(node, leases)?.metadata.resourceVersion) return;
  throw new QuorateError("ProofOutdated", `no guest is taken from node "${node}": its Lease has changed meanwhile`);
}

/**
 * Verifies the cached binding with an uncached read if it leads to the state Error, or makes a move write no binding.
 * The watch may lag behind the CRM's own binding, and only a user could correct either mistake.
 * @throws QuorateError BindingChanged
 */
async function confirmBinding(
  { guest: name, record }: Extract<CrmEffect, { type: "setResource" }>,
  { guests, resources }: ClusterObjects,
  { client, namespace, signal }: ApplyContext,
): Promise<void> {
  const cached = guests.find(({ metadata }) => metadata.name === name)?.status?.nodeName;
  const recorded = resources.find(({ metadata }) => metadata.name === name)?.status?.nodeName ?? record.node;
  if (cached === record.node ? recorded === record.node : record.state !== "Error") return;
  const guest = await client.get(GUESTS, { namespace, name }, { signal });
  if (guest?.status?.nodeName === cached) return;
  throw new QuorateError("BindingChanged", `the binding of Guest "${name}" has changed; its state is decided again`);
}

/** Checks leadership before an irreversible write. @throws QuorateError LeadershipLost */
function requireMayAct({ mayAct }: ApplyContext): void {
  if (!mayAct()) throw new QuorateError("LeadershipLost", "this controller is not the leader any more");
}

/**
 * Binds a live-migrated Guest to its target node. The run number is set in the same write, or the source would appear
 * to have the newest data. Reads the Guest uncached, because the CRM may just have written its `status.lifecycle`.
 * @throws QuorateError BindingChanged
 */
async function recordArrival(
  { guest: name, node, run: number }: Extract<CrmEffect, { type: "recordArrival" }>,
  { guests }: ClusterObjects,
  context: ApplyContext,
): Promise<void> {
  const { client, namespace, signal } = context;
  const judged = guests.find(({ metadata }) => metadata.name === name);
  const guest = await client.get(GUESTS, { namespace, name }, { signal });
  const { nodeName, run: last, startTime } = guest?.status ?? {};
  if (nodeName === node && last?.number === number) return;
  const isSame = guest?.metadata.uid === judged?.metadata.uid && nodeName === judged?.status?.nodeName;
  if (guest === undefined || !isSame || (last?.number ?? 0) >= number)
    throw new QuorateError("BindingChanged", `Guest "${name}" has changed; its arrival on ${node} is decided again`);
  requireMayAct(context);
  const given = { nodeName: node, lastNodeName: node, ...newRun(guest, number, startTime) };
  await execute(client, rebind(guest, given, rfc3339(context.clock.wallMs())), { signal });
}

/**
 * Removes a stale `Guest.status.lock`. Uses a patch, because another field manager owns the field, and a
 * resourceVersion precondition, because a live agent may have locked the guest again.
 */
async function removeLock(name: string, lock: string, context: ApplyContext): Promise<void> {
  const { client, namespace, signal } = context;
  const guest = await client.get(GUESTS, { namespace, name }, { signal });
  if (guest?.status?.lock === undefined || lockOf(guest.status.lock) !== lock) return;
  requireMayAct(context);
  const { uid, resourceVersion } = guest.metadata;
  const unlocked = { metadata: { uid, resourceVersion }, status: { lock: null } };
  await execute(client, patch(GUESTS, { namespace, name }, unlocked, MANAGERS.ha, "status"), { signal });
}

/** Verifies a fence proof against an uncached list of all Leases, because even an active watch can lag. */
async function confirm(
  node: string,
  { client, namespace, signal, confirmFence }: ApplyContext,
): Promise<FenceConfirmation> {
  const { items } = await client.list(LEASES, { namespace, signal });
  const confirmation = confirmFence(node, items);
  const { proven, reasons } = confirmation;
  if (proven) return confirmation;
  throw new QuorateError(
    "ProofOutdated",
    `node "${node}" is not fenced: on a fresh read, the Leases do not prove it gone: ${reasons.join("; ")}`,
  );
}
