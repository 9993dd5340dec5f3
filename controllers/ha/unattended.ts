/** Explains in their conditions why HA objects are ignored: their Cluster is missing, or controls no hosts yet. */
import {
  type Cluster,
  findCondition,
  HA_GROUPS,
  HA_RESOURCES,
  HA_RULES,
  type HAResource,
  MANAGERS,
  MIGRATIONS,
} from "../../crds/index.ts";
import { type ResourceType, rfc3339 } from "../../lib/kube/index.ts";
import { type Conditioned, conditionWrite, type Finding } from "../conditions.ts";
import {
  adoptedClusterOf,
  apart,
  type CacheSnapshot,
  type Controller,
  clusterOrSuccessorOf,
  type Moment,
  type Plan,
} from "../runtime/index.ts";
import { FRESH } from "./freshness.ts";
import { awaitsAgent, initialReadyWrite } from "./guest-status.ts";
import { isEnded } from "./migrations.ts";
import { isQueued, queuedWrite } from "./queued.ts";

/** Sets conditions on HA objects while no Cluster controls their hosts. Guests' stored states and commands are kept. */
export function unattendedController(): Controller<never, Record<never, never>> {
  return {
    name: "unattended",
    reads: {
      clusters: true,
      configMaps: true,
      guests: true,
      resources: true,
      groups: true,
      rules: true,
      migrations: true,
    },
    gather: {},
    plan: planUnattended,
  };
}

export function planUnattended(
  snapshot: CacheSnapshot,
  _: undefined,
  { wallMs }: Pick<Moment, "wallMs">,
): Plan<never, Record<never, never>> {
  const { guests, resources, groups, rules, migrations } = snapshot;
  if (adoptedClusterOf(snapshot) !== undefined) return { work: apart() };
  const ready = unattended(snapshot.namespace, clusterOrSuccessorOf(snapshot));
  const wall = rfc3339(wallMs);
  const writerFor = <T extends Conditioned>(type: ResourceType<T>, finding = ready) => {
    return (object: T) => conditionWrite(type, object, finding, MANAGERS.ha, wall) ?? [];
  };
  const waits: Finding = { ...ready, type: "Succeeded", status: "Unknown" };
  return {
    work: apart(
      ...guests.filter(awaitsAgent).flatMap((guest) => initialReadyWrite(guest, ready, wall) ?? []),
      ...resources.flatMap((resource) =>
        isQueued(resource)
          ? (queuedWrite(resource, ready, wall) ?? [])
          : writerFor(HA_RESOURCES)(withoutFreshClaim(resource)),
      ),
      ...groups.flatMap(writerFor(HA_GROUPS)),
      ...rules.flatMap(writerFor(HA_RULES)),
      ...migrations.filter((migration) => !isEnded(migration)).flatMap(writerFor(MIGRATIONS, waits)),
    ),
  };
}

/** Drops Fresh=True, because the copies age while replication is paused and no CRM updates that condition. */
function withoutFreshClaim(resource: HAResource): HAResource {
  if (findCondition(resource, FRESH)?.status !== "True") return resource;
  // Without Ready, the conditions are written even if Ready has not changed.
  const conditions = resource.status?.conditions?.filter(({ type }) => type !== FRESH && type !== "Ready");
  return { ...resource, status: { ...resource.status, conditions: conditions ?? [] } };
}

/** The condition Ready of an object whose Cluster is missing, or does not control its hosts yet. */
export function unattended(namespace: string, cluster: Cluster | undefined): Finding {
  const type = "Ready";
  if (cluster === undefined) {
    const message = `no Cluster in namespace "${namespace}"; apply one first`;
    return { type, status: "False", reason: "ClusterNotFound", message };
  }
  const message = `Cluster "${cluster.metadata.name}" has no hosts yet, so nothing is decided; see its condition Adopted`;
  return { type, status: "Unknown", reason: "ClusterNotReady", message };
}
