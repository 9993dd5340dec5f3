/** Details of a failover for people. No decision depends on them. Pure. */
import { copyTimes, UNKNOWN_TIME } from "../../crds/index.ts";
import { rfc3339 } from "../../kube/index.ts";
import { type Moment, wallAt } from "../runtime/index.ts";
import type { ClusterObjects } from "./objects.ts";
import type { FailoverNotes } from "./records.ts";
import type { GuestRecord, Milliseconds } from "./step/index.ts";

/** @param lastMemberAt when a node was last seen as a member, on the clock that never steps */
export function failoverNotes(
  { jobs }: Pick<ClusterObjects, "jobs">,
  guest: string,
  { failover, node }: GuestRecord,
  now: Pick<Moment, "elapsedMs" | "wallMs">,
  lastMemberAt: (node: string) => Milliseconds | undefined,
): FailoverNotes | undefined {
  if (failover === undefined) return undefined;
  const lastMember = lastMemberAt(failover.from);
  const own = jobs.filter(({ spec }) => spec.guestName === guest);
  const synced = copyTimes(own, now.wallMs).get(node);
  const cut = lastMember === undefined ? undefined : wallAt(now, lastMember);
  return {
    reason: "NodeFenced",
    ...(cut === undefined ? {} : { cutTime: rfc3339(cut) }),
    fenceTime: rfc3339(wallAt(now, failover.fencedAt)),
    ...(cut === undefined || synced === undefined || synced === UNKNOWN_TIME
      ? {}
      : { ageOfDataSeconds: Math.max(0, Math.round((cut - synced) / 1000)) }),
  };
}
