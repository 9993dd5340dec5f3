import {
  BACKUPS,
  type Backup,
  findCondition,
  hasEnded,
  type Migration,
  PROMOTIONS,
  type Promotion,
  RESTORES,
  type ReplicationJob,
  type Restore,
  type TransferProgress,
} from "../../../crds/index.ts";
import { EVENTS, type Event, ForbiddenError } from "../../../lib/kube/index.ts";
import { bytes, progressText } from "../../shared/age.ts";
import { timeOfEvent } from "../../shared/cluster-view.ts";
import type { Activity, EventRow, Meter, Transfer } from "../model.ts";
import { all, badgeOf, joined, newestFirst, type Scene } from "./scene.ts";

const MOST_TRANSFERS = 100;
const MOST_EVENTS = 100;
const PHASES: Readonly<Record<string, string>> = {
  Disks: "Copying disks",
  Memory: "Copying memory",
  HandedOver: "Handed over",
};

export async function activity(scene: Scene): Promise<Activity> {
  const [transfers, events] = await Promise.all([transfersOf(scene), eventsOf(scene)]);
  return { kind: "activity", transfers: transfers.slice(0, MOST_TRANSFERS), events };
}

/** The activity list of moves, backups and so on: running ones first, then the newest. A ReplicationJob has one row. */
export async function transfersOf(scene: Scene): Promise<Transfer[]> {
  const [backups, restores, promotions] = await Promise.all([
    all(scene, BACKUPS),
    all(scene, RESTORES),
    all(scene, PROMOTIONS),
  ]);
  const { migrations, jobs } = scene.cluster;
  const runs = jobs.filter(({ status }) => status?.state === "Running" || status?.lastRun);
  const found = [
    ...migrations.map(ofMove),
    ...restores.map((restore) =>
      ofStore(
        restore,
        restore.status?.guestName ?? restore.spec.guestName ?? "",
        `Restore of ${restore.spec.backupName}`,
      ),
    ),
    ...backups.map((backup) => ofStore(backup, backup.spec.guestName, `Backup to ${backup.spec.storeName}`)),
    ...promotions.flatMap(ofPromotion),
    ...runs.map(ofRun),
  ];
  const running = found.filter(({ progress }) => progress !== undefined);
  return [...running, ...newestFirst(found.filter(({ progress }) => progress === undefined))];
}

function meterOf(progress: TransferProgress | undefined): Meter {
  const share = progress?.total ? Math.min(1, (progress.bytes ?? 0) / progress.total) : undefined;
  return { share, text: progress === undefined ? "" : progressText(progress) };
}

function ofMove(migration: Migration): Transfer {
  const { metadata, spec, status = {} } = migration;
  const { state = "Pending", phase, mode, sourceNodeName: from, downtimeMilliseconds: pause } = status;
  const isOver = state === "Succeeded" || state === "Failed";
  return {
    guest: spec.guestName,
    what: joined([mode === "Live" ? "Live move" : "Move", from && `from ${from}`, `to ${spec.targetNodeName}`], " "),
    state: isOver ? badgeOf(state) : { text: PHASES[phase ?? ""] ?? phase ?? state, tone: "busy" },
    time: status.completionTime ?? metadata.creationTimestamp,
    detail:
      state === "Succeeded" && pause !== undefined
        ? `downtime ${pause} ms`
        : (findCondition(migration, "Succeeded")?.message ?? ""),
    progress: isOver ? undefined : meterOf(status.progress),
  };
}

function ofStore(object: Backup | Restore, guest: string, what: string): Transfer {
  const { metadata, status = {} } = object;
  const { phase = "Pending" } = status;
  const { addedBytes, dataTime } = object.kind === "Backup" ? (object.status ?? {}) : {};
  return {
    guest,
    what,
    state: hasEnded(object) ? badgeOf(phase) : { text: phase, tone: "busy" },
    time: status.completionTime ?? dataTime ?? metadata.creationTimestamp,
    detail:
      phase === "Completed" && addedBytes !== undefined
        ? `${bytes(addedBytes)} added`
        : (findCondition(object, "Ready")?.message ?? ""),
    progress: hasEnded(object) ? undefined : meterOf(status.progress),
  };
}

function ofPromotion({ metadata, spec, status }: Promotion): Transfer[] {
  return (status?.guests ?? []).map(({ name, phase, message = "", startTime }) => {
    const isOver = phase === "Completed" || phase === "Failed";
    return {
      guest: name,
      what: `${spec.type} promotion to this site`,
      state: isOver ? badgeOf(phase) : { text: phase, tone: "busy" },
      time: startTime ?? status?.completionTime ?? metadata.creationTimestamp,
      detail: message,
      progress: isOver ? undefined : meterOf(undefined),
    };
  });
}

function ofRun({ metadata, spec, status = {} }: ReplicationJob): Transfer {
  const {
    outcome = "Interrupted",
    startTime,
    completionTime,
    bytes: sent = 0,
    full,
    message = "",
  } = status.lastRun ?? {};
  const result = outcome === "Succeeded" ? `${bytes(sent)}${full ? ", in full" : " of changes"}` : message;
  const runs = status.state === "Running";
  return {
    guest: spec.guestName,
    // Show the target node only during a replication run. A past run's target may differ, if the guest has moved.
    what: runs ? `Replication to ${status.targetNodeName ?? spec.targetNodeName}` : `Replication ${metadata.name}`,
    state: runs ? { text: "Running", tone: "busy" } : badgeOf(outcome),
    time: runs ? (status.lastAttemptTime ?? startTime) : (completionTime ?? startTime),
    detail: runs ? "" : result,
    progress: runs ? meterOf(status.progress) : undefined,
  };
}

/** The latest events, newest first. Undefined if the user may not read events. */
export async function eventsOf(
  { objects, cluster }: Scene,
  only: (event: Event) => boolean = () => true,
): Promise<EventRow[] | undefined> {
  try {
    const { items } = await objects.list(EVENTS, { namespace: cluster.namespace });
    const rows = items.filter(only).map((event): EventRow => {
      const { regarding, reason, type, note = "", series } = event;
      return {
        time: timeOfEvent(event),
        object: `${regarding.kind} ${regarding.name}`,
        reason: { text: reason, tone: type === "Warning" ? "warn" : "idle" },
        note: series === undefined ? note : `${note} (${series.count} times)`,
      };
    });
    return newestFirst(rows).slice(0, MOST_EVENTS);
  } catch (error) {
    if (error instanceof ForbiddenError) return undefined;
    throw error;
  }
}
