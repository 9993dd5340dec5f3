/** The record of problems, and of what each receiver has got. Pure. */
import { type NotificationReceiver, type NotifiedProblem, type Problem, Severity } from "../../crds/index.ts";
import { rfc3339 } from "../../kube/index.ts";
import type { Moment } from "../runtime/index.ts";
import type { View } from "./view.ts";

/** A problem that returns within this time was not resolved. */
const SETTLE_MS = 10_000;
const MOST_OF_A_TYPE = 10;
/** As in the schema. */
const MOST_RECORDED = 100;
const CAUSE_LENGTH = 400;

export interface Tracked {
  readonly problems: readonly NotifiedProblem[];
  /** By key: since when an unrecorded problem has been present, or an open one absent. */
  readonly since: ReadonlyMap<string, number>;
}

export interface Change {
  readonly problem: NotifiedProblem;
  readonly status: "firing" | "resolved";
}

/** Opens the problems that have lasted for their delay, and resolves those that are gone. */
export function track(
  before: Tracked,
  { cluster, problems }: View,
  now: Pick<Moment, "elapsedMs" | "wallMs">,
): Tracked {
  const receivers = cluster.spec.notifications?.receivers ?? [];
  const since = new Map<string, number>();
  const ageOf = (key: string) => {
    since.set(key, before.since.get(key) ?? now.elapsedMs);
    return now.elapsedMs - (since.get(key) ?? 0);
  };
  const record = new Map(before.problems.map((each) => [each.key, each]));
  const isOpen = (key: string) => record.has(key) && record.get(key)?.endTime === undefined;
  const isDue = (problem: Problem) =>
    isOpen(problem.key) || (!problem.isSymptom && ageOf(problem.key) >= problem.delaySeconds * 1000);
  const wanted = problems.filter((problem) => receivers.some((each) => wants(each, problem)));
  const due = summarized(
    wanted.filter((each) => (each.isOver ? !record.has(each.key) : isDue(each))),
    isOpen,
  );
  for (const { key, type, severity, name, title, cause, remedy, command } of due.filter(({ key }) => !isOpen(key))) {
    record.set(key, {
      key,
      type,
      severity,
      name,
      title,
      cause: (cause.length > CAUSE_LENGTH ? `${cause.slice(0, CAUSE_LENGTH)}…` : cause).toWellFormed(),
      remedy: `${remedy} See: kubectl ${command} -n ${cluster.metadata.namespace}`,
      startTime: rfc3339(now.wallMs - ageOf(key)),
      announcedTo: record.get(key)?.announcedTo ?? [],
    });
    since.delete(key);
  }
  const present = new Set(due.map(({ key }) => key));
  const recent = new Set(wanted.filter(({ isOver }) => isOver).map(({ key }) => key));
  const existing = (names: readonly string[] = []) =>
    names.filter((name) => receivers.some((each) => each.name === name));
  const next = [...record.values()].flatMap((problem): NotifiedProblem[] => {
    const [announcedTo, missedBy] = [existing(problem.announcedTo), existing(problem.missedBy)];
    if (problem.endTime !== undefined)
      return announcedTo.length + missedBy.length > 0 || recent.has(problem.key)
        ? [{ ...problem, announcedTo, missedBy }]
        : [];
    if (present.has(problem.key) || ageOf(problem.key) < SETTLE_MS) return [{ ...problem, announcedTo }];
    since.delete(problem.key);
    const missed = receivers.filter((each) => wants(each, problem) && !announcedTo.includes(each.name));
    return [{ ...problem, announcedTo, missedBy: missed.map(({ name }) => name), endTime: rfc3339(now.wallMs) }];
  });
  return { problems: next.sort(byImportance).slice(0, MOST_RECORDED), since };
}

/** What the receiver has not got yet. A problem's beginning always precedes its resolution. */
export function pendingFor(receiver: NotificationReceiver, problems: readonly NotifiedProblem[]): Change[] {
  return problems.flatMap((problem): Change[] => {
    const isAnnounced = problem.announcedTo?.includes(receiver.name);
    if (problem.endTime === undefined)
      return wants(receiver, problem) && !isAnnounced ? [{ problem, status: "firing" }] : [];
    if (isAnnounced) return [{ problem, status: "resolved" }];
    return problem.missedBy?.includes(receiver.name) ? [{ problem, status: "firing" }] : [];
  });
}

export function delivered(
  problems: readonly NotifiedProblem[],
  receiver: string,
  changes: readonly Change[],
): NotifiedProblem[] {
  const others = (names: readonly string[] = []) => names.filter((name) => name !== receiver);
  return problems.map((problem) => {
    const status = changes.find((change) => change.problem.key === problem.key)?.status;
    if (status === undefined) return problem;
    const announcedTo = [...others(problem.announcedTo), ...(status === "firing" ? [receiver] : [])];
    return { ...problem, announcedTo, missedBy: others(problem.missedBy) };
  });
}

function wants({ minSeverity }: NotificationReceiver, { severity }: { readonly severity: Severity }): boolean {
  return Severity.indexOf(severity) >= Severity.indexOf(minSeverity);
}

/** Many problems of one type become a few and a summary, so that they do not push others out of the record. */
function summarized(problems: readonly Problem[], isOpen: (key: string) => boolean): Problem[] {
  return [...Map.groupBy(problems, ({ type }) => type)].flatMap(([type, all]) => {
    const sorted = all.toSorted((a, b) => Number(isOpen(b.key)) - Number(isOpen(a.key)));
    const [shown, rest] = [sorted.slice(0, MOST_OF_A_TYPE), sorted.slice(MOST_OF_A_TYPE)];
    if (rest[0] === undefined) return shown;
    const cause = `${rest.length} more: ${rest.map(({ name }) => name).join(", ")}`;
    return [...shown, { ...rest[0], key: `${type}/*`, name: "(others)", cause, command: "quorate status" }];
  });
}

/** Open problems by severity, then resolved ones, the newest first. */
function byImportance(a: NotifiedProblem, b: NotifiedProblem): number {
  return (
    (b.endTime ?? "9").localeCompare(a.endTime ?? "9") || Severity.indexOf(b.severity) - Severity.indexOf(a.severity)
  );
}
