import type { LinkTraffic, PeerLink, QuorumState } from "./corosync-library/index.ts";

/**
 * When this host last reached each other host, and last received a ping from it. Both are derived from the counters of
 * knet, corosync's transport, which pings every host on every link. Times are CLOCK_BOOTTIME milliseconds.
 *
 * - A reply is counted only within the ping timeout. So if the reply counter has grown, the other host received a ping
 *   sent at most one ping timeout before the counters were previously read, regardless of any delays.
 * - An incoming ping is counted before it is answered. So while the ping counter is unchanged, this host sent no reply.
 */
export interface Contacts {
  readonly askedAtMs: number;
  readonly links: ReadonlyMap<string, PeerLink>;
  readonly peers: ReadonlyMap<number, Contact>;
}

interface Contact {
  /** The other host answered a corosync ping that was sent after this time. */
  readonly reachedAtMs: number;
  /** No corosync ping from the other host arrived after this time. */
  readonly heardAtMs: number;
}

export interface Reading {
  readonly askedAtMs: number;
  readonly answeredAtMs: number;
  readonly traffic: LinkTraffic;
}

/** Derives from corosync's ping counters when each host was last in contact. `before` is the previous result. */
export function updateContacts(before: Contacts | undefined, { askedAtMs, answeredAtMs, traffic }: Reading): Contacts {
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
      // Assume that the peer sent a ping if corosync's ping counter changed at all: a counter reset may hide one.
      heardAtMs: old?.heard === heard ? heardAtMs : answeredAtMs,
    });
  }
  return { askedAtMs, links, peers };
}

/**
 * Whether this host and the members that answer its pings have enough votes for quorum. QDevice votes count as corosync
 * reports them.
 * @param sinceMs pings sent before this time are ignored
 */
export function hasQuorumContact(contacts: Contacts | undefined, quorum: QuorumState, sinceMs: number): boolean {
  const inContact = quorum.members.filter(
    ({ nodeId }) => nodeId === quorum.nodeId || (contacts?.peers.get(nodeId)?.reachedAtMs ?? Number.NaN) >= sinceMs,
  );
  const votes = inContact.reduce((sum, member) => sum + member.votes, quorum.qdeviceVotes ?? 0);
  // Corosync can report quorum with fewer votes than `votes.needed`. In that case, every member must answer pings.
  return votes >= Math.min(quorum.votes.needed, quorum.votes.total);
}

/** How long each other host had sent no corosync ping, as of the last reading of the ping counters. */
export function silences({ askedAtMs, peers }: Contacts): [nodeId: number, milliseconds: number][] {
  return [...peers].map(([nodeId, { heardAtMs }]) => [nodeId, Math.max(0, askedAtMs - heardAtMs)]);
}
