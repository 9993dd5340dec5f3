/** Scenario operations on pools, the replication network and replication objects. */

import {
  CLUSTERS,
  consentOf,
  DATA_LOSS_ANNOTATION,
  DISK_INVENTORIES,
  findCondition,
  GUESTS,
  HA_RESOURCES,
  hadMoves,
  RECOVERY_POINTS,
  REPLICATION_JOBS,
  REPLICATION_POLICIES,
  volumeMoves,
} from "../../crds/index.ts";
import { change, create, remove } from "../administration.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import type { Op, ScenarioJob } from "../scenario.ts";
import type { Stage } from "../stage.ts";
import { jobName, jobSpec, POLICY_LABEL } from "./objects.ts";

const YEAR_MS = 365 * 86_400_000;

const node = (op: Op): string => String(op.node);
const guest = (op: Op): string => String(op.service);
const job = (op: Op): string => jobName(guest(op), String(op.target));

const OPERATIONS: Readonly<Record<string, (op: Op, world: Stage) => void>> = {
  "pool.lose": (op, { disks }) => disks.setPool(node(op), "Missing"),
  "pool.fill": (op, { disks }) => disks.pool(node(op)).state !== "Missing" && disks.setPool(node(op), "Full"),
  "pool.suspend": (op, { disks }) => disks.pool(node(op)).state !== "Missing" && disks.setPool(node(op), "Suspended"),
  /** Repairs the pool or, with `empty`, replaces it with an empty one. */
  "pool.mend": (op, { disks }) => disks.setPool(node(op), "Available", { isEmpty: op.empty === true }),
  /**
   * Cuts the host's replication network while `up` is false. `seconds` sets the duration of each stream to the host or,
   * with `only_full`, of each full stream.
   */
  "transfer.link": (op, { disks: { transfers } }) => {
    if (op.up === false) transfers.cut.add(node(op));
    else transfers.cut.delete(node(op));
    if (typeof op.seconds === "number") transfers.slow.set(node(op), op.seconds * 1000);
    else transfers.slow.delete(node(op));
    if (op.only_full === true) transfers.slowWhenFull.add(node(op));
    else transfers.slowWhenFull.delete(node(op));
  },
  "job.run": (op, world) => change(world, REPLICATION_JOBS, job(op), { spec: { runNow: `${world.time.now}` } }),
  "job.add": (op, world) =>
    create(world, REPLICATION_JOBS, {
      metadata: { namespace: NAMESPACE, name: job(op) },
      spec: jobSpec(guest(op), String(op.target), op as ScenarioJob),
    }),
  /** Deletes a ReplicationJob. With `keep`, its copies stay. */
  "job.delete": (op, world) => {
    if (op.keep === true) change(world, REPLICATION_JOBS, job(op), { spec: { removalPolicy: "Keep" } });
    remove(world, REPLICATION_JOBS, job(op));
  },
  /** Suspends the guest's ReplicationPolicy or all its jobs. With `suspend: false`, resumes them. */
  "job.suspend": (op, world) => {
    const patch = { spec: { suspend: op.suspend !== false } };
    if (world.api.peek(REPLICATION_POLICIES, { namespace: NAMESPACE, name: guest(op) }))
      return change(world, REPLICATION_POLICIES, guest(op), patch);
    for (const { metadata, spec } of world.api.all(REPLICATION_JOBS))
      if (spec.guestName === guest(op)) change(world, REPLICATION_JOBS, metadata.name, patch);
  },
  "policy.delete": (op, world) => remove(world, REPLICATION_POLICIES, guest(op)),
  "policy.unselect": (op, world) =>
    change(world, GUESTS, guest(op), { metadata: { labels: { [POLICY_LABEL]: null } } }),
  "points.discard": (_, world) => {
    for (const point of world.api.all(RECOVERY_POINTS))
      if (world.disks.giveUp(point))
        change(world, RECOVERY_POINTS, point.metadata.name, { spec: { state: "Discarded" } });
  },
  /** Asks each node to destroy the leftovers that it lists, as `remove-disk` does. */
  "leftovers.remove": (_, world) => {
    for (const { metadata, status: { leftovers = [] } = {} } of world.api.all(DISK_INVENTORIES)) {
      if (leftovers.length === 0) continue;
      for (const each of leftovers)
        world.disks.giveUpVolume(world.disks.pool(metadata.name, each.storageName).find(each));
      change(world, DISK_INVENTORIES, metadata.name, { spec: { removeLeftovers: leftovers.map(({ id }) => id) } });
    }
  },
  /**
   * Ages all RecoveryPoints by a year. Expiring them takes two calls, because agents first announce an expiry. That is
   * no consent: a write may expire only if a user's restore replaced it, or a user has set a limit for lost writes.
   */
  "points.age": (_, { api, disks }) => {
    for (const volume of disks.replaced.splice(0)) disks.giveUpVolume(volume);
    if (api.all(CLUSTERS)[0]?.spec.recoveryPoints.lostWritesMaxAgeDays !== undefined)
      for (const point of api.all(RECOVERY_POINTS)) disks.giveUp(point);
    disks.pointsAgedMs += YEAR_MS;
  },
  /** A user accepts the data loss of a failover that waits because the guest's copy is too old. */
  "service.consent": (op, world) => {
    const key = { namespace: NAMESPACE, name: guest(op) };
    const resource = world.api.peek(HA_RESOURCES, key);
    const isAsked = findCondition(resource, "Fresh")?.reason === "ConsentNeeded";
    if (resource === undefined || (resource.status?.state !== "Recovery" && !isAsked)) return;
    const annotations = {
      [DATA_LOSS_ANNOTATION]: consentOf(resource, world.api.peek(GUESTS, key), world.api.all(DISK_INVENTORIES)),
    };
    change(world, HA_RESOURCES, guest(op), { metadata: { annotations } });
  },
};

/** Performs a scenario operation if it concerns pools or replication. @returns whether it did */
export function operateOnDisks(op: Op, world: Stage): boolean {
  if (op.op === "repair") repair(world);
  const operation = Object.hasOwn(OPERATIONS, op.op) ? OPERATIONS[op.op] : undefined;
  operation?.(op, world);
  return operation !== undefined;
}

function repair(world: Stage): void {
  const { api, disks } = world;
  for (const pool of disks.pools) disks.setPool(pool.node, "Available");
  disks.transfers.cut.clear();
  disks.transfers.slow.clear();
  // After an etcd restore, an administrator reapplies the edits that removed volumes.
  for (const { metadata, spec } of api.all(GUESTS)) {
    const volumes = spec.volumes?.filter(({ name }) => !disks.writers.get(metadata.name)?.returned.has(name));
    if (volumes?.length !== spec.volumes?.length) change(world, GUESTS, metadata.name, { spec: { volumes } });
  }
  // The retry after a full pool can take half an hour, so an administrator runs a job that holds up a move or its cleanup.
  for (const { metadata, spec, status } of api.all(REPLICATION_JOBS)) {
    const owner = api.peek(GUESTS, { namespace: NAMESPACE, name: spec.guestName });
    if (
      status?.lastRun?.reason === "NoSpace" &&
      owner !== undefined &&
      (hadMoves(owner) || volumeMoves(owner).length > 0)
    )
      change(world, REPLICATION_JOBS, metadata.name, { spec: { runNow: `${world.time.now}` } });
  }
}
