import type { LinkTraffic, PeerLink, QuorumState } from "./corosync-library/index.ts";

/**
 * Which peers hear this host, and since when a peer is silent. Both follow from the counters of pings of corosync's
 * transport, which pings every peer on every link. Pure. Times are CLOCK_BOOTTIME milliseconds.
 *
 * - The transport counts an answer only if it came soon after the ping. So when that count has grown, the peer heard a
 *   ping that was sent at most that time before the previous reading, however late anything was delivered or read.
 * - The transport counts a ping before it answers it. So while that count stands still, this host has answered nothing.
 */
export interface Contacts {
  readonly askedAtMs: number;
  readonly links: ReadonlyMap<string, PeerLink>;
  readonly peers: ReadonlyMap<number, Contact>;
}

interface Contact {
  /** The peer heard a ping that was sent after this. */
  readonly reachedAtMs: number;
  /** No ping of the peer came after this. */
  readonly heardAtMs: number;
}

export interface Reading {
  readonly askedAtMs: number;
  readonly answeredAtMs: number;
  readonly traffic: LinkTraffic;
}

/** @param before undefined: nothing is known of the time before, or corosync has started anew since */
export function listen(before: Contacts | undefined, { askedAtMs, answeredAtMs, traffic }: Reading): Contacts {
  const links = new Map(traffic.links.map((link) => [`${link.nodeId}.${link.link}`, link]));
  const peers = new Map<number, Contact>();
  for (const [key, { nodeId, answered, heard }] of links) {
    const old = before?.links.get(key);
    const sentAfterMs = (before?.askedAtMs ?? 0) - (traffic.answeredWithinMs ?? Number.POSITIVE_INFINITY);
    const known = before?.peers.get(nodeId);
    const {
      reachedAtMs = known?.reachedAtMs ?? Number.NEGATIVE_INFINITY,
      heardAtMs = known?.heardAtMs ?? answeredAtMs,
    } = peers.get(nodeId) ?? {};
    peers.set(nodeId, {
      reachedAtMs: old !== undefined && answered > old.answered ? Math.max(reachedAtMs, sentAfterMs) : reachedAtMs,
      // Any other value counts as a ping: somebody may have set the counters back.
      heardAtMs: old?.heard === heard ? heardAtMs : answeredAtMs,
    });
  }
  return { askedAtMs, links, peers };
}

/**
 * Whether members with enough votes for the quorum have heard this host. Votes of a quorum device count as corosync has
 * them.
 * @param sinceMs a ping that was sent before this proves nothing
 */
export function isInTouch(contacts: Contacts | undefined, word: QuorumState, sinceMs: number): boolean {
  const heard = word.members.filter(
    ({ nodeId }) => nodeId === word.nodeId || (contacts?.peers.get(nodeId)?.reachedAtMs ?? Number.NaN) >= sinceMs,
  );
  const votes = heard.reduce((sum, member) => sum + member.votes, word.qdeviceVotes ?? 0);
  // Corosync has rules by which less than `needed` is enough. Then all members are.
  return votes >= Math.min(word.votes.needed, word.votes.total);
}

/** For how long nothing came from each peer, in milliseconds, up to the last reading. */
export function silences({ askedAtMs, peers }: Contacts): [nodeId: number, milliseconds: number][] {
  return [...peers].map(([nodeId, { heardAtMs }]) => [nodeId, Math.max(0, askedAtMs - heardAtMs)]);
}
