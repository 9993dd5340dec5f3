import type { HAResource, ReplicationJob } from "../types.ts";

/** The lowest `maxDataAgeSeconds` of a guest's HAResource and jobs. A ReplicationPolicy sets it on its jobs. */
export function maxDataAgeOf(resource: HAResource | undefined, jobs: readonly ReplicationJob[]): number | undefined {
  const limits = [resource, ...jobs].flatMap((each) => each?.spec.maxDataAgeSeconds ?? []);
  return limits.length === 0 ? undefined : Math.min(...limits);
}
