import {
  DRILL_LABEL,
  FAILOVER_TESTS,
  type FailoverTest,
  type FailoverTestStatus,
  type Finding,
  GUESTS,
  type Guest,
  hardwareOfCopy,
  MANAGERS,
  pastMs,
  type RunningDrill,
} from "../../crds/index.ts";
import { applyStatus, create, identityOf, patch, remove, rfc3339 } from "../../lib/kube/index.ts";
import { dueAfter } from "../../lib/schedule/index.ts";
import { conditionsOf, ownStatusDiffers } from "../conditions.ts";
import { standbyCopy } from "../mirrors/index.ts";
import {
  apart,
  type CacheSnapshot,
  type Controller,
  ifRefused,
  inOrder,
  NOTHING,
  recordEvent,
  type Work,
} from "../runtime/index.ts";
import { cloneOf, failed, nodeFor, unfit, type Verdict, verdictOf } from "./drill.ts";

const DAY_MS = 86_400_000;
const FIELDS = [
  "observedGeneration",
  "observedRunNow",
  "nextScheduleTime",
  "lastSuccessTime",
  "cloneVmid",
  "current",
  "lastRun",
] as const;

export function drillsController(): Controller<never, Record<never, never>> {
  return {
    name: "drills",
    reads: {
      failoverTests: true,
      guests: (guest) => (guest && isClone(guest) ? (guest.metadata.resourceVersion ?? "") : ""),
    },
    gather: {},
    plan: (snapshot, _, { wallMs }) => planDrills(snapshot, wallMs),
  };
}

/**
 * Advances all FailoverTests, and deletes leftover test clones. All state is in the status, so a new leader resumes.
 */
export function planDrills(
  snapshot: CacheSnapshot,
  wallMs: number,
): { work: Work; requeueAfterMs: number | undefined } {
  const tests = snapshot.failoverTests;
  const running = tests.flatMap(({ status }) => status?.current?.cloneName ?? []);
  // Run one FailoverTest at a time, so that at most one test clone uses resources.
  const next = running.length > 0 ? undefined : tests.find((test) => dueMs(test, wallMs) <= wallMs);
  const left = snapshot.guests.filter((guest) => isClone(guest) && !running.includes(guest.metadata.name));
  const times = tests.map((test) =>
    test.status?.current ? deadline(test, test.status.current, wallMs) : dueMs(test, wallMs),
  );
  const works = tests.map((test) => step(test, snapshot, test === next, wallMs));
  return {
    work: apart(...works, ...left.map(removal)),
    requeueAfterMs:
      tests.length === 0 ? undefined : Math.min(600_000, ...times.filter((at) => at > wallMs).map((at) => at - wallMs)),
  };
}

function step(test: FailoverTest, snapshot: CacheSnapshot, begins: boolean, wallMs: number): Work {
  const { metadata, spec, status = {} } = test;
  const guestOf = (name: string) => snapshot.guests.find((each) => each.metadata.name === name);
  const copy = spec.backupStoreName === undefined ? standbyCopy(snapshot, spec.guestName, wallMs) : undefined;
  const mirrored = copy !== undefined && "guest" in copy ? copy : undefined;
  const guest = mirrored?.guest ?? guestOf(spec.guestName);
  const problem = copy !== undefined && "reason" in copy ? failed(copy.reason, copy.message) : unfit(test, guest);
  if (status.current === undefined) {
    if (!begins) return show(test, status, wallMs);
    const begun = { ...status, ...(spec.runNow !== undefined && { observedRunNow: spec.runNow }) };
    const drill = {
      startTime: rfc3339(wallMs),
      cloneName: `${metadata.name}-${Math.floor(wallMs / 1000).toString(36)}`,
    };
    const place = problem ?? (guest === undefined ? {} : nodeFor(test, guest, snapshot, wallMs, mirrored?.nodeNames));
    return "outcome" in place
      ? end(test, begun, drill, place, undefined, wallMs)
      : show(test, { ...begun, current: { ...drill, ...place } }, wallMs);
  }
  const drill = status.current;
  const clone = guestOf(drill.cloneName);
  const verdict =
    problem ??
    (clone !== undefined && !isClone(clone)
      ? failed("NameTaken", `Guest "${drill.cloneName}" is no clone`)
      : undefined) ??
    (guest && verdictOf(test, guest, clone, wallMs >= deadline(test, drill, wallMs)));
  if (verdict !== undefined) return end(test, status, drill, verdict, clone, wallMs);
  if (guest === undefined) return show(test, status, wallMs);
  if (clone !== undefined) return apart(copyHardware(guest, clone), show(test, status, wallMs));
  // Reuse the previous test clone's vmid once its disks are gone, or repeated tests would use up the range of vmids.
  const isUsed =
    status.lastRun?.reason === "NameTaken" ||
    snapshot.guests.some((each) => each.status?.vmid === status.cloneVmid) ||
    snapshot.inventories.some((node) => node.status?.disks?.some(({ vmid }) => vmid === status.cloneVmid));
  const vmid = isUsed ? undefined : status.cloneVmid;
  return ifRefused(create(GUESTS, cloneOf(test, guest, drill, vmid), MANAGERS.drills), ({ message }) =>
    end(test, status, drill, failed("CloneRefused", `the API server refused the clone: ${message}`), undefined, wallMs),
  );
}

/** Copies the guest's `status.hardware` to its test clone, so that it boots as the guest would after a failover. */
function copyHardware({ status: original }: Guest, { metadata, status }: Guest): Work {
  if (original?.hardware === undefined || status?.hardware !== undefined) return NOTHING;
  const change = {
    metadata: { uid: metadata.uid },
    status: { hardware: hardwareOfCopy(original.hardware, metadata.uid) },
  };
  return patch(GUESTS, metadata, change, MANAGERS.drills, "status");
}

function end(
  test: FailoverTest,
  { current: _, ...status }: FailoverTestStatus,
  { startTime }: RunningDrill,
  verdict: Verdict,
  clone: Guest | undefined,
  wallMs: number,
): Work {
  const { nodeName, vmid, source } = clone?.status ?? {};
  const seconds = (fromMs: number, toMs: number) => Math.max(0, Math.round((toMs - fromMs) / 1000));
  const lastRun = {
    startTime,
    ...verdict,
    seconds: seconds(Date.parse(startTime), wallMs),
    ...(nodeName !== undefined && { nodeName }),
    ...(source?.dataTime !== undefined && {
      dataAgeSeconds: seconds(Date.parse(source.dataTime), Date.parse(startTime)),
    }),
  };
  const passed = verdict.outcome === "Passed";
  const ended = {
    ...status,
    lastRun,
    ...(vmid && { cloneVmid: vmid }),
    ...(passed && { lastSuccessTime: rfc3339(wallMs) }),
  };
  const event = passed
    ? ({ type: "Normal", reason: "DrillPassed" } as const)
    : ({ type: "Warning", reason: "DrillFailed" } as const);
  return inOrder(
    show(test, ended, wallMs),
    recordEvent(verdict.message, { regarding: test, action: "Test", ...event }),
  );
}

/** Writes a FailoverTest's status. A resourceVersion precondition keeps a test from beginning or ending twice. */
function show(test: FailoverTest, { nextScheduleTime: _, ...status }: FailoverTestStatus, wallMs: number): Work {
  const { generation = 0, resourceVersion = "" } = test.metadata;
  const due = scheduled({ ...test, status }, wallMs);
  const findings = [
    readiness(status, "problem" in due ? due.problem : undefined),
    freshness({ ...test, status }, wallMs),
  ];
  const wanted = {
    ...status,
    observedGeneration: generation,
    ...("dueMs" in due && due.dueMs < Infinity && { nextScheduleTime: rfc3339(due.dueMs) }),
    conditions: conditionsOf(findings, status.conditions, generation, rfc3339(wallMs)),
  };
  if (!ownStatusDiffers(test.status, wanted, FIELDS, ["Ready", "Fresh"])) return NOTHING;
  return applyStatus(
    FAILOVER_TESTS,
    { metadata: { ...identityOf(test), resourceVersion }, status: wanted },
    MANAGERS.drills,
  );
}

function readiness({ lastRun }: FailoverTestStatus, problem: string | undefined): Finding {
  const type = "Ready";
  if (problem !== undefined) return { type, status: "False", reason: "InvalidSchedule", message: problem };
  if (lastRun === undefined) return { type, status: "Unknown", reason: "NotRunYet", message: "no drill has ended yet" };
  return {
    type,
    status: lastRun.outcome === "Passed" ? "True" : "False",
    reason: lastRun.reason,
    message: lastRun.message,
  };
}

function freshness({ metadata, spec, status }: FailoverTest, wallMs: number): Finding {
  const ageMs = wallMs - pastMs(wallMs, status?.lastSuccessTime, metadata.creationTimestamp);
  const type = "Fresh";
  if (spec.schedule !== undefined && ageMs > spec.maxAgeDays * DAY_MS)
    return { type, status: "False", reason: "Stale", message: `no drill has passed for ${spec.maxAgeDays} days` };
  return { type, status: "True", reason: "NotOverdue", message: "no drill is overdue" };
}

function scheduled({ metadata, spec: { schedule, timeZone }, status }: FailoverTest, wallMs: number) {
  if (schedule === undefined) return { dueMs: Infinity };
  const lastMs = pastMs(wallMs, status?.current?.startTime, status?.lastRun?.startTime, metadata.creationTimestamp);
  return dueAfter({ schedule, timeZone }, lastMs);
}

function dueMs(test: FailoverTest, wallMs: number): number {
  const { spec, status } = test;
  const isAsked = spec.runNow !== undefined && spec.runNow !== status?.observedRunNow;
  if (isAsked || (spec.schedule === undefined && status?.lastRun === undefined)) return 0;
  const due = scheduled(test, wallMs);
  return "dueMs" in due ? due.dueMs : Infinity;
}

function deadline({ spec }: FailoverTest, { startTime }: RunningDrill, wallMs: number): number {
  return pastMs(wallMs, startTime) + spec.timeoutSeconds * 1000;
}

/** Stops a FailoverTest's clone, then deletes its Guest. The agent then destroys the disks. */
function removal(clone: Guest): Work {
  const { metadata, spec, status } = clone;
  if (metadata.deletionTimestamp !== undefined) return NOTHING;
  if (spec.runStrategy !== "Halted")
    return patch(
      GUESTS,
      metadata,
      { metadata: { uid: metadata.uid }, spec: { runStrategy: "Halted" } },
      MANAGERS.drills,
    );
  // The test clone's host is lost, so do not wait for a stop. Its agent kills the clone if it returns.
  if (status?.state === "Unknown") return remove(GUESTS, clone);
  // Wait until the test clone is stopped and no start is pending, because deleting a Guest does not stop it.
  const isDown = ["Stopped", "Failed", undefined].includes(status?.state);
  return isDown && ["Stopped", "Error", undefined].includes(status?.lifecycle?.state) ? remove(GUESTS, clone) : NOTHING;
}

/** Whether a Guest is a FailoverTest's clone. Checks more than the label, so a mislabelled guest is not deleted. */
function isClone({ metadata, spec }: Guest): boolean {
  const test = metadata.labels?.[DRILL_LABEL];
  return test !== undefined && metadata.name.startsWith(`${test}-`) && spec.source !== undefined;
}
