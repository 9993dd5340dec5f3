import type { Clock } from "../clock.ts";
import {
  CLUSTER_NODES,
  findCondition,
  RECOVERY_POINTS,
  type RecoveryPoint,
  type RecoveryPointSpec,
} from "../crds/index.ts";
import { QuorateError } from "../errors.ts";
import type { KubeApi } from "../kube/index.ts";
import { notFound } from "./failures.ts";

export interface PointAt {
  readonly client: Pick<KubeApi, "get" | "mergePatch">;
  readonly namespace: string;
  readonly name: string;
  readonly clock: Clock;
}

const LOOK_EVERY_MS = 500;

/**
 * Changes the spec of a RecoveryPoint, and waits until its agent has done that.
 * @returns undefined when it was discarded
 * @throws QuorateError RecoveryPointNotFound; NodeNotReady; the reason that the agent gives
 */
export async function ask(at: PointAt, spec: Partial<RecoveryPointSpec>): Promise<RecoveryPoint | undefined> {
  const { client, namespace, name, clock } = at;
  const read = () => client.get(RECOVERY_POINTS, { namespace, name });
  const gone = () => notFound("RecoveryPoint", "recoverypoints", name, namespace);
  const before = await read();
  if (before === undefined) throw gone();
  await requireAgent(at, before, "nothing was changed");
  const { uid, generation = 0 } = (await setSpec(at, spec)).metadata;
  for (let point = await read(); point !== undefined && point.metadata.uid === uid; point = await read()) {
    const ready = (point.status?.observedGeneration ?? 0) >= generation ? findCondition(point, "Ready") : undefined;
    if (ready?.status === "True") return point;
    if (ready?.status === "False")
      throw new QuorateError({ class: "user", reason: ready.reason }, `${name}: ${ready.message}`);
    await requireAgent(at, point, "it is not known how far it got");
    await clock.sleep(LOOK_EVERY_MS);
  }
  if (spec.state !== "Discarded") throw gone();
  return undefined;
}

/** The wish is taken back afterwards, whatever came of it. @returns what the agent says @throws as `ask` */
export async function promote(at: PointAt): Promise<string> {
  await ask(at, { state: "Inspected" });
  try {
    return findCondition(await ask(at, { state: "Promoted" }), "Ready")?.message ?? "";
  } finally {
    await setSpec(at, { state: "Kept" });
  }
}

/** Waits for nobody, so it also works while the node is away. */
export function setSpec(
  { client, namespace, name }: PointAt,
  spec: Partial<RecoveryPointSpec>,
): Promise<RecoveryPoint> {
  return client.mergePatch(RECOVERY_POINTS, { namespace, name }, { spec }, { fieldManager: "kubectl-quorate" });
}

async function requireAgent({ client, namespace, name }: PointAt, { spec }: RecoveryPoint, so: string): Promise<void> {
  const node = await client.get(CLUSTER_NODES, { namespace, name: spec.location.node });
  if (["AgentReady", "Member"].every((type) => findCondition(node, type)?.status === "True")) return;
  throw new QuorateError("NodeNotReady", `${name} is on ${spec.location.node}, which is away or has no agent; ${so}`);
}
