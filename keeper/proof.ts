/**
 * Decides whether an answer of corosync proves that this host may live. Pure.
 *
 * All times are CLOCK_BOOTTIME milliseconds. A proof is as old as its question: an answer only describes the moment in
 * which it was made.
 *
 * One trap: a corosync that was frozen for longer than its token time-out is out of the ring, but says "quorate" from
 * memory for another consensus time-out after it wakes up (measured: 4.4 s with a token of 3.65 s). So after a silence
 * that long its word counts only when the ring id has changed, which shows that it took part in a new membership, or
 * when it has gone on answering for the settle time. That counts from the answer that ended the silence: the question
 * may have waited for a corosync that slept.
 *
 * An answer that comes too late to pet with still shows that corosync was not silent.
 *
 * Without contact nothing is proven, also while corosync still says "quorate": it takes its token and consensus
 * time-outs to notice a cut. The others count on it that a host which they do not hear pets no longer.
 */
export interface Answer {
  askedAtMs: number;
  answeredAtMs: number;
  quorate: boolean;
  ringId: string;
  /** Members with enough votes have lately answered pings of this host. Undefined: not asked for. */
  inTouch?: boolean;
  /** Votes of the members, with those of a quorum device. */
  votes?: number;
}

/** The memory of the previous answer. */
export interface History {
  askedAtMs: number;
  /** Undefined: nothing is known, so no ring counts as a new one. */
  ringId: string | undefined;
  /** When the answer came that ended a silence. Set while corosync is not believed again yet. */
  doubtedSinceMs?: number;
}

export interface DoubtLimits {
  tokenMilliseconds: number;
  settleMilliseconds: number;
}

export interface Verdict {
  history: History;
  /** The answer says quorate and is believed. */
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
