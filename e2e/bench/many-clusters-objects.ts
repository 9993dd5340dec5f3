/** The clusters of the bench many-clusters: names, and objects as users apply them. */
import { LONGEST_DELAY_SECONDS } from "../../controllers/replication/index.ts";
import type {
  Cluster,
  ClusterNode,
  ClusterNodeStatus,
  Condition,
  Guest,
  GuestStatus,
  HAResource,
  HAResourceStatus,
  NodeMembership,
  ReplicationJob,
  ReplicationJobStatus,
} from "../../crds/index.ts";
import { rfc3339 } from "../../lib/kube/index.ts";

export interface WorldSize {
  readonly clusters: number;
  readonly nodes: number;
  readonly services: number;
  /** How often each agent renews its Lease. */
  readonly renewalSeconds: number;
  /** The services run already when the controllers begin, as an earlier leader left them; else they are all new. */
  readonly running: boolean;
  /** Whether a separate process simulates the hosts and reports the guests' states. Default: false. */
  readonly hosts?: boolean;
  /** The number of ReplicationJobs per service, each with a past run. Default: none. */
  readonly copies?: number;
}

const CORES = 32;
const MEMORY_BYTES = 256 * 1024 ** 3;

export function namespaces({ clusters }: WorldSize): string[] {
  return Array.from({ length: clusters }, (_, i) => `bench-${i + 1}`);
}

export function nodeNames({ nodes }: Pick<WorldSize, "nodes">): string[] {
  return Array.from({ length: nodes }, (_, i) => `n${i + 1}`);
}

/**
 * A watchdog time-out that fits rare renewals: three renewals must be shorter than the watchdog and the token time-outs
 * together.
 */
export function clusterOf({ renewalSeconds }: WorldSize): { name: string; spec: object } {
  return {
    name: "bench",
    spec: {
      links: [{ network: "10.6.0.0/16" }],
      storages: [{ name: "tank", type: "ZFS", dataset: "tank/guests", shared: false }],
      ha: { watchdogTimeoutSeconds: Math.max(10, 3 * renewalSeconds) },
    } satisfies Partial<Omit<Cluster["spec"], "links" | "ha">> & { links: object[]; ha: object },
  };
}

export interface BenchService {
  readonly name: string;
  readonly node: string;
  readonly spec: Partial<Guest["spec"]> & Pick<Guest["spec"], "service">;
  /** The preset placement. The fake agents do not report their hosts' guests, so the controllers would place none. */
  readonly given: GuestStatus;
}

export function serviceOf(index: number, size: WorldSize): BenchService {
  const node = `n${(index % size.nodes) + 1}`;
  const name = `vm-${index + 1}`;
  const vmid = size.running ? { vmid: 100 + index } : {};
  const volumes = size.copies === undefined ? {} : { volumes: [{ name: "root", storageName: "tank", size: "10Gi" }] };
  return {
    name,
    node,
    spec: {
      resources: { cpu: 1, memory: "1Gi" },
      service: { unit: `${name}.service` },
      ...volumes,
    } as BenchService["spec"],
    given: { nodeName: node, ...vmid },
  };
}

export interface BenchJob {
  readonly name: string;
  readonly spec: Partial<ReplicationJob["spec"]>;
  /** The controllers' part of the status, as an earlier leader left it. */
  readonly planned: ReplicationJobStatus;
  /** The source agent's part of the status, after an earlier run. */
  readonly ran: ReplicationJobStatus;
}

const SNAPSHOT = "quorate-of-an-earlier-run";
const PERIOD_MS = 15 * 60_000;
/** Runs are delayed by up to this long. After a more recent attempt, the first minutes would have too few of them. */
const LAST_ATTEMPT_AGO_MS = LONGEST_DELAY_SECONDS * 1000;

/**
 * The copies of a service go to the nodes after its own. In each minute of a quarter of an hour, equally many jobs run.
 */
export function jobsOf(index: number, size: WorldSize, nowMs: number): BenchJob[] {
  const { name: guestName, node } = serviceOf(index, size);
  return Array.from({ length: size.copies ?? 0 }, (_, copy) => {
    const targetNodeId = ((index + copy + 1) % size.nodes) + 1;
    const targetNodeName = `n${targetNodeId}`;
    const minute = (index * (size.copies ?? 0) + copy) % 15;
    const next = Math.ceil((nowMs - minute * 60_000) / PERIOD_MS) * PERIOD_MS + minute * 60_000;
    const now = rfc3339(nowMs);
    const ready = { type: "Ready", status: "True", reason: "Scheduled", message: `from ${node} to ${targetNodeName}` };
    const conditions = [{ ...ready, observedGeneration: 1, lastTransitionTime: now }] as Condition[];
    return {
      name: `${guestName}.${targetNodeName}`,
      spec: { guestName, targetNodeName, schedule: `${minute}/15` },
      planned: {
        observedGeneration: 1,
        jobId: `${100 + index}-${targetNodeId}`,
        sourceNodeName: node,
        targetNodeName,
        nextSyncTime: rfc3339(next),
        conditions,
      },
      ran: {
        state: "Idle",
        lastAttemptTime: rfc3339(nowMs - LAST_ATTEMPT_AGO_MS),
        lastSyncTime: now,
        failCount: 0,
        snapshot: { name: SNAPSHOT, guid: "1", creationTime: now },
        copies: [{ nodeName: targetNodeName, snapshotName: SNAPSHOT, creationTime: now, volumeNames: ["root"] }],
      },
    };
  });
}

/** An agent's result for a successful command under an armed watchdog. */
export function answerFrom(nodeName: string, uid: string): NonNullable<HAResourceStatus["result"]> {
  return { uid, outcome: "Ok", nodeName, armed: true };
}

/** The status of a service that an earlier leader started. */
export function startedOn(node: string): HAResourceStatus {
  const uid = "0.0.1";
  return {
    state: "Started",
    nodeName: node,
    guarded: true,
    command: { uid, action: "Start" },
    result: answerFrom(node, uid),
  };
}

export const RESOURCE = { state: "Started" } satisfies Partial<HAResource["spec"]>;

export function nodeSpec(index: number): Partial<ClusterNode["spec"]> {
  return { nodeId: index + 1 };
}

/** The status that a node's agent reports. @param corosync undefined if corosync is not running */
export function nodeStatus(
  index: number,
  corosync: { readonly version: number; readonly report: NodeMembership } | undefined,
): ClusterNodeStatus {
  const address = `10.6.0.${index + 1}`;
  const others = (corosync?.report.members.length ?? 1) - 1;
  return {
    addresses: [{ interface: "eth0", address: `${address}/16` }],
    capacity: { cpu: CORES, memoryBytes: MEMORY_BYTES },
    // The CRM waits twice as long for a watchdog that it does not know.
    watchdog: { identity: "Software Watchdog" },
    corosync:
      corosync === undefined
        ? { running: false }
        : {
            running: true,
            configVersion: corosync.version,
            quorate: corosync.report.quorate,
            ringId: corosync.report.ringId,
            members: [...corosync.report.members],
          },
    ...(corosync === undefined ? {} : { linkStatus: [{ number: 0, address, peersUp: others, peersTotal: others }] }),
  };
}
