/** Compares the record of a guest with the reports of agents and with its binding. */
import { type Change, WAIT } from "./change.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import { isOnline, type World } from "./world.ts";

/** Within this time, agents correct what they say of a guest that has just started or ended. */
const REPORT_CORRECTION_GRACE = 10_000;
/** A binding that was just written may reach the view after the status. */
const BINDING_GRACE = 10_000;

/**
 * A guest is never started while another node says that it runs there. If that lasts, the guest goes into Error, and a
 * person has to decide.
 */
export function waitWhileElsewhere({ id, record, view }: Case, world: World): Change | undefined {
  if (view.requested !== "Started" || view.runsOn === undefined || !world.policy.heedsWhatRuns) return undefined;
  const { node } = record;
  const elsewhere = view.runsOn.filter((each) => each !== node);
  if (elsewhere.length === 0) return undefined;
  if (world.now - record.since <= REPORT_CORRECTION_GRACE || elsewhere.every((each) => isReturning(each, world)))
    return WAIT;
  return { events: [haEvent("guest.runs-elsewhere", id, { node, elsewhere: elsewhere.join(", ") })], to: "Error" };
}

/** After a fence, a host names the guest of an interrupted live migration until it has settled that migration. */
function isReturning(node: string, world: World): boolean {
  const { fencedAt, returnedAt = -Infinity } = world.nodes.get(node) ?? {};
  return fencedAt !== undefined && (!isOnline(world, node) || world.now - returnedAt <= REPORT_CORRECTION_GRACE);
}

/**
 * The same for a guest in `Started`. If it also runs on its own node, the agents end the second process, and the record
 * stays.
 */
export function waitWhileOnlyElsewhere(guest: Case, world: World): Change | undefined {
  const { id, record, view } = guest;
  const { runsOn } = view;
  if (runsOn === undefined) return undefined;
  if (!runsOn.includes(record.node)) return waitWhileElsewhere(guest, world);
  if (runsOn.length === 1 || !world.policy.heedsWhatRuns || !world.newRound) return undefined;
  return { events: [haEvent("guest.runs-twice", id, { nodes: runsOn.join(", ") })], continues: true };
}

/**
 * Somebody bound the guest to another node by hand, or made its Guest object anew. A person has to say where it runs.
 */
export function giveUpBoundElsewhere({ id, record, view }: Case, world: World): Change | undefined {
  const { node, since, reboundAt } = record;
  if (!world.policy.heedsBindings || view.owner === node || world.now - since <= BINDING_GRACE)
    return reboundAt === undefined ? undefined : { record: { reboundAt: undefined }, continues: true };
  // A restored Guest may reach the view before the Leases that reveal the restore.
  if (reboundAt === undefined && view.runsOn?.includes(node)) return { record: { reboundAt: world.now } };
  if (reboundAt !== undefined && world.now - reboundAt <= BINDING_GRACE) return WAIT;
  return { events: [haEvent("guest.bound-elsewhere", id, { node, owner: view.owner })], to: "Error" };
}
