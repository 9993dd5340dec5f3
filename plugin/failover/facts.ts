/** What objects and events know of one failover, in milliseconds since the epoch. Pure. */
import type { ClusterNode, FenceProof, HAResource, ProofReport } from "../../crds/index.ts";
import type { Event } from "../../kube/index.ts";

export interface FailoverFacts {
  /** The node that was lost. */
  readonly node: string;
  readonly namespace: string | undefined;
  /**
   * When it was last heard by one of the witnesses. If they do not say that: when it renewed its Lease for the last
   * time.
   */
  readonly beganMs: number;
  readonly wasHeard: boolean;
  /** Its Lease was taken. */
  readonly fencedMs: number;
  /** Its Lease changed for the last time. */
  readonly leaseMs: number;
  /** By when its host was reset. Undefined when no watchdog proved that. */
  readonly reset: { readonly lastPetMs: number; readonly offMs: number } | undefined;
  readonly witnesses: readonly Witness[];
  readonly guests: readonly MovedGuest[];
}

/** A node whose report counted. */
export interface Witness {
  readonly node: string;
  /** Since when it heard nothing of the lost node. Undefined: it did not say so. */
  readonly deafMs: number | undefined;
  /** Since when its membership lacked the node. */
  readonly withoutMs: number;
}

export interface MovedGuest {
  readonly name: string;
  /** Where it goes on. */
  readonly target: string;
  readonly orderedMs: number;
  /** Undefined: it does not run yet. */
  readonly runsMs: number | undefined;
  /** The times are those of events. Else they are rounded. */
  readonly isExact: boolean;
}

export interface FailoverObjects {
  readonly nodes: readonly ClusterNode[];
  readonly resources: readonly HAResource[];
  readonly events: readonly Event[];
}

/**
 * The last failover of a node or of a guest.
 * @param name of a ClusterNode or an HAResource; undefined: the newest failover of all
 * @returns undefined when there is none, or none with a proof
 */
export function findFailover(objects: FailoverObjects, name: string | undefined): FailoverFacts | undefined {
  const { nodes, resources } = objects;
  const named = nodes.find(({ metadata }) => metadata.name === name);
  if (named !== undefined) return failoverFacts(named, objects);
  const guest = resources.filter(({ metadata }) => metadata.name === name);
  const source = guest[0]?.status?.lastFailover?.sourceNodeName;
  const decided = (node: ClusterNode) => node.status?.fence?.lastFence?.proof?.decisionTime ?? "";
  const [lost] = nodes
    .filter((node) => decided(node) !== "" && (name === undefined || node.metadata.name === source))
    .sort((a, b) => (decided(a) > decided(b) ? -1 : 1));
  const facts = lost && failoverFacts(lost, name === undefined ? objects : { ...objects, resources: guest });
  // The node was fenced once more since the guest left it.
  return name !== undefined && facts?.guests.length === 0 ? undefined : facts;
}

/** Times of objects are whole seconds. */
const ROUNDING_MS = 2_000;

/** @returns undefined when the node has no record of a fence with a proof. */
function failoverFacts(node: ClusterNode, objects: FailoverObjects): FailoverFacts | undefined {
  const { fenceTime = "", proof } = node.status?.fence?.lastFence ?? {};
  if (proof === undefined) return undefined;
  const { name, namespace } = node.metadata;
  const fencedMs = Date.parse(proof.decisionTime);
  const witnesses = (proof.memberships ?? []).flatMap(({ reports }) => reports.map((each) => witness(each, fencedMs)));
  const heard = witnesses.flatMap(({ deafMs }) => deafMs ?? []);
  const leaseMs = fencedMs - (proof.lease.unchangedMilliseconds ?? 0);
  const beganMs = heard.length > 0 ? Math.max(...heard) : leaseMs;
  return {
    node: name,
    namespace,
    beganMs,
    wasHeard: heard.length > 0,
    fencedMs,
    leaseMs,
    reset: resetOf(proof, witnesses, beganMs),
    witnesses,
    guests: objects.resources
      .filter(({ status }) => isOf(status?.lastFailover, name, fenceTime))
      .map((resource) => movedGuest(resource, objects.events, fencedMs))
      .sort((a, b) => a.orderedMs - b.orderedMs || (a.name < b.name ? -1 : 1)),
  };
}

function witness(report: ProofReport, fencedMs: number): Witness {
  const { nodeName: node, renewedMilliseconds, ageMilliseconds = 0, silentMilliseconds: silent } = report;
  const deafMs = fencedMs - renewedMilliseconds - ageMilliseconds - silent;
  return { node, deafMs: silent === 0 ? undefined : deafMs, withoutMs: fencedMs - report.missingSinceMilliseconds };
}

/** The inequality of the proof as times: by then, the host had petted for the last time, and was reset. */
function resetOf({ evidence, timings }: FenceProof, witnesses: readonly Witness[], beganMs: number) {
  if (timings === undefined) return undefined;
  const { quorumProofAgeMilliseconds: f, watchdogMilliseconds: w } = timings;
  const isSilence = evidence === "Silence";
  // Any majority has one of the witnesses in it, and that may be the last one that heard of the host.
  const from = isSilence ? beganMs : Math.max(...witnesses.map(({ withoutMs }) => withoutMs));
  const lastPetMs = from + (isSilence ? timings.contactAgeMilliseconds : timings.membershipChangeMilliseconds) + f;
  return { lastPetMs, offMs: lastPetMs + w };
}

function isOf(failover: NonNullable<HAResource["status"]>["lastFailover"], node: string, fenceTime: string): boolean {
  if (failover?.sourceNodeName !== node || failover.fenceTime === undefined) return false;
  return Math.abs(Date.parse(failover.fenceTime) - Date.parse(fenceTime)) <= ROUNDING_MS;
}

function movedGuest(
  { metadata: { name }, status }: HAResource,
  events: readonly Event[],
  fencedMs: number,
): MovedGuest {
  const { targetNodeName: target = "?", startTime } = status?.lastFailover ?? {};
  const first = (reason: string, fromMs: number, toMs = Number.POSITIVE_INFINITY) => {
    const times = events
      .filter(
        (event) => event.reason === reason && event.regarding.kind === "HAResource" && event.regarding.name === name,
      )
      .flatMap(({ eventTime, series }) => [Date.parse(eventTime ?? ""), Date.parse(series?.lastObservedTime ?? "")])
      .filter((time) => time >= fromMs && time <= toMs);
    return times.length === 0 ? undefined : Math.min(...times);
  };
  const ordered = first("Recovered", fencedMs);
  const orderedMs = ordered ?? fencedMs;
  const recordedMs = startTime === undefined ? undefined : Math.max(orderedMs, Date.parse(startTime));
  // The event has the time of another host. The record is of the controllers, who heard of the start later.
  const started = first("Started", orderedMs, recordedMs === undefined ? undefined : recordedMs + 1_000);
  const isExact = ordered !== undefined && (started !== undefined || recordedMs === undefined);
  return { name, target, orderedMs, runsMs: started ?? recordedMs, isExact };
}
