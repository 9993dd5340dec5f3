/** Compares the record of a guest with the reports of agents and with its binding. */
import { type Change, WAIT } from "./change.ts";
import { haEvent } from "./events.ts";
import type { Case } from "./guest-case.ts";
import { isOnline, type World } from "./world.ts";

/** How long agents' reports may lag behind a guest's start or stop. */
const REPORT_CORRECTION_GRACE = 10_000;
/** A binding that was just written may reach the view after the status. */
const BINDING_GRACE = 10_000;

/** Blocks a start while another node reports the guest running. If that persists, the guest enters Error. */
export function waitWhileElsewhere({ id, record, view }: Case, world: World): Change | undefined {
  if (view.requested !== "Started" || view.runsOn === undefined || !world.policy.heedsWhatRuns) return undefined;
  const { node } = record;
  const elsewhere = view.runsOn.filter((each) => each !== node);
  if (elsewhere.length === 0) return undefined;
  if (world.now - record.since <= REPORT_CORRECTION_GRACE || elsewhere.every((each) => isReturning(each, world)))
    return WAIT;
  return { events: [haEvent("guest.runs-elsewhere", id, { node, elsewhere: elsewhere.join(", ") })], to: "Error" };
}

/** Whether a fenced node is offline or just back. It may still list the guest of an interrupted live migration. */
function isReturning(node: string, world: World): boolean {
  const { fencedAt, returnedAt = -Infinity } = world.nodes.get(node) ?? {};
  return fencedAt !== undefined && (!isOnline(world, node) || world.now - returnedAt <= REPORT_CORRECTION_GRACE);
}

/**
 * Applies `waitWhileElsewhere` to a `Started` guest, unless it also runs on its own node. In that case the agents stop
 * the duplicate, and the record is unchanged.
 */
export function waitWhileOnlyElsewhere(guest: Case, world: World): Change | undefined {
  const { id, record, view } = guest;
  const { runsOn } = view;
  if (runsOn === undefined) return undefined;
  if (!runsOn.includes(record.node)) return waitWhileElsewhere(guest, world);
  if (runsOn.length === 1 || !world.policy.heedsWhatRuns || !world.newRound) return undefined;
  return { events: [haEvent("guest.runs-twice", id, { nodes: runsOn.join(", ") })], continues: true };
}

/** Puts the guest into Error if a manual edit or a recreated Guest has bound it to another node. */
export function giveUpBoundElsewhere({ id, record, view }: Case, world: World): Change | undefined {
  const { node, since, reboundAt } = record;
  if (!world.policy.heedsBindings || view.owner === node || world.now - since <= BINDING_GRACE)
    return reboundAt === undefined ? undefined : { record: { reboundAt: undefined }, continues: true };
  // A restored Guest may reach the view before the Leases that reveal the restore.
  if (reboundAt === undefined && view.runsOn?.includes(node)) return { record: { reboundAt: world.now } };
  if (reboundAt !== undefined && world.now - reboundAt <= BINDING_GRACE) return WAIT;
  return { events: [haEvent("guest.bound-elsewhere", id, { node, owner: view.owner })], to: "Error" };
}
