/** What the absence of a host does to the guests that replicate to it synchronously. Pure. */
import type { GuestOutcome, Hypothesis } from "../../controllers/ha/index.ts";
import { syncJobOf, whyNotSynchronous } from "../../crds/index.ts";
import type { ClusterView } from "../shared/cluster-view.ts";

export interface LostTarget {
  readonly guest: string;
  readonly job: string;
  readonly node: string;
  readonly paused: boolean;
}

export function lostTargets(
  view: ClusterView,
  { lose, drain }: Hypothesis,
  outcomes: readonly GuestOutcome[],
): LostTarget[] {
  return view.guests.flatMap(({ metadata: { name: guest }, spec, status }) => {
    const job = syncJobOf(guest, view.jobs);
    if (!job || status?.state !== "Running" || whyNotSynchronous({ spec })) return [];
    const guestOutcome = outcomes.find((each) => each.guest === guest);
    const target = job.status?.targetNodeName ?? job.spec.targetNodeName;
    // The node that would hold the synchronous copy. If the guest moves to the copy's node, the two swap places.
    const node = guestOutcome?.to === target ? guestOutcome.from : target;
    const paused = job.spec.onTargetFailure === "Pause";
    const isAffected = guestOutcome?.outcome !== "Down" && (lose.includes(node) || (paused && drain.includes(node)));
    return isAffected ? { guest, job: job.metadata.name, node, paused } : [];
  });
}

export function lostTargetText({ guest, job, node, paused }: LostTarget): string {
  return paused
    ? `${guest} is paused while ${node} is down, unless you set onTargetFailure: Continue on ReplicationJob ${job}.`
    : `${guest} runs without its synchronous copy while ${node} is down.`;
}
