import { type Contacts, isInTouch, listen, silences } from "./contact.ts";
import { LibraryMissing, type LinkTraffic, type QuorumLibrary, type QuorumState } from "./corosync-library/index.ts";
import type { Answer } from "./proof.ts";
import type { QuorumReply } from "./protocol.ts";

/**
 * Asks the host's own corosync once. Without an answer (stopped, frozen, not understood) the result is a string with
 * the reason.
 */
export type AskCorosync = () => Promise<Answer | { silent: string }>;

/** Calls back after so many milliseconds. @returns takes that back */
export type Timer = (ms: number, ring: () => void) => () => void;

const hostTimer: Timer = (ms, ring) => clearTimeout.bind(undefined, setTimeout(ring, ms));

/**
 * An answer up to this age counts as fresh. A question also waits this long for a new answer. The proof that a node is
 * gone takes the age into account.
 */
const FRESH_MS = 100;
/** The least time for a question after the previous one has used up the rest. */
const LEAST_MS = 250;

export interface CorosyncViewOptions {
  readonly library: QuorumLibrary & { readonly traffic: () => Promise<LinkTraffic> };
  readonly timeoutMs: number;
  /** How old a ping may be whose answer shows contact; undefined: answers to pings are not asked for. */
  readonly contactMaxAgeMs: number | undefined;
  /** CLOCK_BOOTTIME */
  readonly nowMs: () => number;
  readonly timer?: Timer;
}

/**
 * Queries the host's corosync over permanent connections, one question at a time. While corosync is frozen there is no
 * answer, and nothing else is asked. A late answer to an abandoned question proves nothing. It only ends the waiting.
 */
export class CorosyncView {
  readonly #options: CorosyncViewOptions;
  readonly #timer: Timer;
  #pending: Promise<unknown> | undefined;
  #last: { reply: QuorumReply; askedAtMs: number } | undefined;
  #contacts: Contacts | undefined;
  /**
   * Whether this corosync counts all answers to its pings. Once it does, quorum without contact proves nothing any
   * more, whatever it counts later.
   * Undefined: not known yet, and that is no contact either. The others rely on it.
   */
  #countsAnswers: boolean | undefined;

  constructor(options: CorosyncViewOptions) {
    this.#options = options;
    this.#timer = options.timer ?? hostTimer;
  }

  /** The last answer of corosync and its age, counted from the question. Does not ask anew. */
  get reply(): QuorumReply {
    if (this.#last === undefined) return { ok: true, state: "Unknown", message: "corosync was not asked yet" };
    const { reply, askedAtMs } = this.#last;
    return { ...reply, ageMs: this.#options.nowMs() - askedAtMs };
  }

  /** The same as `reply`, but asks anew if the answer is not fresh. Does not wait for a slow corosync. */
  async freshReply(): Promise<QuorumReply> {
    const { ageMs = Number.POSITIVE_INFINITY } = this.reply;
    if (ageMs > FRESH_MS && this.#pending === undefined) await within(this.ask(), FRESH_MS, this.#timer);
    return this.reply;
  }

  readonly ask: AskCorosync = async () => {
    const beganAtMs = this.#options.nowMs();
    if (this.#pending !== undefined && (await within(this.#pending, this.#options.timeoutMs, this.#timer)) === TOO_LATE)
      return this.#frozen(beganAtMs);
    const askedAtMs = this.#options.nowMs();
    const leftMs = Math.max(LEAST_MS, this.#options.timeoutMs - (askedAtMs - beganAtMs));
    const question = this.#question();
    const pending = question
      .catch(() => {})
      .finally(() => {
        if (this.#pending === pending) this.#pending = undefined;
      });
    this.#pending = pending;
    try {
      const quorum = await within(question, leftMs, this.#timer);
      if (quorum === TOO_LATE) return this.#frozen(askedAtMs);
      const answeredAtMs = this.#options.nowMs();
      const { quorate, ringId, votes } = quorum;
      const answer = { askedAtMs, answeredAtMs, quorate, ringId, votes: votes.total };
      const contact = this.#contactOf(quorum, askedAtMs);
      const told = contact === undefined ? {} : { contact };
      this.#last = { reply: { ok: true, state: "Running", quorum, ...told }, askedAtMs };
      return contact === undefined ? answer : { ...answer, inTouch: contact.inTouch };
    } catch (error) {
      const message = `corosync gave no answer: ${error instanceof Error ? error.message : error}`;
      const state = error instanceof LibraryMissing ? "Unknown" : "Stopped";
      this.#last = { reply: { ok: true, state, message }, askedAtMs };
      return { silent: message };
    }
  };

  #contactOf(word: QuorumState, askedAtMs: number): QuorumReply["contact"] {
    const { contactMaxAgeMs: maxAgeMs } = this.#options;
    if (this.#countsAnswers === false || maxAgeMs === undefined) return undefined;
    const inTouch = isInTouch(this.#contacts, word, askedAtMs - maxAgeMs);
    return { maxAgeMs, inTouch, silences: this.#contacts === undefined ? [] : silences(this.#contacts) };
  }

  /** Without counters there is no contact, but an answer all the same. After any error, earlier counts mean nothing. */
  async #question(): Promise<QuorumState> {
    const { library, nowMs, contactMaxAgeMs } = this.#options;
    const before = this.#contacts;
    this.#contacts = undefined;
    const word = await library.ask();
    if (contactMaxAgeMs === undefined) return word;
    const askedAtMs = nowMs();
    const traffic = await library.traffic().catch(() => undefined);
    if (traffic === undefined) return word;
    this.#contacts = listen(before, { askedAtMs, answeredAtMs: nowMs(), traffic });
    this.#countsAnswers = this.#countsAnswers === true || traffic.answeredWithinMs !== undefined;
    return word;
  }

  #frozen(askedAtMs: number): { silent: string } {
    const message = `corosync did not answer within ${this.#options.timeoutMs} ms`;
    this.#last = { reply: { ok: true, state: "Unresponsive", message }, askedAtMs };
    return { silent: message };
  }
}

const TOO_LATE = Symbol("too late");

async function within<T>(work: Promise<T>, limitMs: number, timer: Timer): Promise<T | typeof TOO_LATE> {
  const late = Promise.withResolvers<typeof TOO_LATE>();
  const cancel = timer(limitMs, () => late.resolve(TOO_LATE));
  return Promise.race([work, late.promise]).finally(cancel);
}

/** Reads corosync's maps, one read at a time. If a read hangs with corosync, further calls wait for it. */
export function cmapReader<T>(read: () => Promise<T>, limitMs: number): () => Promise<T> {
  let reading: Promise<T> | undefined;
  return async () => {
    reading ??= read().finally(() => {
      reading = undefined;
    });
    const entries = await within(reading, limitMs, hostTimer);
    if (entries === TOO_LATE) throw new Error(`corosync did not answer within ${limitMs} ms`);
    return entries;
  };
}
