/** Selects the guests whose ReplicationJobs a reconcile must plan. Pure. */
import { areIdentical, differences } from "../../lib/memo.ts";
import type { JobsView } from "./jobs.ts";

export interface PlanInputs extends Pick<JobsView, "guests" | "jobs"> {
  /** The jobs whose copy has vanished. */
  readonly withoutCopy: JobsView["jobs"];
  /** Fingerprints of the inputs that all jobs share. */
  readonly common: readonly unknown[];
}

export interface LastPlan extends PlanInputs {
  /** The guests to plan again even if their objects are unchanged, for example because a write may have failed. */
  readonly unsettled: ReadonlySet<string>;
}

/** The names of the guests whose jobs may need a write. Undefined stands for all. */
export function changedGuests(last: LastPlan | undefined, now: PlanInputs): ReadonlySet<string> | undefined {
  if (last === undefined || !areIdentical(last.common, now.common)) return undefined;
  const guests = differences(last.guests, now.guests);
  const vmids = new Set(guests.flatMap(({ status }) => status?.vmid ?? []));
  const twins = vmids.size === 0 ? [] : now.guests.filter(({ status }) => vmids.has(status?.vmid ?? 0));
  const jobs = [...differences(last.jobs, now.jobs), ...differences(last.withoutCopy, now.withoutCopy)];
  return new Set([
    ...last.unsettled,
    ...[...guests, ...twins].map(({ metadata }) => metadata.name),
    ...jobs.map(({ spec }) => spec.guestName),
  ]);
}
