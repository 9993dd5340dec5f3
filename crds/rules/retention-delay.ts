/** A shorter retention takes effect after a day, because it may come from an old manifest. Pure. */
import { rfc3339 } from "../../lib/timestamp.ts";
import type { Finding } from "../conditions.ts";
import { RETENTION_CONFIRMED_ANNOTATION } from "../names.ts";
import type { KubeObject } from "../resource.ts";
import type { BackupPolicy, ReplicationJob, SnapshotPolicy } from "../types.ts";
import { hasKeepRule, type KeepRules } from "./retention.ts";
import { isInFuture } from "./wrong-clock.ts";

const DELAY_MS = 86_400_000;

type Owner = Pick<KubeObject, "metadata">;
type Scheduled = SnapshotPolicy | BackupPolicy;
type JobRetention = ReplicationJob["spec"]["retention"];

/** The recorded start of a delay. The delay begins now without a record, or if a wrong clock has dated it ahead. */
export function startOfDelay(recorded: string | undefined, wallMs: number): string {
  const isValid = recorded !== undefined && !Number.isNaN(Date.parse(recorded)) && !isInFuture(recorded, wallMs);
  return isValid ? recorded : rfc3339(wallMs);
}

/** Whether a change at this time still waits: its day is not over, and the user has not confirmed it. */
function isWaiting({ metadata }: Owner, changeMs: number, wallMs: number): boolean {
  const confirmedMs = Date.parse(metadata.annotations?.[RETENTION_CONFIRMED_ANNOTATION] ?? "");
  return wallMs < changeMs + DELAY_MS && !(confirmedMs >= changeMs);
}

/** The condition that announces a change of the retention, and names the command that confirms it. */
export function retentionNotice(kind: string, { name, namespace }: Owner["metadata"], changeMs: number): Finding {
  const confirm = `kubectl annotate ${kind.toLowerCase()} ${name} -n ${namespace} --overwrite ${RETENTION_CONFIRMED_ANNOTATION}=${rfc3339(changeMs)}`;
  const message = `its retention is new, or keeps less than before: what it does not keep is destroyed from ${rfc3339(changeMs + DELAY_MS)} on. To prevent that, restore the longer retention. If it is meant, apply it now: ${confirm}`;
  return { type: "RemovalPending", status: "True", reason: "RetentionShortened", message };
}

/**
 * The retention that a generated job or a GuestMirror gets now.
 * @param owner the ReplicationPolicy or Mirror that asks for `wanted`
 * @returns `changeTime` while the present retention stays; pass it to the next call
 */
export function delayedRetention<R extends JobRetention | undefined>(
  owner: Owner,
  present: { readonly retention: R; readonly changeTime?: string | undefined },
  wanted: R,
  wallMs: number,
): { readonly retention: R; readonly changeTime?: string } {
  const keepsLess = (["source", "target"] as const).some((side) => {
    const [was, is] = [present.retention?.[side], wanted?.[side]];
    const grid = is?.grid?.split("|") ?? [];
    // The newest snapshot always stays.
    return (was?.last ?? 0) > Math.max(1, is?.last ?? 0) || was?.grid?.split("|").some((part) => !covers(grid, part));
  });
  const changeTime = startOfDelay(present.changeTime, wallMs);
  return keepsLess && isWaiting(owner, Date.parse(changeTime), wallMs)
    ? { retention: present.retention, changeTime }
    : { retention: wanted };
}

/** Whether a grid keeps all that a part such as `7x1d` keeps. */
function covers(grid: readonly string[], part: string): boolean {
  const [count, interval] = part.split("x");
  return grid.some((each) => each.endsWith(`x${interval}`) && Number.parseInt(each, 10) >= Number(count));
}

/** The status fields by which a SnapshotPolicy or BackupPolicy notices that its retention becomes shorter. */
export function retentionStatus(policy: Scheduled, wallMs: number) {
  const { retention, schedule, timeZone } = policy.spec;
  const recorded = policy.status?.retentionChangeTime;
  const changeTime = isShortened(policy) ? rfc3339(wallMs) : recorded && startOfDelay(recorded, wallMs);
  return {
    observedRetention: JSON.stringify({ retention, schedule, timeZone }),
    ...(changeTime !== undefined && { retentionChangeTime: changeTime }),
  };
}

function isShortened({ spec, status }: Scheduled): boolean {
  if (status?.observedRetention === undefined || spec.retention === undefined) return false;
  const was = JSON.parse(status.observedRetention) as Scheduled["spec"];
  if (was.retention === undefined || !hasKeepRule(was.retention) || was.timeZone !== spec.timeZone) return true;
  const rules: KeepRules = spec.retention;
  const isLower = Object.entries(was.retention).some(([rule, count]) => count > (rules[rule as keyof KeepRules] ?? 0));
  // With a more frequent schedule, new items displace the `last` ones sooner.
  return isLower || (was.schedule !== spec.schedule && (was.retention.last ?? 0) > 1);
}

/** When the retention last became shorter, in Unix ms. A policy's creation counts: it may replace a deleted one. */
export function retentionChangeMs(policy: Scheduled, wallMs: number): number {
  const { retentionChangeTime: time = policy.metadata.creationTimestamp ?? "" } = retentionStatus(policy, wallMs);
  return isInFuture(time, wallMs) ? Number.NaN : Date.parse(time);
}

/** Whether a snapshot or backup that was made at this time stays, because the retention has just become shorter. */
export function isKeptAfterChange(policy: Scheduled, madeMs: number, wallMs: number): boolean {
  const changeMs = retentionChangeMs(policy, wallMs);
  return madeMs < changeMs && isWaiting(policy, changeMs, wallMs);
}

/** When a policy's backup was made, by the time in its name. Its data are older if they were read from a copy. */
export function backupMadeMs(name: string, dataMs: number): number {
  const time = name.replace(/^.*-(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)(-\d+)?$/, "$1-$2-$3T$4:$5:$6Z");
  return time === name ? dataMs : Date.parse(time);
}
