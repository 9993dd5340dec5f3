/** Processes Migration objects, the moves that users request. A guest's Migrations run one at a time. */

import {
  byAge,
  type Condition,
  GUESTS,
  MANAGERS,
  MIGRATIONS,
  type Migration,
  type MigrationStatus,
  refusalOfLive,
  WOULD_WRITE_ALONE,
} from "../../crds/index.ts";
import { applyStatus, identityOf, patch, rfc3339, type Write } from "../../lib/kube/index.ts";
import { named } from "../../lib/named.ts";
import { conditionsOf, ownStatusDiffers } from "../conditions.ts";
import { type ForcedVerdict, type ForceFacts, forcedVerdict } from "./forced-move.ts";
import { figuresOf, reportsIn } from "./live-moves.ts";
import type { MigrationFacts } from "./migration-verdict.ts";
import {
  awaitsStart,
  failed,
  hasBegun,
  isPossible,
  type MigrationVerdict,
  uidOf,
  verdictOf,
} from "./migration-verdict.ts";
import type { ClusterObjects } from "./objects.ts";
import { answerOf, type CrmState, type CrmView, type GuestRequest, type RefusedRequest } from "./step/index.ts";

export function isEnded({ status }: Pick<Migration, "status">): boolean {
  return status?.state === "Succeeded" || status?.state === "Failed";
}

/** Migrations that ended long ago and can be deleted. */
export function expired(objects: ClusterObjects, wallMs: number): Migration[] {
  return objects.migrations.filter(({ metadata, spec, status }) => {
    if (status?.completionTime === undefined || metadata.deletionTimestamp !== undefined) return false;
    return wallMs - Date.parse(status.completionTime) >= spec.ttlSecondsAfterFinished * 1000;
  });
}

/** Clears `Guest.status.migrationUid` once its Migration is over, because agents of 0.3.0 take it as a start request. */
export function spentStarts({ guests, migrations }: ClusterObjects): Write[] {
  const open = new Set(migrations.filter((migration) => !isEnded(migration)).map(uidOf));
  return guests.flatMap(({ metadata, status }) => {
    if (status?.migrationUid === undefined || open.has(status.migrationUid)) return [];
    const { uid, resourceVersion } = metadata;
    const change = { metadata: { uid, resourceVersion }, status: { migrationUid: null } };
    return [patch(GUESTS, metadata, change, MANAGERS.ha, "status")];
  });
}

/**
 * Turns Migration objects into move requests for the CRM, and computes their statuses. A final status is kept in memory
 * until the cache shows it, so that a lagging cache or a failed write never repeats a move.
 */
export class Migrations {
  readonly #ended = new Map<string, MigrationStatus>();
  /** Migration uid -> the error that the agent reported for its move. */
  readonly #failures = new Map<string, string>();

  /**
   * Keeps the errors of failed moves. Call it before the CRM writes its next commands, whose results replace them: a
   * failed write can postpone a Migration's status until after that.
   */
  recordFailures(view: CrmView, { guests }: CrmState): void {
    for (const [guest, record] of Object.entries(guests)) {
      const { request } = record.command;
      if (request === undefined) continue;
      const { outcome, message } = answerOf(record, named(view.guests, guest)?.result) ?? {};
      if ((outcome === "Failed" || outcome === "WrongNode") && message !== undefined)
        this.#failures.set(request, message);
      else this.#failures.delete(request);
    }
  }

  /** Requests for the moves that can begin, and cancellations for deleted Migrations. */
  requests(objects: ClusterObjects, state: CrmState): GuestRequest[] {
    const begin = this.#queues(objects, state).flatMap(([first]) =>
      first !== undefined && mayBegin(first, objects, state) ? [requestOf(first)] : [],
    );
    return [...cancelRequests(objects, state), ...begin];
  }

  /**
   * Returns the CRM's input with `forcedTo` (the target node) set for each guest whose forced Migration may proceed.
   * `isForced` lasts until the guest starts, so that newer data do not overrule the user's choice.
   */
  steer(facts: ForceFacts): CrmView {
    let { view } = facts;
    for (const [{ spec, status }, { recovers, state }] of this.#forced(facts)) {
      const guest = named(view.guests, spec.guestName);
      // A Migration to the node that a failover has already chosen has accepted no age.
      const isArriving = state === "Running" && status?.ageOfDataSeconds !== undefined;
      if (!(recovers || isArriving) || guest === undefined) continue;
      const steered = { ...guest, isForced: true, ...(recovers && { forcedTo: spec.targetNodeName }) };
      view = { ...view, guests: { ...view.guests, [spec.guestName]: steered } };
    }
    return view;
  }

  #forced(facts: ForceFacts): Map<Migration, ForcedVerdict> {
    const firsts = this.#queues(facts.objects, facts.state).flatMap(([first]) => (first?.spec.force ? [first] : []));
    return new Map(firsts.map((migration) => [migration, forcedVerdict(migration, facts)]));
  }

  /** The status updates of unfinished Migrations. `refused` lists the move requests that the CRM has just refused. */
  writes(facts: ForceFacts, refused: readonly RefusedRequest[]): Write[] {
    const { objects, state } = facts;
    const forced = this.#forced(facts);
    const open = objects.migrations.filter((migration) => !isEnded(migration));
    const uids = new Set(open.map(uidOf));
    for (const kept of [this.#ended, this.#failures])
      for (const uid of kept.keys()) if (!uids.has(uid)) kept.delete(uid);
    const found = new Map<string, MigrationStatus>();
    for (const queue of this.#queues(objects, state))
      for (const migration of queue) {
        const known = { ...facts, refused, failure: this.#failures.get(uidOf(migration)) };
        const status = statusInQueue(migration, queue[0] ?? migration, forced.get(migration), known);
        found.set(uidOf(migration), status);
        if (isEnded({ status })) this.#ended.set(uidOf(migration), status);
      }
    return open.flatMap((migration) => {
      const decided = found.get(uidOf(migration)) ?? this.#ended.get(uidOf(migration));
      const status = decided && withDowntime(decided, migration, facts);
      if (status === undefined || !ownStatusDiffers(migration.status, status, OWNED, ["Succeeded", "Live"])) return [];
      return [applyStatus(MIGRATIONS, { metadata: identityOf(migration), status }, MANAGERS.ha)];
    });
  }

  /**
   * Each guest's unfinished Migrations: the running one, then forced ones, then the rest, each by age. Forced ones go
   * first because the rest would wait for a dead node forever.
   */
  #queues(objects: ClusterObjects, state: CrmState): Migration[][] {
    const open = objects.migrations.filter((migration) => !isEnded(migration) && !this.#ended.has(uidOf(migration)));
    const rank = (migration: Migration) => (hasBegun(migration, state) ? 0 : 2) + (migration.spec.force ? 0 : 1);
    const ordered = open.sort((a, b) => rank(a) - rank(b) || byAge(a, b));
    return [...Map.groupBy(ordered, ({ spec }) => spec.guestName).values()];
  }
}

/** @param first the guest's Migration whose turn it is */
function statusInQueue(
  migration: Migration,
  first: Migration,
  forced: ForcedVerdict | undefined,
  facts: ForceFacts & MigrationFacts,
): MigrationStatus {
  const { guestName } = migration.spec;
  const record = named(facts.state.guests, guestName);
  const node =
    record?.node ?? facts.objects.guests.find(({ metadata }) => metadata.name === guestName)?.status?.nodeName;
  const isBarred = forced?.recovers && (record?.state === "Recovery" || record?.withoutHa);
  const verdict = isBarred ? barred(migration) : (forced ?? verdictOf(migration, first, facts));
  return withMode(statusOf(migration, verdict, node, rfc3339(facts.wallMs)), migration, facts);
}

/**
 * How long a finished live Migration waits for the source to report the downtime. It counts from `completionTime`,
 * which has whole seconds, so the wait can be 1 s shorter.
 */
const DOWNTIME_WITHIN_MS = 3_000;

const OWNED = [
  "observedGeneration",
  "state",
  "mode",
  "sourceNodeName",
  "startTime",
  "completionTime",
  "ageOfDataSeconds",
  "phase",
  "progress",
  "downtimeMilliseconds",
] as const;

/** Finds the migration's report in the source node's Lease. @param isMoving whether it is still in progress */
function sourceReport({ sourceNodeName }: MigrationStatus, { spec }: Migration, facts: ForceFacts, isMoving: boolean) {
  const record = named(facts.state.guests, spec.guestName);
  return reportsIn(facts.objects.leases)
    .filter(({ guest, node, source }) => guest === spec.guestName && node === source && node === sourceNodeName)
    .find(({ uid, run }) => (isMoving ? uid === record?.command.uid : run === record?.arrivedRun));
}

/** Adds a live migration's mode and progress to the status, or the reason why the move is not live. */
function withMode(status: MigrationStatus, migration: Migration, facts: ForceFacts): MigrationStatus {
  const record = named(facts.state.guests, migration.spec.guestName);
  const isMoving = record?.command.request === uidOf(migration);
  if (!(isMoving ? record.state === "Migrate" : migration.status?.mode === "Live"))
    return { ...status, conditions: [...(status.conditions ?? []), ...notLive(migration, isMoving, facts)] };
  const report = sourceReport(status, migration, facts, isMoving);
  const hasArrived = record?.node === migration.spec.targetNodeName;
  const { phase = "Preparing", ...figures } = figuresOf(isMoving || hasArrived ? report : undefined, migration.status);
  const shown = status.state === "Running" && { phase: hasArrived ? "HandedOver" : phase };
  return { ...status, mode: "Live", ...figures, ...shown };
}

/** Adds the downtime to a succeeded live Migration's status. Undefined while the source may still report it. */
function withDowntime(status: MigrationStatus, migration: Migration, facts: ForceFacts): MigrationStatus | undefined {
  if (status.state !== "Succeeded" || status.mode !== "Live" || status.downtimeMilliseconds !== undefined)
    return status;
  const report = sourceReport(status, migration, facts, false);
  if (report?.downtimeMilliseconds !== undefined)
    return { ...status, downtimeMilliseconds: report.downtimeMilliseconds };
  const isRecent = facts.wallMs - Date.parse(status.completionTime ?? "") < DOWNTIME_WITHIN_MS;
  return report !== undefined && isRecent ? undefined : status;
}

/** A Migration's condition Live=False: why the machine is stopped and restarted instead of migrating live. */
function notLive({ metadata, spec, status }: Migration, isMoving: boolean, { view, wallMs }: ForceFacts): Condition[] {
  if (!isMoving || status?.mode === "Relocate") return status?.conditions?.filter(({ type }) => type === "Live") ?? [];
  const { canMoveLive, isLimitedByPause, migrationPolicy, running, result } = named(view.guests, spec.guestName) ?? {};
  if (spec.mode === "Relocate" || !canMoveLive || migrationPolicy === "Restart" || !running) return [];
  const message = isLimitedByPause ? WOULD_WRITE_ALONE : refusalOfLive(result);
  if (message === undefined) return [];
  const finding = { type: "Live", status: "False", reason: "LiveUnavailable", message } as const;
  return conditionsOf([finding], status?.conditions, metadata.generation, rfc3339(wallMs));
}

/**
 * Builds the Failed result for a Migration with `spec.force`, which takes a guest from a host that is off, when HA may
 * not start the guest on the requested target, for example because of an HARule.
 */
function barred({ spec: { guestName, targetNodeName } }: Migration): MigrationVerdict {
  return failed(
    "TargetNotAllowed",
    `HA may not start "${guestName}" on ${targetNodeName}; see kubectl quorate why ${guestName}`,
  );
}

function mayBegin(migration: Migration, objects: ClusterObjects, state: CrmState): boolean {
  const { guestName, targetNodeName, force } = migration.spec;
  if (force !== undefined) return false;
  const record = named(state.guests, guestName);
  if (record === undefined || record.queued !== undefined || state.disarm !== undefined) return false;
  if (awaitsStart(migration, record, objects)) return false;
  const isSettled = record.state === "Started" || record.state === "Stopped";
  return isSettled && record.node !== targetNodeName && !hasBegun(migration, state) && isPossible(migration, objects);
}

function requestOf(migration: Migration): GuestRequest {
  const { guestName: guest, targetNodeName: target, mode } = migration.spec;
  return { id: uidOf(migration), op: "move", guest, target, mode: mode === "Relocate" ? "restart" : "live" };
}

/** Cancels the queued or running moves whose Migration was deleted. No finalizer: the guest always has an owner. */
function cancelRequests({ migrations }: ClusterObjects, { guests }: CrmState): GuestRequest[] {
  const uids = new Set(migrations.map(uidOf));
  return Object.entries(guests).flatMap(([guest, { queued, command }]) => {
    const id = (queued?.op === "move" ? queued.id : undefined) ?? command.request;
    return id === undefined || uids.has(id) ? [] : [{ op: "cancel", guest, id }];
  });
}

/** Builds a Migration's status from its verdict. `node` is the guest's current node. */
function statusOf(
  migration: Migration,
  { state, reason, message, ageOfDataSeconds = migration.status?.ageOfDataSeconds }: MigrationVerdict,
  node: string | undefined,
  wall: string,
): MigrationStatus {
  const before = migration.status;
  const { generation } = migration.metadata;
  const startTime = before?.startTime ?? (state === "Running" ? wall : undefined);
  const source =
    startTime === undefined && migration.spec.force === undefined ? node : (before?.sourceNodeName ?? node);
  const status = ({ Succeeded: "True", Failed: "False", Running: "Unknown", Pending: "Unknown" } as const)[state];
  return {
    observedGeneration: generation ?? 0,
    state,
    ...(source === undefined ? {} : { sourceNodeName: source }),
    ...(startTime === undefined ? {} : { startTime, mode: "Relocate" }),
    ...(ageOfDataSeconds === undefined ? {} : { ageOfDataSeconds }),
    ...(isEnded({ status: { state } }) ? { completionTime: wall } : {}),
    conditions: conditionsOf([{ type: "Succeeded", status, reason, message }], before?.conditions, generation, wall),
  };
}
