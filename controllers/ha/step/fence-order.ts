/**
 * Chooses the agent and the level of fence devices that power a lost node off.
 *
 * One order is active at a time. A failed level is followed by the next, and an unresponsive agent by another. Powering
 * a host off twice is harmless, so an order with an unknown outcome is repeated.
 */
import type { FenceOrder, FenceOutcome } from "../../../crds/index.ts";
import type { Milliseconds } from "./types.ts";

/** Another agent is asked after this time without a result. An agent's own timeout for one level is shorter. */
const ANSWER_MS = 45_000;
/** When all levels have failed, they are tried again after this time. */
const PAUSE_MS = 15_000;

export interface GivenOrder {
  readonly order: FenceOrder;
  readonly since: Milliseconds;
  /** This order was for the last level, and failed. The next order follows after a pause. */
  readonly isLast?: true;
}

/** A request to power a host off during one boot, with the device levels and agents that can do it. */
export interface FenceNeed {
  readonly boot: string;
  /** The last renewal of the lost node's Lease. Absent for a manual fence, where the host may be alive. */
  readonly renewTime?: string;
  /** The levels of the node's fence devices, ascending. */
  readonly levels: readonly number[];
  /** Other nodes, quorate and with a live agent. Ascending. */
  readonly agents: readonly string[];
  /** The agent to ask first. Default: the first of `agents`. */
  readonly preferred?: string | undefined;
  /** How many times all levels have failed for this boot, as an earlier leader has written. */
  readonly failures?: number;
}

/**
 * @param given the order in force; undefined: none
 * @param outcome the answer to exactly this order, by the agent that was asked
 * @param uid for a new order; it must never have been used
 * @returns the order to have in force now, the same object where nothing changes. Undefined when nobody can be asked.
 */
export function nextFenceOrder(
  given: GivenOrder | undefined,
  outcome: FenceOutcome | undefined,
  need: FenceNeed,
  uid: string,
  now: Milliseconds,
): GivenOrder | undefined {
  const { boot, renewTime, levels, agents } = need;
  const [first] = levels;
  const order = given?.order;
  const isForThisBoot = order?.boot === boot && order.renewTime === renewTime;
  // A confirmed power-off stays valid even if no agent is available.
  if (isForThisBoot && outcome === "Off") return given;
  if (first === undefined || agents.length === 0) return undefined;
  const give = (level: number, nodeName: string, failures: number): GivenOrder => ({
    order: { uid, nodeName, level, boot, ...(renewTime === undefined ? {} : { renewTime }), failures },
    since: now,
  });
  const after = (agent: string) => agents.find((each) => each > agent) ?? agents[0] ?? agent;
  if (given === undefined || order === undefined || !isForThisBoot)
    return give(first, need.preferred ?? agents[0] ?? "", need.failures ?? 0);

  const { nodeName, level, failures } = order;
  if (outcome === "Failed") {
    const next = levels.find((each) => each > level);
    if (next !== undefined) return give(next, agents.includes(nodeName) ? nodeName : after(nodeName), failures);
    if (given.isLast !== true) return { order: { ...order, failures: failures + 1 }, since: now, isLast: true };
    // A failed manual fence is not retried: the user has seen the failure, and expects no later power-off.
    if (renewTime === undefined || now - given.since < PAUSE_MS) return given;
    return give(first, after(nodeName), failures);
  }
  if (agents.includes(nodeName) && now - given.since < ANSWER_MS) return given;
  return give(levels.includes(level) ? level : first, after(nodeName), failures);
}
