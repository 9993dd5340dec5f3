/** Decides which GuestSnapshots a SnapshotPolicy creates and deletes. Pure. */
import {
  type Finding,
  findCondition,
  GUEST_SNAPSHOTS,
  type Guest,
  type GuestSnapshot,
  hadDisks,
  isKeptAfterChange,
  isSelected,
  MANAGERS,
  nothingSelected,
  POLICY_LABEL,
  pastMs,
  retained,
  retentionChangeMs,
  retentionNotice,
  retentionStatus,
  SNAPSHOT_POLICIES,
  type SnapshotPolicy,
  volumesOf,
} from "../../crds/index.ts";
import { applyStatus, create, identityOf, remove, rfc3339 } from "../../lib/kube/index.ts";
import { conditionsOf, ownStatusDiffers } from "../conditions.ts";
import { apart, inOrder, NOTHING, type Work } from "../runtime/index.ts";
import { scheduleState } from "../schedule-state.ts";

interface Surroundings {
  /** The namespace's Guests, including standbys. */
  readonly everyGuest: readonly Guest[];
  readonly wallMs: number;
}

export function planPolicy(
  policy: SnapshotPolicy,
  all: readonly Guest[],
  objects: readonly GuestSnapshot[],
  { everyGuest, wallMs }: Surroundings,
): { work: Work; nextMs: number } {
  const { metadata, spec, status } = policy;
  const guests = all.filter(
    (guest) => isSelected(spec.guestSelector, guest) && hadDisks(guest) && volumesOf(guest).length > 0,
  );
  const made = objects.filter(
    (one) => one.metadata.labels?.[POLICY_LABEL] === metadata.name && !one.metadata.deletionTimestamp,
  );
  const byGuest = Map.groupBy(made, (one) => one.spec.guestName);
  const ownOf = (guest: Guest) => byGuest.get(guest.metadata.name) ?? [];
  const { problem, isActive, dueMs, nextMs, times } = scheduleState(policy, wallMs);
  const isDue = dueMs !== undefined;
  // Create no GuestSnapshot while an earlier one is pending, so that they do not pile up for an unavailable guest.
  const isServed = (one: GuestSnapshot) =>
    one.status?.snapshotName === undefined || (isDue && pastMs(wallMs, one.metadata.creationTimestamp) >= dueMs);
  const asked = isDue
    ? guests.filter((guest) => !ownOf(guest).some(isServed)).map((guest) => ask(policy, guest, wallMs))
    : [];
  const beyond = (isActive ? guests : []).flatMap((guest) => beyondRetention(policy, ownOf(guest), wallMs));
  const expired = beyond.filter((one) => !isKeptAfterChange(policy, timeOf(one), wallMs));
  const unmatched = isActive ? nothingSelected(spec.guestSelector, everyGuest) : undefined;
  const findings: Finding[] = [unmatched ?? { type: "Ready", ...readiness(policy, problem, guests.flatMap(ownOf)) }];
  if (expired.length < beyond.length)
    findings.push(retentionNotice("SnapshotPolicy", metadata, retentionChangeMs(policy, wallMs)));
  const wanted = {
    observedGeneration: metadata.generation ?? 0,
    guests: guests.length,
    ...times,
    ...retentionStatus(policy, wallMs),
    conditions: conditionsOf(findings, status?.conditions, metadata.generation, rfc3339(wallMs)),
  };
  const fields = [
    "observedGeneration",
    "guests",
    "lastScheduleTime",
    "nextScheduleTime",
    "observedRetention",
    "retentionChangeTime",
  ] as const;
  const shown = ownStatusDiffers(status, wanted, fields, ["Ready", "RemovalPending"])
    ? applyStatus(SNAPSHOT_POLICIES, { metadata: identityOf(policy), status: wanted }, MANAGERS.snapshots)
    : NOTHING;
  return {
    work: apart(inOrder(apart(...asked), shown), ...expired.map((one) => remove(GUEST_SNAPSHOTS, one))),
    nextMs,
  };
}

function ask({ metadata: { name: policy, namespace = "" } }: SnapshotPolicy, guest: Guest, wallMs: number): Work {
  const guestName = guest.metadata.name;
  const minute = rfc3339(wallMs).slice(0, 16).replaceAll(/[-:]/g, "").replace("T", "-");
  const metadata = { namespace, name: `${guestName}.${policy}.${minute}`, labels: { [POLICY_LABEL]: policy } };
  return create(GUEST_SNAPSHOTS, { metadata, spec: { guestName } }, MANAGERS.snapshots);
}

const timeOf = ({ status }: GuestSnapshot) => Date.parse(status?.creationTime ?? "");

/** The snapshots that the policy's retention deletes. Only Ready ones count, so a failed one displaces no good one. */
function beyondRetention({ spec }: SnapshotPolicy, own: readonly GuestSnapshot[], wallMs: number): GuestSnapshot[] {
  const good = own.filter((one) => findCondition(one, "Ready")?.status === "True");
  // Apply the retention rules separately to the replicated snapshots. Otherwise, while replication lags, pruning could
  // delete every snapshot that exists on another node.
  const copied = good.filter((one) => findCondition(one, "Replicated")?.status === "True");
  const kept = new Set(
    [good, copied].flatMap((candidates) => [...retained(candidates, timeOf, spec.retention, spec.timeZone, wallMs)]),
  );
  return good.filter((one) => !kept.has(one) && one.status?.restore?.state !== "Running");
}

function readiness(
  { spec }: SnapshotPolicy,
  problem: string | undefined,
  own: readonly GuestSnapshot[],
): Omit<Finding, "type"> {
  if (problem !== undefined) return { status: "False", reason: "InvalidSchedule", message: problem };
  if (spec.suspend) return { status: "False", reason: "Suspended", message: "spec.suspend is true" };
  const failed = own.find((one) => !one.status?.snapshotName && findCondition(one, "Ready")?.status === "False");
  if (failed === undefined) return { status: "True", reason: "Scheduled", message: "no snapshot has failed" };
  const message = `GuestSnapshot "${failed.metadata.name}": ${findCondition(failed, "Ready")?.message}`;
  return { status: "False", reason: "SnapshotFailed", message };
}
