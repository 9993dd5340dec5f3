import { isInFuture, type ObjectMeta, pastMs } from "../crds/index.ts";
import { rfc3339 } from "../lib/kube/index.ts";
import { dueAfter } from "../lib/schedule/index.ts";

const MINUTE_MS = 60_000;

interface ScheduledPolicy {
  readonly metadata: ObjectMeta;
  readonly spec: Parameters<typeof dueAfter>[0] & { readonly suspend?: boolean };
  readonly status?: { readonly lastScheduleTime?: string };
}

/** Evaluates a backup or snapshot policy's schedule. `dueMs` is set while it is due; `times` go into its status. */
export function scheduleState({ metadata, spec, status }: ScheduledPolicy, wallMs: number) {
  const due = dueAfter(spec, pastMs(wallMs, status?.lastScheduleTime, metadata.creationTimestamp));
  const isActive = "dueMs" in due && !spec.suspend;
  // After a run that is dated in the future, the true time of the last run is unknown, so no earlier result may serve.
  const earliestMs = isInFuture(status?.lastScheduleTime, wallMs) ? wallMs - (wallMs % MINUTE_MS) : 0;
  const dueMs = isActive && due.dueMs <= wallMs ? Math.max(due.dueMs, earliestMs) : undefined;
  const next = dueMs === undefined ? due : dueAfter(spec, wallMs);
  const nextMs = isActive && "dueMs" in next ? next.dueMs : Infinity;
  const lastScheduleTime = dueMs === undefined ? status?.lastScheduleTime : rfc3339(wallMs);
  const times = {
    ...(lastScheduleTime !== undefined && { lastScheduleTime }),
    ...(nextMs < Infinity && { nextScheduleTime: rfc3339(nextMs) }),
  };
  const never = isActive && due.dueMs === Infinity ? neverFires(metadata, spec) : undefined;
  return { problem: "problem" in due ? due.problem : never, isActive, dueMs, nextMs, times };
}

/** An error message if the schedule never fires after the policy's creation. A one-time date since then is valid. */
function neverFires({ creationTimestamp = "" }: ObjectMeta, spec: ScheduledPolicy["spec"]): string | undefined {
  const first = dueAfter(spec, Date.parse(creationTimestamp));
  if ("problem" in first || first.dueMs < Infinity) return undefined;
  return `schedule ${JSON.stringify(spec.schedule)} never fires; use a future date, or leave the date out`;
}
