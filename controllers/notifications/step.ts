/** Decides which requests are due, and takes in their results. Pure. */
import {
  type Cluster,
  NOTIFICATION_TEST_ANNOTATION,
  type NotificationFailure,
  type NotifiedProblem,
} from "../../crds/index.ts";
import { rfc3339 } from "../../kube/index.ts";
import { backoffMs } from "../../lib/backoff.ts";
import type { Moment } from "../runtime/index.ts";
import { fitting, type Payload, payloadOf } from "./formats.ts";
import { type Change, delivered, pendingFor, type Tracked, track } from "./record.ts";
import type { View } from "./view.ts";

const HEARTBEAT = "heartbeat";
/** Changes within this time share a message. ntfy's default limit is one request in five seconds. */
const GROUP_MS = 5_000;
const RETRY = { baseMs: 5_000, maxMs: 300_000 };

type Now = Pick<Moment, "elapsedMs" | "wallMs">;

export interface State extends Tracked {
  readonly uid: string | undefined;
  readonly failures: readonly NotificationFailure[];
  readonly lastTest: string;
  /** By receiver: when its next request is due, and how many have failed in a row. */
  readonly timers: ReadonlyMap<string, { readonly dueMs: number; readonly failed: number }>;
}

export interface Delivery {
  readonly name: string;
  readonly secretName: string;
  /** Absent for a heartbeat. */
  readonly payload?: Payload;
  readonly changes: readonly Change[];
}

/** @param memory without it, a new leader resumes from the Cluster's status */
export function step(memory: State | undefined, view: View, now: Now): { state: State; deliveries: Delivery[] } {
  const { cluster } = view;
  const before = memory !== undefined && memory.uid === cluster.metadata.uid ? memory : stateOf(cluster);
  const { receivers = [], heartbeat } = cluster.spec.notifications ?? {};
  const { problems, since } = track(before, view, now);
  const lastTest = (cluster.metadata.annotations?.[NOTIFICATION_TEST_ANNOTATION] ?? "").slice(0, 200);
  const isTested = (name: string) =>
    lastTest !== "" && lastTest !== before.lastTest && (lastTest.split("/")[1] ?? name) === name;
  const timers = new Map<string, { dueMs: number; failed: number }>();
  const isDue = (name: string, waitMs: number) => {
    const timer = before.timers.get(name) ?? { dueMs: now.elapsedMs + waitMs, failed: 0 };
    timers.set(name, timer);
    return timer.dueMs <= now.elapsedMs;
  };
  const deliveries = receivers.flatMap((receiver): Delivery[] => {
    const { name, secretName } = receiver;
    const pending = pendingFor(receiver, problems);
    const changes = pending.length > 0 && isDue(name, GROUP_MS) ? fitting(pending) : [];
    const shown = isTested(name) ? [sample(cluster, now)] : changes;
    if (shown.length === 0) return [];
    const open = problems.filter(
      (each) => each.announcedTo?.includes(name) && !shown.some(({ problem }) => problem === each),
    );
    return [{ name, secretName, payload: payloadOf(cluster, receiver, shown, open), changes: shown }];
  });
  if (heartbeat !== undefined) {
    const beats = isDue(HEARTBEAT, 0) && cluster.status?.quorum?.quorate === true;
    if (beats || isTested(HEARTBEAT))
      deliveries.push({ name: HEARTBEAT, secretName: heartbeat.secretName, changes: [] });
  }
  const names = [...receivers.map(({ name }) => name), heartbeat && HEARTBEAT];
  const failures = before.failures.filter(({ name }) => names.includes(name));
  return { state: { uid: before.uid, problems, since, failures, lastTest, timers }, deliveries };
}

/** @param errors of each delivery, why it failed */
export function afterDeliveries(
  state: State,
  cluster: Cluster,
  deliveries: readonly Delivery[],
  errors: readonly (string | undefined)[],
  now: Now,
): State {
  let { problems } = state;
  const timers = new Map(state.timers);
  const failures = new Map(state.failures.map(({ name, message }) => [name, message]));
  const intervalMs = (cluster.spec.notifications?.heartbeat?.intervalSeconds ?? 0) * 1000;
  for (const [index, { name, changes }] of deliveries.entries()) {
    const error = errors[index];
    if (error === undefined) {
      problems = delivered(problems, name, changes);
      failures.delete(name);
      if (name === HEARTBEAT) timers.set(name, { dueMs: now.elapsedMs + intervalMs, failed: 0 });
      else timers.delete(name);
    } else {
      failures.set(name, error.slice(0, 500));
      const failed = (timers.get(name)?.failed ?? 0) + 1;
      const waitMs = Math.min(backoffMs(failed, RETRY), name === HEARTBEAT ? intervalMs : Infinity);
      timers.set(name, { dueMs: now.elapsedMs + waitMs, failed });
    }
  }
  return { ...state, problems, timers, failures: [...failures].map(([name, message]) => ({ name, message })) };
}

function stateOf({ metadata, status }: Cluster): State {
  const { problems = [], failures = [], lastTest = "" } = status?.notifications ?? {};
  return { uid: metadata.uid, problems, failures, lastTest, since: new Map(), timers: new Map() };
}

function sample({ metadata }: Cluster, { wallMs }: Now): Change {
  const problem: NotifiedProblem = {
    key: "Test",
    type: "Test",
    severity: "Info",
    name: metadata.name,
    title: "Test notification",
    cause: "somebody ran kubectl quorate notify test",
    remedy: "Nothing needs to be done.",
    startTime: rfc3339(wallMs),
  };
  return { problem, status: "firing" };
}
