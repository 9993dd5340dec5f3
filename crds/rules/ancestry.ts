/**
 * Compares two states of a guest's disks by their stamps (ancestry.pml). Pure.
 *
 * A branch is one disk's tenure as the writer, and (run, sequence) is a position in it. A stamp's `ancestry` lists the
 * last branches, each with the last position that the data include, and ends with the stamp's own branch:
 * `k3f9a2@5.10,x81b0c@6,p0q7zz`. A position without a sequence is the end of its run. A branch without a name is that
 * of a stamp without ancestry, as releases up to 0.3.0 and a mirror's standby write them.
 */
import type { DiskReport } from "../types.ts";
import { isSealed, precedesSealed } from "./sync.ts";

/** A stamp, or a report of one. */
export type DataState = Partial<
  Pick<DiskReport, "run" | "sequence" | "final" | "ancestry" | "sessionId" | "includedSessionIds" | "dataTime">
>;

/** `Unknown`: a state has no stamp, or the two lists of branches do not meet. */
export type Relation = "Same" | "Ancestor" | "Descendant" | "Diverged" | "Unknown";

const MAX_BRANCHES = 6;
const ID_LENGTH = 6;
const ANCESTRY = /^([0-9a-z]{0,6}@\d{1,7}(\.\d{1,10})?,){0,5}[0-9a-z]{0,6}$/;
/** Exceeds any sequence. */
const RUN_RANKS = 2 ** 32;

/** The part of one branch that a state includes. */
interface Span {
  readonly branch: string;
  readonly run: number;
  /** The `rankOf` of its last position. */
  readonly end: number;
  /** The state itself is on this branch. */
  readonly isTip: boolean;
}

/** What `a` is to `b`. An ancestor has no write that its descendant lacks. */
export function compare(a: DataState, b: DataState): Relation {
  const [ofA, ofB] = lastCommonBranch(a, b) ?? [];
  if (ofA === undefined || ofB === undefined) return "Unknown";
  if (ofA.isTip && ofB.isTip) return compareOnBranch(withEnd(a), withEnd(b));
  if (ofA.isTip && ofA.end <= ofB.end) return "Ancestor";
  return ofB.isTip && ofB.end <= ofA.end ? "Descendant" : "Diverged";
}

/** Whether `b` has every write of `a`. Nothing else allows the automatic destruction of `a`. */
export function isContainedIn(a: DataState, b: DataState): boolean {
  return ["Same", "Ancestor"].includes(compare(a, b));
}

/**
 * Whether `a` may be used instead of `b` without asking a person: it contains `b`, or lacks only the end of the run that
 * its failover gave up. Where a stamp names no branch, the later run has to do.
 */
export function supersedes(a: DataState, b: DataState): boolean {
  const [ofA, ofB] = lastCommonBranch(a, b) ?? [];
  if (ofA !== undefined && ofB !== undefined)
    return isContainedIn(b, a) || (!ofA.isTip && ofB.isTip && ofA.run === ofB.run);
  return (a.run ?? 0) > (b.run ?? 0) && (spansOf(a)[0]?.branch === "" || b.ancestry === undefined);
}

/**
 * Whether a guest should start from `a` rather than `b`. Of two states that have diverged, it is the one that has more
 * of the guest's branch, and then the later run.
 * @param head the state on the node where the guest last ran
 */
export function isFurther(a: DataState, b: DataState, head: DataState = {}): boolean {
  const relation = compare(a, b);
  if (relation !== "Diverged" && relation !== "Unknown") return relation === "Descendant";
  return (shareOf(a, head) - shareOf(b, head) || rankOf(a) - rankOf(b)) > 0;
}

/** The last position that both states include. NaN if that is unknown. */
function shareOf(state: DataState, head: DataState): number {
  const spans = lastCommonBranch(state, head);
  if (spans !== undefined) return Math.min(...spans.map(({ end }) => end));
  // Named branches that the head's list lacks have left its history before that list begins, unless they are later.
  return state.ancestry !== undefined && (state.run ?? 0) <= (head.run ?? 0) ? 0 : Number.NaN;
}

/** A state's position as one number. It orders only the states of one branch. */
export function rankOf({ run = 0, sequence = 0, final }: DataState): number {
  return run * RUN_RANKS + (final === true ? RUN_RANKS - 1 : sequence);
}

/**
 * The ancestry of a new branch that begins with the data `from`.
 * @param random in [0, 1). It names the branch
 */
export function branchFrom(from: DataState | undefined, random: number): string {
  const id = Math.floor(random * 36 ** ID_LENGTH).toString(36);
  if (from?.run === undefined) return id;
  const { run, sequence, final, ancestry = "" } = withEnd(from);
  // No sequence marks the end of a synchronous session, so the branch claims none of that run's snapshots.
  const point = isSealed(from) ? `${run}.0` : final ? run : `${run}.${sequence ?? 0}`;
  return `${ancestry}@${point},${id}`.split(",").slice(-MAX_BRANCHES).join(",");
}

export function isAncestry(value: unknown): value is string {
  return typeof value === "string" && value !== "" && ANCESTRY.test(value);
}

/** The disk on which the guest runs or ran has the sequence 0, and all writes of its run. */
function withEnd(state: DataState): DataState {
  return state.sequence === 0 ? { ...state, final: true } : state;
}

function compareOnBranch(a: DataState, b: DataState): Relation {
  // Sealed data follow all snapshots of their session. A later snapshot can have their sequence.
  const order =
    Number(precedesSealed(b, a)) - Number(precedesSealed(a, b)) ||
    rankOf(a) - rankOf(b) ||
    (a.final ? 0 : Number(isSealed(b)) - Number(isSealed(a)));
  if (order === 0) return "Same";
  return order < 0 ? "Ancestor" : "Descendant";
}

/** A branch without a name is recognized by its run, since one run has one writer. */
function lastCommonBranch(a: DataState, b: DataState): [Span, Span] | undefined {
  const others = spansOf(b);
  for (const span of spansOf(a).reverse()) {
    const other = others.findLast(({ branch, run }) =>
      branch === "" || span.branch === "" ? run === span.run : branch === span.branch,
    );
    if (other !== undefined) return [span, other];
  }
  return undefined;
}

/** Oldest first. */
function spansOf(state: DataState): Span[] {
  const { run: own, ancestry = "" } = state;
  if (own === undefined) return [];
  return ancestry.split(",").map((entry) => {
    const [branch = "", point] = entry.split("@");
    if (point === undefined) return { branch, run: own, end: rankOf(withEnd(state)), isTip: true };
    const [run = 0, sequence] = point.split(".").map(Number);
    return {
      branch,
      run,
      end: rankOf(sequence === undefined ? { run, final: true } : { run, sequence }),
      isTip: false,
    };
  });
}
