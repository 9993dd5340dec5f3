/** The backoff that keeps rules and rebalancing from repeatedly moving a guest to a node where it fails. */
import { backoffMs } from "../../../lib/backoff.ts";
import { isDone } from "./answers.ts";
import type { Change } from "./change.ts";
import type { Case } from "./guest-case.ts";
import type { GuestRecord, Milliseconds } from "./types.ts";
import type { World } from "./world.ts";

type Backoff = NonNullable<GuestRecord["returnBackoff"]>;

const FIRST_MS = 300_000;
/** The limit of `HAResource.status.attempts.avoided.nodeNames`. */
const MOST_NODES = 64;

export function returnBackoffFrom(now: Milliseconds, failures: number, nodes: readonly string[]): Backoff {
  return { failures, nodes, notBefore: now + backoffMs(failures, { baseMs: FIRST_MS, maxMs: 32 * FIRST_MS }) };
}

/** The backoff after a failed start or a crash on the guest's node. The retries of one start count as one failure. */
export function nextReturnBackoff({ returnBackoff, triedNodes, node }: GuestRecord, world: World): Backoff {
  const { failures = 0, nodes = [] } = returnBackoff ?? {};
  const count = triedNodes.length === 0 ? failures + 1 : Math.max(1, failures);
  return returnBackoffFrom(world.now, count, [...new Set([...nodes, node])].slice(-MOST_NODES));
}

/** Forgets the failures once the guest has had the time to return to those nodes, and to fail again. */
export function endReturnBackoff({ record }: Case, { now }: World): Change | undefined {
  const { returnBackoff, since } = record;
  if (returnBackoff === undefined || now - Math.max(since, returnBackoff.notBefore) <= FIRST_MS) return undefined;
  return isDone(record) ? { record: { returnBackoff: undefined }, continues: true } : undefined;
}

/** Whether the guest has recently failed to start, or has crashed, on a node other than its own or its target. */
export function hasFailedOn(
  {
    node: own,
    target,
    triedNodes,
    returnBackoff,
  }: Pick<GuestRecord, "node" | "target" | "triedNodes" | "returnBackoff">,
  node: string,
  world: World,
): boolean {
  const recent = returnBackoff !== undefined && world.now < returnBackoff.notBefore ? returnBackoff.nodes : [];
  const hasFailed = triedNodes.includes(node) || recent.includes(node);
  return hasFailed && node !== own && node !== target;
}
