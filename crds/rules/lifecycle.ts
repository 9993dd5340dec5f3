/**
 * One lifecycle for all guests. An HAResource decides while it exists. Any other guest has an implicit one, made of
 * `spec.runStrategy` and `status.lifecycle` of its Guest, so the CRM and the LRM give and follow the same commands for
 * both.
 */
import type { Guest, HAResource, RunStrategy } from "../types.ts";
import { volumeMoves } from "./volume-moves.ts";

/** Annotation of a Guest: `<Start|Stop|Restart>/<any unique text>`. The CRM acts on each value once, and removes it. */
export const REQUEST_ANNOTATION = "quorate.dev/request";

export interface RunRequest {
  /** The annotation's full value, which identifies the request. */
  readonly id: string;
  readonly action: "Start" | "Stop" | "Restart";
  /** The request is deferred while the guest is not running or is about to stop. */
  readonly onlyIfRunning?: true;
}

/** Parses the Guest's request annotation. Returns undefined if it is missing or malformed. */
export function parseRequest({ metadata }: Guest): RunRequest | undefined {
  const id = metadata.annotations?.[REQUEST_ANNOTATION] ?? "";
  const action = /^(Start|Stop|Restart)\/[\w.:-]{1,64}$/.exec(id)?.[1] as RunRequest["action"] | undefined;
  return action && { id, action };
}

/**
 * The restart that lets a container switch to its new disks. There is one for each spec, so a failing switch causes no
 * restart loop.
 */
export function restartForMove(guest: Guest): RunRequest | undefined {
  const waiting = guest.status?.volumeMoves?.filter(({ phase }) => phase === "WaitingForRestart") ?? [];
  // The status may be from before a cancellation.
  const isDue = waiting.some(({ name, targetStorageName }) =>
    volumeMoves(guest).some((move) => move.name === name && move.targetStorageName === targetStorageName),
  );
  return isDue
    ? { id: `Restart/move-${guest.metadata.generation}`, action: "Restart", onlyIfRunning: true }
    : undefined;
}

/** The run strategy of a guest without an HAResource. Such a guest is unguarded, and never fails over by timeout. */
export type WithoutHa = RunStrategy | "Unset";

/** Whether the guest is only started and stopped on request, with neither state enforced. */
export function isOnDemand(strategy: WithoutHa | undefined): boolean {
  return strategy === "Manual" || strategy === "Unset";
}

export interface AnyResource extends HAResource {
  /** Set for an implicit HAResource: the Guest from which it is derived, and which stores its status. */
  readonly guest?: Guest;
}

/** The run strategy of an implicit HAResource. Undefined for a real one. */
export function withoutHa({ guest }: AnyResource): WithoutHa | undefined {
  return guest && (guest.spec.runStrategy ?? "Unset");
}

const implicit = new WeakMap<Guest, AnyResource>();

export function implicitResource(guest: Guest): AnyResource {
  const known = implicit.get(guest) ?? resourceFor(guest);
  implicit.set(guest, known);
  return known;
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
    stopTimeoutSeconds: 60,
  } as const;
  const { annotations: _, ...metadata } = guest.metadata;
  const status = lifecycle && { status: { ...lifecycle, ...(result && { result }) } };
  return { apiVersion: guest.apiVersion, kind: "HAResource", metadata, spec, ...status, guest };
}

/** All HAResources, then an implicit one for each other guest that has a node. */
export function resourcesOf(objects: {
  readonly guests: readonly Guest[];
  readonly resources: readonly HAResource[];
}): readonly AnyResource[] {
  const underHa = new Set(objects.resources.map(({ metadata }) => metadata.name));
  const others = objects.guests.filter(({ metadata, status }) => status?.nodeName && !underHa.has(metadata.name));
  return [...objects.resources, ...others.map(implicitResource)];
}
