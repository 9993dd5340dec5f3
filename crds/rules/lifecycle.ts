/**
 * Gives each guest without an HAResource an implicit one, derived from its `spec.runStrategy` and `status.lifecycle`.
 * The CRM and the LRM can then start and stop all guests with the same commands.
 */

import { Memo } from "../../lib/memo.ts";
import type { Guest, HAResource, RunStrategy } from "../types.ts";
import { DRILL_LABEL } from "./snapshots.ts";
import { volumeMoves } from "./volume-moves.ts";

/** Annotation of a Guest: `<Start|Stop|Restart>/<any unique text>`. The CRM acts on each value once, and removes it. */
export const REQUEST_ANNOTATION = "quorate.dev/request";

/**
 * Annotation of a Guest: its stop cuts the power at once. The value is `status.startTime`, so the annotation cannot
 * affect a later run. Under HA, `/<generation>` names the version of the HAResource that requests the stop.
 */
export const FORCE_STOP_ANNOTATION = "quorate.dev/force-stop";

/** The time of a guest without a timeout where a stop cannot wait, and the stored default of an HAResource. */
export const DEFAULT_STOP_TIMEOUT_SECONDS = 60;

/** The annotation that forces the stop of the guest's current run. Empty if it has never run. */
export function forcedStop({ status }: Guest, resource: HAResource | undefined): Record<string, string> {
  const generation = resource === undefined ? "" : `/${resource.metadata.generation}`;
  return status?.startTime === undefined ? {} : { [FORCE_STOP_ANNOTATION]: `${status.startTime}${generation}` };
}

export function isStopForced({ metadata, status }: Guest): boolean {
  return (
    status?.startTime !== undefined && metadata.annotations?.[FORCE_STOP_ANNOTATION]?.split("/")[0] === status.startTime
  );
}

/** Whether the Guest's forced stop is complete, or was withdrawn, as by GitOps. It must not apply to a later stop. */
export function isForcedStopOver(guest: Guest, resource: HAResource | undefined): boolean {
  const value = guest.metadata.annotations?.[FORCE_STOP_ANNOTATION];
  if (value === undefined) return false;
  if (!isStopForced(guest) || guest.status?.state === "Stopped") return true;
  const { metadata, spec, status } = resource ?? implicitResource(guest);
  // The cached HAResource may be older than the annotation.
  const isCurrent = resource === undefined || (metadata.generation ?? 0) >= Number(value.split("/")[1] ?? 0);
  return isCurrent && spec.state === "Started" && status?.state !== "RequestStop" && parseRequest(guest) === undefined;
}

/**
 * The seconds after which a stop kills the guest. Undefined if the user has set none, so that the stop waits. The API
 * server defaults the HAResource's field, so 60 counts as unset there.
 */
export function stopTimeoutOf(guest: Guest, resource: HAResource | undefined): number | undefined {
  const underHa = resource?.spec.stopTimeoutSeconds ?? DEFAULT_STOP_TIMEOUT_SECONDS;
  if (underHa !== DEFAULT_STOP_TIMEOUT_SECONDS) return underHa;
  // A FailoverTest's clone is destroyed after its stop, and nobody is there to force it.
  const isDisposable = guest.metadata.labels?.[DRILL_LABEL] !== undefined;
  return guest.spec.stopTimeoutSeconds ?? (isDisposable ? DEFAULT_STOP_TIMEOUT_SECONDS : undefined);
}

/** The seconds that a guest gets where its stop cannot wait indefinitely, as in its host's shutdown. */
export function boundedStopSeconds(guest: Guest, resource: HAResource | undefined): number {
  return stopTimeoutOf(guest, resource) ?? DEFAULT_STOP_TIMEOUT_SECONDS;
}

/** The advice for a guest that does not shut down. */
export function forceStopAdvice({ metadata: { name, namespace } }: Guest): string {
  return `to cut its power: kubectl quorate stop ${name} --force -n ${namespace}`;
}

export interface RunRequest {
  /** The full value of the Guest's `REQUEST_ANNOTATION`, such as `Start/abc`, which identifies the request. */
  readonly id: string;
  readonly action: "Start" | "Stop" | "Restart";
  /** The CRM defers `action` while the guest is not running or is about to stop. */
  readonly onlyIfRunning?: true;
}

/** Parses the Guest's request annotation. Returns undefined if it is missing or malformed. */
export function parseRequest({ metadata }: Guest): RunRequest | undefined {
  const id = metadata.annotations?.[REQUEST_ANNOTATION] ?? "";
  const action = /^(Start|Stop|Restart)\/[\w.:-]{1,64}$/.exec(id)?.[1] as RunRequest["action"] | undefined;
  return action && { id, action };
}

/**
 * Requests the restart that a container needs to finish moving its volumes to another storage. The request's ID
 * contains `metadata.generation`, so a move that keeps failing causes only one restart per change of the spec.
 */
export function restartForMove(guest: Guest): RunRequest | undefined {
  const waiting = guest.status?.volumeMoves?.filter(({ phase }) => phase === "WaitingForRestart") ?? [];
  // `status.volumeMoves` may still list a move that the user has cancelled, so check that the spec still requests it.
  const isDue = waiting.some(({ name, targetStorageName }) =>
    volumeMoves(guest).some((move) => move.name === name && move.targetStorageName === targetStorageName),
  );
  return isDue
    ? { id: `Restart/move-${guest.metadata.generation}`, action: "Restart", onlyIfRunning: true }
    : undefined;
}

/**
 * The `runStrategy` of a guest without an HAResource. Such a guest does not fail over when its host times out: it does
 * not arm the watchdog, so it may still be running.
 */
export type WithoutHa = RunStrategy | "Unset";

/** Whether the `runStrategy` leaves starts and stops to the user, instead of keeping the guest running or stopped. */
export function isOnDemand(strategy: WithoutHa | undefined): boolean {
  return strategy === "Manual" || strategy === "Unset";
}

export interface AnyResource extends HAResource {
  /** Set only on the in-memory HAResource that stands in for a guest without HA: that guest's Guest object. */
  readonly guest?: Guest;
}

/** The guest's `runStrategy` if it has no HA. Undefined for an HA guest. */
export function withoutHa({ guest }: AnyResource): WithoutHa | undefined {
  return guest && (guest.spec.runStrategy ?? "Unset");
}

const implicit = new WeakMap<Guest, AnyResource>();

export function implicitResource(guest: Guest): AnyResource {
  return implicit.getOrInsertComputed(guest, () => resourceFor(guest));
}

function resourceFor(guest: Guest): AnyResource {
  const { runStrategy } = guest.spec;
  const { lifecycle, commandResult: result } = guest.status ?? {};
  const kept = { Always: "Started", Halted: "Stopped", Manual: undefined } as const;
  const spec = {
    state: kept[runStrategy ?? "Manual"] ?? lifecycle?.requestedState ?? "Stopped",
    maxRestarts: runStrategy === "Always" ? 1 : 0,
    maxRelocations: 0,
    recoveryPriority: 0,
    failback: "Automatic",
    stopTimeoutSeconds: DEFAULT_STOP_TIMEOUT_SECONDS,
  } as const;
  const { annotations: _, ...metadata } = guest.metadata;
  const status = lifecycle && { status: { ...lifecycle, ...(result && { result }) } };
  return { apiVersion: guest.apiVersion, kind: "HAResource", metadata, spec, ...status, guest };
}

const allResources = new Memo<readonly AnyResource[]>();

/** The stored HAResources, then one derived in memory for each bound Guest that has none. */
export function resourcesOf(objects: {
  readonly guests: readonly Guest[];
  readonly resources: readonly HAResource[];
}): readonly AnyResource[] {
  return allResources.get(objects.guests, [objects.resources], () => {
    const underHa = new Set(objects.resources.map(({ metadata }) => metadata.name));
    const others = objects.guests.filter(({ metadata, status }) => status?.nodeName && !underHa.has(metadata.name));
    return Object.freeze([...objects.resources, ...others.map(implicitResource)]);
  });
}
