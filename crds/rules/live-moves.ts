/** What the two agents of a live migration report in their Leases. See docs/internals/fencing-protocol.md. */

/** Annotation of a node's Lease: its live migrations' progress, as JSON. Absent if the agent cannot migrate live. */
export const MOVES_ANNOTATION = "quorate.dev/moves";

/** A live migration's phases on its source. From `HandedOver` on, it cannot be undone; `Ended` only adds statistics. */
const OF_SOURCE = ["Preparing", "Disks", "Memory", "Switchover", "HandedOver", "Ended"] as const;
/** A live migration's phases on its target. The guest stays paused there until the source allows it to resume. */
const OF_TARGET = ["Incoming", "Complete", "Resumed"] as const;

export type SourcePhase = (typeof OF_SOURCE)[number];

export interface MoveFigures {
  readonly bytes?: number;
  readonly total?: number;
  readonly bytesPerSecond?: number;
  readonly downtimeMilliseconds?: number;
}

export interface MoveReport extends MoveFigures {
  readonly phase: SourcePhase | (typeof OF_TARGET)[number];
  /** The UID of the CRM's command for this live migration. */
  readonly uid: string;
  /** The guest's run number on the target node. Together with `uid`, it identifies one live migration attempt. */
  readonly run: number;
  readonly source: string;
  readonly target: string;
  readonly guestUid: string;
  /** Set by the migration's target: its watchdog is armed, and stays armed while the guest has a process there. */
  readonly armed?: boolean;
}

/** Guest -> the node's report of its live migration. */
export type MoveReports = ReadonlyMap<string, MoveReport>;

export function isSameMove(
  a: Pick<MoveReport, "uid" | "run">,
  b: Pick<MoveReport, "uid" | "run"> | undefined,
): boolean {
  return a.uid === b?.uid && a.run === b.run;
}

export function formatMoves(reports: MoveReports): string {
  return JSON.stringify(Object.fromEntries([...reports].sort(([a], [b]) => (a < b ? -1 : 1))));
}

/** Parses the live migrations in a node's Lease. Undefined if the annotation is missing or malformed. */
export function parseMoves(annotation: string | undefined): MoveReports | undefined {
  if (annotation === undefined) return undefined;
  try {
    const entries = Object.entries(JSON.parse(annotation) as Record<string, MoveReport>);
    return entries.every(([, report]) => isReport(report)) ? new Map(entries) : undefined;
  } catch {
    return undefined;
  }
}

function isReport(report: MoveReport): boolean {
  const { run, bytes = 0, total = 0, bytesPerSecond = 0, downtimeMilliseconds = 0 } = report;
  return (
    [...OF_SOURCE, ...OF_TARGET].includes(report.phase) &&
    [report.uid, report.source, report.target, report.guestUid].every((text) => typeof text === "string") &&
    [run, bytes, total, bytesPerSecond, downtimeMilliseconds].every((n) => Number.isSafeInteger(n) && n >= 0)
  );
}

/** Formats an LRM command's result as `Reason: message`. Readers parse the prefix, as results have no reason field. */
export function resultMessage({ reason, message }: { readonly reason: string; readonly message: string }): string {
  return `${reason}: ${message}`.slice(0, 1000);
}

/** Why the source node refused a live migration, from its LRM's command result. Undefined for any other result. */
export function refusalOfLive(result: { readonly message?: string } | undefined): string | undefined {
  const prefix = resultMessage({ reason: "LiveUnavailable", message: "" });
  return result?.message?.startsWith(prefix) ? result.message.slice(prefix.length) : undefined;
}

export const GUEST_SHUT_DOWN = "GuestShutDown";

/** Whether the source LRM's command result reports that the guest shut itself down during its migration. */
export function hasShutDown(result: { readonly message?: string } | undefined): boolean {
  return result?.message?.startsWith(resultMessage({ reason: GUEST_SHUT_DOWN, message: "" })) === true;
}
