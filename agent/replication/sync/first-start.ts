import {
  canBeSynchronous,
  type Guest,
  isGenerated,
  policiesOf,
  REPLICATION_POLICIES,
  syncJobOf,
} from "../../../crds/index.ts";
import { StartRefused } from "../../guests/drivers/index.ts";
import type { SyncParts } from "./parts.ts";

/**
 * Delays the first start of a guest whose policy has `Pause`. A policy creates jobs only for guests that have a node, so
 * the start can overtake it. @throws StartRefused
 */
export async function requirePolicyJob({ caches, client, namespace }: SyncParts, guest: Guest): Promise<void> {
  if (guest.status?.startTime !== undefined || !canBeSynchronous(guest, caches.cluster())) return;
  const { name } = guest.metadata;
  const jobs = caches.jobs().filter(({ spec }) => spec.guestName === name);
  if (syncJobOf(name, jobs) || jobs.some(isGenerated)) return;
  const { items } = await client.list(REPLICATION_POLICIES, { namespace }).catch((cause: unknown) => {
    throw new StartRefused("PresentUnknown", `cannot read the ReplicationPolicies of Guest "${name}"`, { cause });
  });
  const [policy] = policiesOf(guest, items);
  if (policy?.spec.mode !== "Synchronous" || policy.spec.onTargetFailure !== "Pause" || policy.spec.suspend) return;
  throw new StartRefused(
    "TargetNotReady",
    `Guest "${name}" waits for its job from ReplicationPolicy "${policy.metadata.name}", which has onTargetFailure: Pause; see that policy's condition Ready`,
  );
}
