import type { ObjectMeta } from "../crds/index.ts";
import { rfc3339 } from "../lib/kube/index.ts";
import { dueAfter } from "../lib/schedule/index.ts";

interface ScheduledPolicy {
  readonly metadata: ObjectMeta;
  readonly spec: Parameters<typeof dueAfter>[0] & { readonly suspend?: boolean };
  readonly status?: { readonly lastScheduleTime?: string };
}

/** Evaluates a backup or snapshot policy's schedule. `dueMs` is set while it is due; `times` go into its status. */
export function scheduleState({ metadata, spec, status }: ScheduledPolicy, wallMs: number) {
  // Cap `lastScheduleTime` at now: one written by a clock that was ahead would stall the schedule.
  const lastMs = Math.min(wallMs, Date.parse(status?.lastScheduleTime ?? metadata.creationTimestamp ?? ""));
  const due = dueAfter(spec, lastMs);
  const isActive = "dueMs" in due && !spec.suspend;
  const dueMs = isActive && due.dueMs <= wallMs ? due.dueMs : undefined;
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
