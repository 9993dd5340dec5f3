/** The CRM's status updates and cleanups, which are written after its decisions. Pure. */
import { rfc3339, type Write } from "../../lib/kube/index.ts";
import { named } from "../../lib/named.ts";
import type { Moment } from "../runtime/index.ts";
import { clusterStatusWrite } from "./cluster-status.ts";
import { type StatusContext, writeOf } from "./effect-writes.ts";
import { FRESH } from "./freshness.ts";
import { ignoredWrites } from "./ignored.ts";
import { lifecycleCleanupWrites } from "./lifecycle-writes.ts";
import type { ClusterObjects } from "./objects.ts";
import { queuedWrites } from "./queued.ts";
import { outdated } from "./readiness.ts";
import { readyOf } from "./records.ts";
import { migrationCleanupWrites, shownWrites } from "./shown.ts";
import type { CrmEffect, CrmStepResult } from "./step/index.ts";

type Now = Pick<Moment, "elapsedMs" | "wallMs">;

/** The status updates and cleanups that the CRM writes in order, between its `crmStep` calls. */
export function sideWrites(objects: ClusterObjects, result: CrmStepResult, known: StatusContext, now: Now): Write[] {
  const wall = rfc3339(now.wallMs);
  const haStatus = known.word(result.state.disarm);
  const statusWrite = clusterStatusWrite(objects.cluster, haStatus, wall);
  const unready = outdated(objects, result, (resource, record) => {
    const observed = known.observed(resource.metadata.name, record.node);
    return { Ready: readyOf(resource, record, observed), [FRESH]: observed.fresh?.(resource, record) };
  });
  const unrecorded = haStatus.quorate ? nodesWithoutState(objects, result) : [];
  return [
    ...(statusWrite === undefined ? [] : [statusWrite]),
    ...[...unrecorded, ...unready].flatMap((effect) => writeOf(effect, objects, known, now) ?? []),
    ...ignoredWrites(objects, wall),
    ...lifecycleCleanupWrites(objects),
    ...queuedWrites(objects, result.state, haStatus.quorate, wall),
  ];
}

/** `crmStep` writes a node's state only when it changes, so a recreated ClusterNode would stay without one. */
function nodesWithoutState(
  { nodes }: ClusterObjects,
  { state, effects }: CrmStepResult,
): Extract<CrmEffect, { type: "setNode" }>[] {
  return nodes.flatMap(({ metadata: { name: node }, status }) => {
    const record = named(state.nodes, node);
    if (record === undefined || status?.state !== undefined) return [];
    const isWritten = effects.some((effect) => effect.type === "setNode" && effect.node === node);
    return isWritten ? [] : [{ type: "setNode", node, record }];
  });
}

/** The informational status updates and cleanups that the CRM writes in the background. */
export function writesBeside(
  objects: ClusterObjects,
  { droppedRules }: CrmStepResult,
  { observed }: Pick<StatusContext, "observed">,
  now: Now,
): Write[] {
  return [
    ...shownWrites(objects, droppedRules, observed, rfc3339(now.wallMs)),
    ...migrationCleanupWrites(objects, now.wallMs),
  ];
}
