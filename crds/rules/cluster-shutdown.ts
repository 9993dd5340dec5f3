/** The request to shut a whole cluster down, and the order in which its guests stop. Pure. */
import type { Cluster, Guest, HAResource } from "../types.ts";
import { boundedStopSeconds } from "./lifecycle.ts";

/**
 * Annotation of a Cluster: `<time>/<seconds>/<boot id>,...`. The hosts with these boot ids power off within the seconds
 * after that time. A host that has booted since ignores it, so an old manifest or backup cannot repeat it.
 */
export const SHUTDOWN_ANNOTATION = "quorate.dev/shutdown";

/** The range of a cluster shutdown's time limit. */
export const SHUTDOWN_SECONDS = { min: 45, max: 86_400 } as const;

export interface ClusterShutdownRequest {
  readonly wallMs: number;
  readonly seconds: number;
  readonly bootIds: readonly string[];
}

export function isShutdownLimit(seconds: number): boolean {
  return Number.isInteger(seconds) && seconds >= SHUTDOWN_SECONDS.min && seconds <= SHUTDOWN_SECONDS.max;
}

export function formatShutdownRequest({ wallMs, seconds, bootIds }: ClusterShutdownRequest): string {
  return `${new Date(wallMs).toISOString()}/${seconds}/${bootIds.join(",")}`;
}

/** Undefined if the Cluster's annotation is missing or malformed. */
export function parseShutdownRequest(cluster: Cluster | undefined): ClusterShutdownRequest | undefined {
  const [time = "", limit, boots] = cluster?.metadata.annotations?.[SHUTDOWN_ANNOTATION]?.split("/") ?? [];
  const [wallMs, seconds] = [Date.parse(time), Number(limit)];
  if (!boots || Number.isNaN(wallMs) || !isShutdownLimit(seconds)) return undefined;
  return { wallMs, seconds, bootIds: boots.split(",") };
}

export function mayBeRunning({ status }: Guest): boolean {
  return ["Starting", "Running", "Stopping", "Unknown"].includes(status?.state ?? "");
}

/** Guests that stop together. */
export interface StopGroup {
  readonly guests: readonly string[];
  /** The longest that the group's stop should take. */
  readonly seconds: number;
}

/** The time for killing a guest after its timeout, and for the other hosts to learn of it. */
const MARGIN_SECONDS = 10;

/** Groups guests in the reverse of their start order, so guests without `startOrder` come first. */
export function stopGroups(
  guests: readonly Guest[],
  resourceOf: (name: string) => HAResource | undefined,
): StopGroup[] {
  return [...Map.groupBy(guests, ({ spec }) => spec.startOrder ?? Number.MAX_SAFE_INTEGER)]
    .sort(([a], [b]) => b - a)
    .map(([, group]) => ({
      guests: group.map(({ metadata }) => metadata.name),
      seconds:
        MARGIN_SECONDS + Math.max(...group.map((guest) => boundedStopSeconds(guest, resourceOf(guest.metadata.name)))),
    }));
}
