/** Computes the status of a ReplicationPolicy. Pure. */
import { POLICY_LABEL, REPLICATION_POLICIES, type ReplicationPolicy, SHOWN_EVERY_SECONDS } from "../../crds/index.ts";
import { longestPause } from "../../lib/schedule/index.ts";
import type { Finding } from "../conditions.ts";
import { counted, listed } from "../counted.ts";
import { readSchedule } from "../replication/index.ts";
import type { Work } from "../runtime/index.ts";
import type { Overlap } from "./claims.ts";
import type { GuestJobs } from "./guest-jobs.ts";
import { leftToOthers, statusWork } from "./status.ts";

const NO_REMOVAL: Finding = {
  type: "RemovalPending",
  status: "False",
  reason: "AllSelected",
  message: "it asks for all of its jobs",
};

export interface Progress {
  readonly guests: readonly GuestJobs[];
  /** The condition Ready if the policy has no guest. */
  readonly idle: Finding | undefined;
  /** The notice of the jobs that are deleted next. */
  readonly removal: Finding | undefined;
  readonly overlaps: readonly Overlap[];
}

/** Writes a ReplicationPolicy's guest counts and conditions. `wallMs` is the current Unix time. */
export function replicationStatus(policy: ReplicationPolicy, progress: Progress, wallMs: number): Work {
  const { guests, removal, overlaps } = progress;
  const { targets, maxDataAgeSeconds } = policy.spec;
  const counts = {
    guests: guests.length,
    covered: guests.filter(({ copies }) => copies >= targets.count).length,
    stale: guests.filter(({ isStale }) => isStale).length,
    overlapping: overlaps.length,
  };
  const findings = [
    ready(policy, progress, wallMs),
    ...(maxDataAgeSeconds === undefined ? [] : [fresh(maxDataAgeSeconds, guests)]),
    removal ?? NO_REMOVAL,
  ];
  return statusWork(REPLICATION_POLICIES, policy, counts, findings, wallMs);
}

function ready({ metadata, spec }: ReplicationPolicy, { guests, overlaps, idle }: Progress, wallMs: number): Finding {
  const { count } = spec.targets;
  const finding = (status: Finding["status"], reason: string, message: string): Finding => {
    return { type: "Ready", status, reason, message: message + leftToOthers(overlaps) };
  };
  const refused = scheduleProblem(spec, wallMs);
  if (refused !== undefined) return finding("False", refused.reason, refused.message);
  if (idle !== undefined) return idle;
  const lacking = guests.filter((guest) => guest.isPlaced && guest.targets < count);
  if (lacking.length > 0) {
    const message = `fewer nodes than spec.targets asks for can have a copy of ${namesOf(lacking)}; add nodes, or change spec.targets`;
    return finding("False", "TooFewNodes", message);
  }
  const weaker = guests.find(({ weakerJob }) => weakerJob)?.weakerJob;
  if (weaker !== undefined) {
    const message = `ReplicationJob "${weaker}" has its guest's synchronous copy, so Pause does not apply; set onTargetFailure: Pause there, or delete it`;
    return finding("False", "WeakerJob", message);
  }
  const waiting = guests.filter(({ copies }) => copies < count);
  if (waiting.length === 0)
    return finding("True", "Covered", `every guest has copies on ${counted(count, "other node")}`);
  const where = `kubectl get replicationjobs -n ${metadata.namespace} -l ${POLICY_LABEL}=${metadata.name}`;
  const message = `copies are missing for ${waiting.length} of ${counted(guests.length, "guest")}: ${namesOf(waiting)}; see ${where}`;
  return finding("False", "Copying", message);
}

/** Why the schedule is invalid, or too infrequent for `maxDataAgeSeconds`. */
function scheduleProblem(
  spec: ReplicationPolicy["spec"],
  wallMs: number,
): Pick<Finding, "reason" | "message"> | undefined {
  const read = readSchedule(spec, wallMs);
  if ("problem" in read) return { reason: "ScheduleRefused", message: read.problem };
  const { maxDataAgeSeconds } = spec;
  const { intervalSeconds } = spec;
  if (intervalSeconds !== undefined) {
    if (intervalSeconds + SHOWN_EVERY_SECONDS <= (maxDataAgeSeconds ?? Infinity)) return undefined;
    const message = `spec.maxDataAgeSeconds must exceed spec.intervalSeconds by ${SHOWN_EVERY_SECONDS} s, because the jobs' status is written that often; raise it`;
    return { reason: "ScheduleTooRare", message };
  }
  const pause = longestPause(read.schedule);
  if (maxDataAgeSeconds === undefined || pause <= maxDataAgeSeconds) return undefined;
  const message = `schedule "${spec.schedule}" leaves up to ${pause} s between two runs, and spec.maxDataAgeSeconds allows copies of ${maxDataAgeSeconds} s; run more often, or allow more`;
  return { reason: "ScheduleTooRare", message };
}

function fresh(seconds: number, guests: readonly GuestJobs[]): Finding {
  const stale = guests.filter(({ isStale }) => isStale);
  if (stale.length === 0)
    return { type: "Fresh", status: "True", reason: "Fresh", message: `no copy is older than ${seconds} s` };
  const message = `a copy is older than ${seconds} s, or missing for that long: ${namesOf(stale)}; the conditions of their jobs say why`;
  return { type: "Fresh", status: "False", reason: "Stale", message };
}

function namesOf(guests: readonly GuestJobs[]): string {
  return listed(guests.map(({ guest }) => guest));
}
