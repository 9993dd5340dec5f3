import { CLUSTERS, findCondition, MANAGERS } from "../../crds/index.ts";
import { applyStatus, identityOf, rfc3339 } from "../../lib/kube/index.ts";
import { conditionsOf, type Finding, ownStatusDiffers } from "../conditions.ts";
import { type ClusterObjects, onRecord, whatIf } from "../ha/index.ts";
import {
  adoptedClusterOf,
  type CacheSnapshot,
  type Controller,
  inventoryWithoutProgress,
  type Moment,
  NOTHING,
  type Plan,
} from "../runtime/index.ts";

const TYPE = "ToleratesHostLoss";
/** Simulating the loss of each host is expensive, so it is repeated at most this often. */
const AT_MOST_EVERY_MS = 30_000;
const NAMED_GUESTS = 5;

/** One reconcile simulates about this many guests, summed over the lost hosts, so that it never blocks the CRM. */
const GUESTS_AT_ONCE = 2_000;
/** Several times as long as that takes, so that a forecast leaves most of the processor to a failover. */
const PAUSE_MS = 3_000;

interface Memory {
  /** When the last forecast began, on the monotonic clock, and the count of object changes then. */
  readonly begun: Pick<Moment, "elapsedMs" | "changes">;
  /** The simulations that remain of that forecast. */
  readonly open: readonly Loss[];
}

/** Simulates the loss of one host. @returns the problem, if there is one */
type Loss = () => Finding | undefined;

const TOLERATED: Finding = {
  type: TYPE,
  status: "True",
  reason: "Tolerated",
  message: "all guests under HA keep running or fail over if any one host is lost",
};

/** Maintains the Cluster's condition ToleratesHostLoss. */
export function resilienceController(): Controller<Memory, Record<never, never>> {
  return {
    name: "resilience",
    reads: {
      clusters: (cluster) => JSON.stringify([cluster?.metadata.generation, cluster?.status?.quorum]),
      nodes: (node) => JSON.stringify([node?.metadata.generation, node?.status?.state, node?.status?.capacity]),
      guests: (guest) => JSON.stringify([guest?.metadata.generation, guest?.status?.state, guest?.status?.nodeName]),
      resources: true,
      groups: true,
      rules: true,
      inventories: inventoryWithoutProgress,
    },
    gather: {},
    plan: planResilience,
  };
}

function planResilience(
  snapshot: CacheSnapshot,
  last: Memory | undefined,
  now: Moment,
): Plan<Memory, Record<never, never>> {
  const cluster = adoptedClusterOf(snapshot);
  if (cluster === undefined || cluster.status?.quorum?.quorate !== true) return { work: NOTHING };
  const waitMs = (last?.begun.elapsedMs ?? -Infinity) + AT_MOST_EVERY_MS - now.elapsedMs;
  if (last?.open.length === 0 && waitMs > 0) return { work: NOTHING, memory: last, requeueAfterMs: waitMs };
  const { begun, open } = last?.open.length
    ? last
    : { begun: now, open: lossesOf({ ...snapshot, cluster }, now.wallMs) };
  const count = Math.ceil(GUESTS_AT_ONCE / (snapshot.guests.length + 1));
  const finding = firstProblem(open.slice(0, count));
  if (finding === TOLERATED && open.length > count)
    return { work: NOTHING, memory: { begun, open: open.slice(count) }, requeueAfterMs: PAUSE_MS };
  const before = findCondition(cluster, TYPE);
  const conditions = conditionsOf([finding], before && [before], cluster.metadata.generation, rfc3339(now.wallMs));
  const write = applyStatus(CLUSTERS, { metadata: identityOf(cluster), status: { conditions } }, MANAGERS.resilience);
  const differs = ownStatusDiffers(cluster.status, { conditions }, [], [TYPE]);
  const requeueAfterMs = begun.changes === now.changes ? undefined : AT_MOST_EVERY_MS;
  return { work: differs ? write : NOTHING, memory: { begun, open: [] }, requeueAfterMs };
}

export function toleranceOf(objects: ClusterObjects, wallMs: number): Finding {
  return firstProblem(lossesOf(objects, wallMs));
}

function firstProblem(losses: readonly Loss[]): Finding {
  for (const simulate of losses) {
    const problem = simulate();
    if (problem !== undefined) return problem;
  }
  return TOLERATED;
}

function lossesOf(objects: ClusterObjects, wallMs: number): Loss[] {
  const present = onRecord(objects, wallMs);
  const members = Object.entries(present.view.nodes).flatMap(([node, { member }]) => (member ? node : []));
  return members.sort().map((node) => () => {
    const { quorate, guests, overcommitted } = whatIf(objects, present, { lose: [node], drain: [] }, wallMs);
    const see = `kubectl quorate simulate --lose ${node} -n ${objects.cluster.metadata.namespace}`;
    const no = (reason: string, what: string): Finding => {
      return { type: TYPE, status: "False", reason, message: `without ${node}, ${what}; see ${see}` };
    };
    if (!quorate) return no("NoQuorum", "the cluster has no quorum");
    const down = guests.filter(({ outcome, reason }) => outcome === "Down" && reason !== "NotUnderHA");
    const names = down.slice(0, NAMED_GUESTS).map(({ guest }) => guest);
    if (down.length > 0)
      return no(
        "GuestsStayDown",
        `${names.join(", ")}${down.length > names.length ? " and others" : ""} would stay down`,
      );
    if (overcommitted[0] !== undefined)
      return no("NotEnoughMemory", `${overcommitted[0].node} has less memory than its guests are defined with`);
    return undefined;
  });
}
