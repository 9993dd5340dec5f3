/** Decides from the other hosts' Leases whether they have quorum without this host. Pure. */
import type { Milliseconds } from "./types.ts";

/** The latest report in another node's Lease. */
export interface PeerMembership {
  readonly node: string;
  /** Changes with every renewal. */
  readonly beat: string;
  /** Whether that node's quorate membership includes this host. Absent without quorum or a readable report. */
  readonly membership?: "with this host" | "without this host";
}

export interface Replacement {
  /** Since when this host has been without quorum. */
  readonly since: Milliseconds;
  readonly beats: ReadonlyMap<string, string>;
  /** When each node was last seen to renew its Lease. Only a change between two reads proves that its agent runs. */
  readonly heard: ReadonlyMap<string, Milliseconds>;
  /** Since when a live node has reported quorum without this host, and none has reported quorum with it. */
  readonly lackedSince?: Milliseconds;
  readonly readAt: Milliseconds;
}

/** How long a report stays fresh: two Lease renewals plus a margin. */
const FRESH: Milliseconds = 5_000;
/** How long this host's exclusion must persist. When a partition heals, the last host may join slightly late. */
const SETTLES: Milliseconds = 400;
/** Minimum wait after losing quorum: about the time that the other hosts need to form a membership. */
const AFTER_A_CUT: Milliseconds = 4_000;
/** Minimum wait if the local corosync does not respond, because it may only be restarting. */
const AFTER_SILENCE: Milliseconds = 10_000;

/** Merges the reports that were just read. @param before undefined if this host has only just lost quorum */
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

/** Whether the other hosts have stable quorum without this one. @param answers whether the local corosync responds */
export function isReplaced({ since, lackedSince, readAt }: Replacement, answers: boolean): boolean {
  if (lackedSince === undefined || readAt - lackedSince < SETTLES) return false;
  return readAt - since >= (answers ? AFTER_A_CUT : AFTER_SILENCE);
}
