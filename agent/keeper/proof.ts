/**
 * Decides whether a corosync answer proves quorum, and so permits a pet. Pure.
 *
 * Times are CLOCK_BOOTTIME milliseconds. A proof's age counts from the start of the query.
 *
 * A corosync that was frozen for longer than its token timeout has left the ring, but reports stale quorum for another
 * consensus timeout after it resumes (measured: 4.4 s with a token of 3.65 s). After such a gap, it is trusted only
 * once the ring id changes, which shows a new membership, or once it has responded for the settle time. That time
 * counts from the first answer after the gap, because the query may have waited during the freeze. An answer too old
 * for a pet still shows that corosync was not frozen.
 *
 * Quorum without ping replies proves nothing: corosync needs its token and consensus timeouts to detect a partition,
 * and the other hosts assume that a host whose pings they do not receive has stopped petting.
 */
export interface Answer {
  askedAtMs: number;
  answeredAtMs: number;
  quorate: boolean;
  ringId: string;
  /** Whether members with enough votes for quorum recently answered this host's pings. Undefined: not checked. */
  inTouch?: boolean;
  /** Total votes of the current members and the QDevice. */
  votes?: number;
}

/** What is remembered between corosync's answers, to detect that it stalled and may report outdated quorum. */
export interface History {
  askedAtMs: number;
  /** The ring id in corosync's previous answer, if known. The id changes when corosync forms a new membership. */
  ringId: string | undefined;
  /** When corosync first answered after a stall. Set for as long as the quorum that it reports may be outdated. */
  doubtedSinceMs?: number;
}

export interface DoubtLimits {
  tokenMilliseconds: number;
  settleMilliseconds: number;
}

export interface Verdict {
  history: History;
  /** Corosync reports quorum, and neither a recent stall nor missing ping replies cast doubt on it. */
  proves: boolean;
}

export function judge(before: History | undefined, answer: Answer, limits: DoubtLimits): Verdict {
  const { askedAtMs, ringId } = answer;
  const silenceMs = before === undefined ? 0 : answer.answeredAtMs - before.askedAtMs;
  const doubtedSinceMs = silenceMs > limits.tokenMilliseconds ? answer.answeredAtMs : before?.doubtedSinceMs;
  const isNewRing = before?.ringId !== undefined && before.ringId !== ringId;
  if (doubtedSinceMs === undefined || isNewRing || askedAtMs - doubtedSinceMs >= limits.settleMilliseconds) {
    return { history: { askedAtMs, ringId }, proves: answer.quorate && answer.inTouch !== false };
  }
  return { history: { askedAtMs, ringId, doubtedSinceMs }, proves: false };
}
