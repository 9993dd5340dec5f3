/**
 * Which agent is asked to switch a lost node off, and by which level of its fence devices.
 *
 * One order is in force at a time. A failed level is followed by the next one, and an agent that does not answer by
 * another agent. To switch a host off twice is harmless. So an order that may have been carried out is given again
 * without a doubt.
 */
import type { FenceOrder, FenceOutcome } from "../../../crds/index.ts";
import type { Milliseconds } from "./types.ts";

/** After this time without an answer, another agent is asked. An agent gives up one level earlier than this. */
const ANSWER_MS = 45_000;
/** When all levels have failed, they are tried again after this time. */
const PAUSE_MS = 15_000;

export interface GivenOrder {
  readonly order: FenceOrder;
  readonly since: Milliseconds;
  /** All levels have failed with it. The next order follows after a pause. */
  readonly isLast?: true;
}

/** The boot of a host that is to end, and by whom that is possible. */
export interface FenceNeed {
  readonly boot: string;
  /** Absent: a person asked for it, and the host may be alive. */
  readonly renewTime?: string;
  /** Of its devices, ascending. */
  readonly levels: readonly number[];
  /** Other nodes, quorate and with a live agent. Ascending. */
  readonly agents: readonly string[];
  /** The agent that is asked first [the first one]. */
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
  // What is known to be off stays so, whoever is there to be asked.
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
    // Who asked for it by hand has been told that it failed, and does not expect the host to go off later.
    if (renewTime === undefined || now - given.since < PAUSE_MS) return given;
    return give(first, after(nodeName), failures);
  }
  if (agents.includes(nodeName) && now - given.since < ANSWER_MS) return given;
  return give(levels.includes(level) ? level : first, after(nodeName), failures);
}
