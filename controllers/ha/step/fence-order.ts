/**
 * Chooses which agent powers a lost node off, and with which level (fallback group) of its fence devices.
 *
 * One attempt is active at a time. A failed level is followed by the next, and an unresponsive agent by another.
 * Powering a host off twice is harmless, so an attempt with an unknown outcome is repeated.
 */
import { type FenceDevice, type FenceOrder, type FenceOutcome, fenceTimeouts } from "../../../crds/index.ts";
import type { Milliseconds } from "./types.ts";

/** When all of a node's fence devices have failed, they are tried again after this time. */
const PAUSE_MS = 15_000;

export interface GivenOrder {
  readonly order: FenceOrder;
  readonly since: Milliseconds;
  /** The node's last fallback fence device has failed too. The next attempt starts over after `PAUSE_MS`. */
  readonly isLast?: true;
}

/** A host that must be powered off, and the fence devices and agents available for it. Void once the host reboots. */
export interface FenceNeed {
  readonly boot: string;
  /** The last renewal of the lost node's Lease. Absent for a manual fence, where the host may be alive. */
  readonly renewTime?: string;
  /** The `level` values of the node's fence devices, ascending, which is the order in which they are tried. */
  readonly levels: readonly number[];
  /** The timeouts of a level's devices determine how long an agent gets before another is asked. */
  readonly devices: readonly Pick<FenceDevice, "level" | "timeoutSeconds">[];
  /** The nodes that could operate the fence devices: other quorate members with a live agent, sorted by name. */
  readonly agents: readonly string[];
  /** The node whose agent is asked first to power the host off. Default: the first of `agents`. */
  readonly preferred?: string | undefined;
  /** How many rounds through all fence devices have failed to power the host off since it last booted. */
  readonly failures?: number;
}

/**
 * Decides which agent should power a host off next, and with which fence devices.
 * @param given the current order, if any
 * @param outcome the result of `given`, from the agent that received it
 * @param uid a fresh uid, in case a new order is needed
 * @returns `given` if nothing changes; undefined if no agent or device is available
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
  // Keep a power-off order that has succeeded: it is the proof that the host is off.
  if (isForThisBoot && outcome === "Off") return given;
  if (first === undefined || agents.length === 0) return undefined;
  const give = ({ level = first, nodeName }: Attempt, failures: number): GivenOrder => ({
    order: { uid, nodeName, level, boot, ...(renewTime === undefined ? {} : { renewTime }), failures },
    since: now,
  });
  if (given === undefined || !isForThisBoot)
    return give({ nodeName: need.preferred ?? agents[0] ?? "" }, need.failures ?? 0);
  const next = outcome === "Failed" ? afterFailure(given, need, now) : afterSilence(given, need, now);
  return "order" in next ? next : give(next, given.order.failures);
}

/** The agent and the level of a new order. The level defaults to the first. */
interface Attempt {
  readonly nodeName: string;
  readonly level?: number;
}

/** Tries the next level, or after the last one and a pause, the first with another agent. */
function afterFailure(given: GivenOrder, need: FenceNeed, now: Milliseconds): GivenOrder | Attempt {
  const { order } = given;
  const { nodeName } = order;
  const level = need.levels.find((each) => each > order.level);
  if (level !== undefined)
    return { level, nodeName: need.agents.includes(nodeName) ? nodeName : agentAfter(nodeName, need) };
  if (given.isLast !== true) return { order: { ...order, failures: order.failures + 1 }, since: now, isLast: true };
  // A failed manual fence is not retried: the user has seen the failure, and expects no later power-off.
  if (need.renewTime === undefined || now - given.since < PAUSE_MS) return given;
  return { nodeName: agentAfter(nodeName, need) };
}

/** Asks another agent once the present one is gone, or has not answered in time. */
function afterSilence(given: GivenOrder, need: FenceNeed, now: Milliseconds): GivenOrder | Attempt {
  const { nodeName, level } = given.order;
  const { attemptMs } = fenceTimeouts(need.devices.filter((device) => device.level === level));
  if (need.agents.includes(nodeName) && now - given.since < attemptMs) return given;
  return { nodeName: agentAfter(nodeName, need), ...(need.levels.includes(level) && { level }) };
}

function agentAfter(agent: string, { agents }: FenceNeed): string {
  return agents.find((each) => each > agent) ?? agents[0] ?? agent;
}
