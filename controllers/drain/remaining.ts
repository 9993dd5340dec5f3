/** Lists the guests for which `kubectl drain` of a host must still wait, each with the reason. Pure. */
import {
  type AnyResource,
  type Cluster,
  findCondition,
  GUESTS_ANNOTATION,
  type Guest,
  type HAState,
  manualLock,
  nodeLeaseName,
  parseRunningGuests,
  resourcesOf,
  withoutHa,
} from "../../crds/index.ts";
import { type ClusterObjects, onRecord, place, type World, worldOf } from "../ha/index.ts";

/** The objects that a drain reads. The Cluster may be missing, since guests keep running after it is deleted. */
export type DrainObjects = Omit<ClusterObjects, "cluster"> & { readonly cluster: Cluster | undefined };

export interface Remaining {
  readonly guest: string;
  /** Why the guest is still on the drained host, as a phrase that follows its name, such as "moves to node2". */
  readonly why: string;
  /** The guest cannot leave the drained host without an administrator's action. */
  readonly isStuck: boolean;
}

/** The HA states in which the CRM does not start a guest. The guest may still be running. */
const INACTIVE_STATES = new Set<HAState | undefined>([undefined, "Queued", "Stopped", "Error", "Ignored"]);
const NAMED_GUESTS = 8;

/** The guests that a drain must wait for: running or starting on the host, or migrating from or to it. */
export function remainingOn(host: string, { cluster, ...others }: DrainObjects, wallMs: number): Remaining[] {
  const processes = processesOn(host, others);
  const isKnown = (name: string) =>
    cluster !== undefined && others.guests.some(({ metadata }) => metadata.name === name);
  const why = `runs without a ${cluster === undefined ? "Cluster" : "Guest"} object (apply that again, or stop the guest on the host)`;
  const strays = [...processes.keys()].filter((name) => !isKnown(name)).map((guest) => ({ guest, why, isStuck: true }));
  if (cluster === undefined) return strays;
  const objects = { cluster, ...others };
  const resources = new Map(resourcesOf(objects).map((resource) => [resource.metadata.name, resource]));
  const { state, view } = onRecord(objects, wallMs);
  const all = worldOf(state, view);
  // Exclude the drained host from the placement candidates, even if it is not in maintenance yet.
  const world = { ...all, placeable: all.placeable.filter((node) => node !== host) };
  const known = objects.guests.flatMap((guest) => {
    const { name } = guest.metadata;
    const resource = resources.get(name);
    if (!processes.has(name) && !isOn(host, guest, resource)) return [];
    return [{ guest: name, ...causeOf(host, guest, resource, objects, world) }];
  });
  return [...strays, ...known];
}

/** Lists the guests that a drain waits for in one line, beginning with those that need an administrator. */
export function remainingText(remaining: readonly Remaining[]): string {
  const sorted = remaining.toSorted((a, b) => Number(b.isStuck) - Number(a.isStuck) || (a.guest < b.guest ? -1 : 1));
  const more = sorted.length > NAMED_GUESTS ? [`and ${sorted.length - NAMED_GUESTS} more`] : [];
  return [...sorted.slice(0, NAMED_GUESTS).map(({ guest, why }) => `${guest} ${why}`), ...more].join("; ");
}

/** The running guests in the host's Lease. Empty if the agent is not ready, since the Lease is then stale. */
function processesOn(
  host: string,
  { nodes, leases }: Pick<ClusterObjects, "nodes" | "leases">,
): ReadonlyMap<string, string> {
  const node = nodes.find(({ metadata }) => metadata.name === host);
  const lease = leases.find(({ metadata }) => metadata.name === nodeLeaseName(host));
  const isAgentReady = findCondition(node, "AgentReady")?.status === "True";
  return (isAgentReady && parseRunningGuests(lease?.metadata.annotations?.[GUESTS_ANNOTATION])) || new Map();
}

function isOn(host: string, { status }: Guest, resource: AnyResource | undefined): boolean {
  const { state, targetNodeName } = resource?.status ?? {};
  if (targetNodeName === host) return true;
  if (status?.nodeName !== host) return false;
  return !INACTIVE_STATES.has(state) || ["Running", "Starting", "Stopping"].includes(status.state ?? "");
}

function causeOf(
  host: string,
  { metadata: { name, namespace }, status }: Guest,
  resource: AnyResource | undefined,
  { cluster, nodes }: ClusterObjects,
  world: World,
): Omit<Remaining, "guest"> {
  const leaves = (why: string) => ({ why, isStuck: false });
  const stuck = (why: string) => ({ why, isStuck: true });
  const see = `see kubectl quorate why ${name} -n ${namespace}`;
  const { state, targetNodeName: target, moveBlockedBy } = resource?.status ?? {};
  if (target !== undefined) return leaves(target === host ? "is still arriving" : `moves to ${target}`);
  if (resource === undefined || status?.nodeName !== host) return leaves("still has a process here");
  if (state === "RequestStop" || state === "Stopping") return leaves("stops");
  const node = nodes.find(({ metadata }) => metadata.name === host);
  if (findCondition(node, "AgentReady")?.status === "False")
    return stuck(`cannot move while the agent of ${host} is unreachable (${see})`);
  if (withoutHa(resource) === "Unset") return stuck("has neither HA nor spec.runStrategy (migrate it, or stop it)");
  if (state === "Ignored" || state === "Error") return stuck(`is in the HA state ${state} (${see})`);
  if (cluster.spec.ha.disarm !== undefined) return stuck("stays while HA is disarmed (kubectl quorate arm)");
  if (manualLock({ status }) !== undefined) return leaves(`waits for its lock ${status.lock}`);
  const record = world.guests.get(name);
  if (record !== undefined && place(name, record, "stay", world).node === undefined)
    return stuck(`has no other node that can take it (${see})`);
  if (moveBlockedBy !== undefined)
    return stuck(`has the migrationPolicy LiveOnly, and ${moveBlockedBy} (stop it, or migrate it with --relocate)`);
  return leaves(
    resource.status?.result?.outcome === "Failed" ? `waits for another try (${see})` : "waits for its turn",
  );
}
