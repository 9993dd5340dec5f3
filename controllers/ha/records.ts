import {
  type AnyResource,
  type ClusterNode,
  type ClusterNodeStatus,
  type FenceRecord,
  findCondition,
  type Guest,
  type GuestLifecycle,
  type HAResource,
  type HAResourceStatus,
  isDecided,
} from "../../crds/index.ts";
import { withoutUndefined } from "../../lib/without-undefined.ts";
import { conditionsOf, type Finding } from "../conditions.ts";
import type { FailoverNotes } from "./failover-notes.ts";
import { lastFailover } from "./last-failover.ts";
import { type GuestObservation, readiness } from "./readiness.ts";
import {
  answerOf,
  type GuestRecord,
  type Milliseconds,
  type NodeRecord,
  type NodeState,
  returnBackoffFrom,
} from "./step/index.ts";

/**
 * Loads the CRM's state of a guest from HAResource.status; undefined if the CRM does not manage the guest at present.
 * Timeouts restart at `now`, because a previous leader's clock is not trusted.
 */
export function guestRecordOf(
  resource: AnyResource,
  guest: Guest | undefined,
  now: Milliseconds,
): GuestRecord | undefined {
  const status = resource.status;
  if (status?.state === undefined || status.nodeName === undefined || status.command === undefined) return undefined;
  if (!isDecided(status.state) || status.state === "Ignored") return undefined;
  const { attempts, command } = status;
  const { failures, nodeNames = [] } = attempts?.avoided ?? {};
  return {
    state: status.state,
    node: status.nodeName,
    since: now,
    command: commandOf(command),
    triedNodes: attempts?.triedNodeNames ?? [],
    relocations: attempts?.relocations ?? 0,
    ...withoutUndefined({
      target: status.targetNodeName,
      home: status.homeNodeName,
      moveBlockedBy: status.moveBlockedBy,
      guarded: status.guarded,
      requestId: status.requestId,
      uid: resource.metadata.uid,
      guestUid: guest?.metadata.uid,
    }),
    ...(attempts?.crashed === true && { crashed: true }),
    ...(failures !== undefined && { returnBackoff: returnBackoffFrom(now, failures, nodeNames) }),
    ...(resource.guest && { withoutHa: true, desiredState: resource.spec.state === "Started" ? "Started" : "Stopped" }),
    ...(isTakenIn(status) && { processed: `${command.uid}/Ok` }),
  };
}

function commandOf(command: NonNullable<HAResourceStatus["command"]>): GuestRecord["command"] {
  const { uid, action, targetNodeName, timeoutSeconds, migrationUid, data } = command;
  return {
    uid,
    action: action === "Freeze" || action === "Error" ? "None" : action,
    ...withoutUndefined({ target: targetNodeName, stopTimeoutSeconds: timeoutSeconds, request: migrationUid, data }),
  };
}

/** HAResource name -> the command UID in `status.result`, where that result is left over from an earlier command. */
export function spentResults(resources: readonly HAResource[]): ReadonlyMap<string, string> {
  return new Map(
    resources.flatMap(({ metadata, status }) => {
      const uid = status?.result?.uid;
      return uid === undefined || uid === status?.command?.uid ? [] : [[metadata.name, uid] as const];
    }),
  );
}

/**
 * Whether the CRM has already processed the agent's report of a successful start, judging by HAResource.status. Without
 * this check, a new leader would process each report again, and rewrite the HAResource of every running guest.
 */
function isTakenIn(status: HAResourceStatus): boolean {
  const { state, guarded, attempts, lastFailover, message } = status;
  return (
    state === "Started" &&
    answerIn(status)?.outcome === "Ok" &&
    guarded === true &&
    (attempts?.triedNodeNames ?? []).length === 0 &&
    (attempts?.relocations ?? 0) === 0 &&
    message === undefined &&
    (lastFailover === undefined || lastFailover.startTime !== undefined)
  );
}

/** The agent's `HAResource.status.result`, if it belongs to the current `status.command`. */
function answerIn({ nodeName: node, command, result }: HAResourceStatus): HAResourceStatus["result"] {
  if (node === undefined || command === undefined) return undefined;
  return answerOf({ node, command }, result) === undefined ? undefined : result;
}

/** The node's stored state, for a new leader. Undefined for a node that was never observed. */
export function nodeStateOf(node: ClusterNode): NodeState | undefined {
  return node.status?.state;
}

/**
 * Builds the CRM's fields of ClusterNode.status. It never applies `fence: {}`: server-side apply would turn a
 * previously filled `status.fence` into null, and reject the write.
 * @param fence the new `lastFence`, if this leader fenced the node; otherwise the stored one is kept
 */
export function nodeStatus(
  node: ClusterNode,
  record: NodeRecord,
  wall: string,
  fence: FenceRecord | undefined,
): ClusterNodeStatus {
  const { state, lastTransitionTime } = node.status ?? {};
  const lastFence = fence ?? node.status?.fence?.lastFence;
  return {
    state: record.state,
    lastTransitionTime: state === record.state && lastTransitionTime !== undefined ? lastTransitionTime : wall,
    ...(lastFence === undefined ? {} : { fence: { lastFence } }),
  };
}

/** Serializes a guest's state, node and command, for either HAResource.status or Guest.status.lifecycle. */
export function recordStatus(record: GuestRecord, before: HAResourceStatus | undefined, wall: string): GuestLifecycle {
  const moved = before?.state !== record.state || before.nodeName !== record.node;
  return {
    state: record.state,
    nodeName: record.node,
    ...(record.target === undefined ? {} : { targetNodeName: record.target }),
    ...(record.home === undefined ? {} : { homeNodeName: record.home }),
    ...(record.moveBlockedBy === undefined ? {} : { moveBlockedBy: record.moveBlockedBy }),
    lastTransitionTime: moved || before?.lastTransitionTime === undefined ? wall : before.lastTransitionTime,
    ...(record.requestId === undefined ? {} : { requestId: record.requestId }),
    command: {
      uid: record.command.uid,
      action: record.command.action,
      ...(record.command.target === undefined ? {} : { targetNodeName: record.command.target }),
      ...(record.command.stopTimeoutSeconds === undefined ? {} : { timeoutSeconds: record.command.stopTimeoutSeconds }),
      ...(record.command.request === undefined ? {} : { migrationUid: record.command.request }),
      ...(record.command.data === undefined ? {} : { data: record.command.data }),
    },
  };
}

/** Builds all of the CRM's fields of HAResource.status, because server-side apply removes any that are omitted. */
export function guestStatus(
  resource: HAResource,
  record: GuestRecord,
  wall: string,
  notes: FailoverNotes | undefined,
  observed: GuestObservation,
): HAResourceStatus {
  const before = resource.status;
  const fresh = observed.fresh?.(resource, record);
  const message = describe(resource, record, fresh);
  const failover = lastFailover(before, record, notes, wall, observed.guest?.status?.lastNodeName);
  const error = record.state === "Error";
  const { returnBackoff } = record;
  return {
    observedGeneration: resource.metadata.generation ?? 0,
    ...recordStatus(record, before, wall),
    ...(record.guarded === undefined ? {} : { guarded: record.guarded }),
    ...(message === "" ? {} : { message }),
    attempts: {
      relocations: record.relocations,
      triedNodeNames: [...record.triedNodes],
      ...(record.crashed && { crashed: true }),
      ...(returnBackoff && { avoided: { failures: returnBackoff.failures, nodeNames: [...returnBackoff.nodes] } }),
    },
    ...(failover === undefined ? {} : { lastFailover: failover }),
    conditions: conditionsOf(
      [
        readyOf(resource, record, observed),
        {
          type: "Error",
          status: error ? "True" : "False",
          ...(error
            ? givenUp(resource, record, observed.guest?.status?.nodeName, observed.runsOn)
            : { reason: "NoError", message: "no error" }),
        },
        ...(fresh === undefined ? [] : [fresh]),
      ],
      before?.conditions,
      resource.metadata.generation,
      wall,
    ),
  };
}

export function readyOf(resource: HAResource, record: GuestRecord, observed: GuestObservation): Finding {
  const fresh = record.state === "Recovery" ? observed.fresh?.(resource, record) : undefined;
  return readiness(resource, record, observed, describe(resource, record, fresh));
}

/** The reason and message of an HAResource's condition Error, including the remedy. */
function givenUp(
  { metadata, status }: HAResource,
  { triedNodes, node, crashed }: GuestRecord,
  owner: string | undefined,
  runsOn: readonly string[],
): { reason: string; message: string } {
  const { name, namespace = "" } = metadata;
  const what =
    triedNodes.length > 0
      ? `"${name}" ${crashed ? "kept failing" : "did not start"} on ${[...new Set(triedNodes)].join(", ")}`
      : `a command for "${name}" failed on ${node}`;
  const { result } = status ?? {};
  const reason = triedNodes.length > 0 ? "StartFailed" : "Failed";
  // A result's message begins with its reason, which may be that of the condition too.
  const cause = result?.outcome === "Ok" ? undefined : result?.message?.replace(new RegExp(`^${reason}: `), "");
  const last = cause === undefined ? "" : ` (${cause.trim().slice(-500)})`;
  // Only a Kubernetes cluster administrator may patch a Guest's node: see crds/admission/guest-binding.yaml.
  const bindTo = (place: string) =>
    `kubectl patch guest ${name} -n ${namespace} --subresource=status --type=merge -p '{"status":{"nodeName":"${place}"}}'`;
  const out = `kubectl quorate start ${name} -n ${namespace} --clear-error`;
  if (runsOn.length > 1)
    return {
      reason: "RunsTwice",
      message: `"${name}" runs on ${runsOn.join(" and ")} at once, as their agents report. HA gives no commands for it. Find out which one has the newer data, and end the others on their hosts. Where it then runs on ${node}: ${out}. Else delete the HAResource, bind the Guest to where it runs (${bindTo("<node>")}), and apply the HAResource again`,
    };
  const [running] = runsOn;
  if (running !== undefined && running !== node)
    return {
      reason: "RunsElsewhere",
      message: `"${name}" belongs to ${node}, and runs on ${running} as the agent there reports, so it is started on neither. If that is the right node: delete the HAResource, bind the Guest there (${bindTo(running)}), and apply the HAResource again. If not: end it on ${running}; then, here: ${out}`,
    };
  if (owner !== undefined && owner !== node) {
    return {
      reason: "BoundElsewhere",
      message: `Guest "${name}" is bound to ${owner}, but it belongs to ${node} and may run there, so it is started on neither. Set it back: ${bindTo(node)}. Then, which stops it in between: ${out}. Only if you moved it to ${owner} yourself, and it does not run on ${node}: delete the HAResource and apply it again`,
    };
  }
  // No command has failed if the guest entered Error because of a process that has since ended.
  const earlier = findCondition(status && { status }, "Error")?.reason;
  if (earlier === "RunsElsewhere" || earlier === "RunsTwice")
    return {
      reason: earlier,
      message: `"${name}" belongs to ${node}, but ran on another node, which its events name. That process has ended. Check which node has the data that you need. To continue on ${node}: ${out}`,
    };
  return { reason, message: `${what}${last}, and is left alone. Repair the cause. Then: ${out}` };
}

function describe(resource: HAResource, record: GuestRecord, fresh: Finding | undefined): string {
  switch (record.state) {
    case "Fence":
      return `node ${record.node} is lost; the guest starts elsewhere once that node is proven off: see status.fence of ClusterNode ${record.node}`;
    case "Recovery":
      if (fresh?.reason === "ConsentNeeded") return fresh.message;
      return `node ${record.forwarding?.failover.from ?? record.node} is fenced, or lacks its data; no other node is ready for the guest yet; see kubectl quorate why ${resource.metadata.name} -n ${resource.metadata.namespace}`;
    case "Migrate":
    case "Relocate":
      return `moving from ${record.node} to ${record.target ?? "?"}`;
    case "Error":
      return "HA leaves it alone; the condition Error has the cause and the remedy";
    case "Freeze":
      return `left as it is while ${record.node} restarts, or the cluster is shut down or disarmed`;
    default:
      return resource.status?.result?.outcome === "Failed" ? (resource.status.result.message ?? "") : "";
  }
}
