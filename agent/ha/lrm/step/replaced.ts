/** Decides whether others have quorum without this host, by what their agents say in their Leases. Pure. */
import type { Milliseconds } from "./types.ts";

/** What the agent of another node said last. */
export interface PeerMembership {
  readonly node: string;
  /** Changes with every renewal. */
  readonly beat: string;
  /**
   * Its corosync is quorate, in a membership that has this host or not. Absent: it is not quorate, or says nothing that
   * makes sense.
   */
  readonly membership?: "with this host" | "without this host";
}

export interface Replacement {
  /** Since when this host has been without quorum. */
  readonly since: Milliseconds;
  readonly beats: ReadonlyMap<string, string>;
  /** When each node was last heard. Only a renewal between two reads shows that its agent is there. */
  readonly heard: ReadonlyMap<string, Milliseconds>;
  /** Since when some peer that was heard has quorum without this host, and none with it. */
  readonly lackedSince?: Milliseconds;
  readonly readAt: Milliseconds;
}

/** Two renewals, and some. */
const FRESH: Milliseconds = 5_000;
/** When hosts find each other again, the last one may be a moment late. */
const SETTLES: Milliseconds = 400;
/** Corosync has lost the others: it takes them about this long to go on without it. */
const AFTER_A_CUT: Milliseconds = 4_000;
/** A corosync that does not answer may only be restarting. */
const AFTER_SILENCE: Milliseconds = 10_000;

/** Takes in what was just read. @param before undefined: this host had quorum until now */
export function observePeers(
  before: Replacement | undefined,
  words: readonly PeerMembership[],
  now: Milliseconds,
): Replacement {
  const old = before !== undefined && now - before.readAt <= FRESH ? before : undefined;
  const heard = new Map(old?.heard);
  for (const { node, beat } of words) {
    const known = old?.beats.get(node);
    if (known !== undefined && known !== beat) heard.set(node, now);
  }
  const fresh = words.filter(({ node }) => now - (heard.get(node) ?? Number.NEGATIVE_INFINITY) <= FRESH);
  const isLacked =
    fresh.some(({ membership }) => membership === "without this host") &&
    fresh.every(({ membership }) => membership !== "with this host");
  return {
    since: old?.since ?? now,
    beats: new Map(words.map(({ node, beat }) => [node, beat])),
    heard,
    ...(isLacked ? { lackedSince: old?.lackedSince ?? now } : {}),
    readAt: now,
  };
}

/** @param answers this host's corosync answers, and has no quorum */
export function isReplaced({ since, lackedSince, readAt }: Replacement, answers: boolean): boolean {
  if (lackedSince === undefined || readAt - lackedSince < SETTLES) return false;
  return readAt - since >= (answers ? AFTER_A_CUT : AFTER_SILENCE);
}
