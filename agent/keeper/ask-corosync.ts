import { type Contacts, hasQuorumContact, silences, updateContacts } from "./contact.ts";
import { LibraryMissing, type LinkTraffic, type QuorumLibrary, type QuorumState } from "./corosync-library/index.ts";
import type { Answer } from "./proof.ts";
import type { QuorumReply } from "./protocol.ts";

/** Queries the local corosync once. If there is no usable answer (stopped, frozen), `silent` has the reason. */
export type AskCorosync = () => Promise<Answer | { silent: string }>;

/** Calls `ring` after `ms`. @returns a function that cancels the timer */
export type Timer = (ms: number, ring: () => void) => () => void;

const hostTimer: Timer = (ms, ring) => clearTimeout.bind(undefined, setTimeout(ring, ms));

/**
 * The maximum age of the cached quorum state that the keeper gives to the agent, and the time limit for refreshing it.
 * The CRM's fence delay includes this age.
 */
const FRESH_MS = 100;
/** The least time that corosync gets to answer a query, even after a long wait for the previous query. */
const LEAST_MS = 250;

export interface CorosyncViewOptions {
  readonly library: QuorumLibrary & { readonly traffic: () => Promise<LinkTraffic> };
  readonly timeoutMs: number;
  /** How recently a host must have answered corosync's pings for its vote to count. Undefined disables the check. */
  readonly contactMaxAgeMs: number | undefined;
  /** Reads CLOCK_BOOTTIME. */
  readonly nowMs: () => number;
  readonly timer?: Timer;
}

/**
 * Reads and caches the local corosync's quorum state. Only one query is in flight: after a timeout, no new query is
 * sent until corosync answers the old one. That late answer is discarded.
 */
export class CorosyncView {
  readonly #options: CorosyncViewOptions;
  readonly #timer: Timer;
  #pending: Promise<unknown> | undefined;
  #last: { reply: QuorumReply; askedAtMs: number } | undefined;
  #contacts: Contacts | undefined;
  /**
   * Whether petting the watchdog also requires ping replies from hosts with a majority of the votes. False if
   * corosync's `knet_ping_precision` is too low to count replies. Fencing relies on this check, so it also applies
   * while the flag is undefined, and a true flag stays true.
   */
  #countsAnswers: boolean | undefined;

  constructor(options: CorosyncViewOptions) {
    this.#options = options;
    this.#timer = options.timer ?? hostTimer;
  }

  /** The cached corosync answer, with its age measured from the start of the query. */
  get reply(): QuorumReply {
    if (this.#last === undefined) return { ok: true, state: "Unknown", message: "corosync was not asked yet" };
    const { reply, askedAtMs } = this.#last;
    return { ...reply, ageMs: this.#options.nowMs() - askedAtMs };
  }

  /** Corosync's cached quorum state. If it is stale, queries corosync first, waiting at most FRESH_MS. */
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
      const contactField = contact === undefined ? {} : { contact };
      this.#last = { reply: { ok: true, state: "Running", quorum, ...contactField }, askedAtMs };
      return contact === undefined ? answer : { ...answer, inTouch: contact.inTouch };
    } catch (error) {
      const message = `corosync gave no answer: ${error instanceof Error ? error.message : error}`;
      const state = error instanceof LibraryMissing ? "Unknown" : "Stopped";
      this.#last = { reply: { ok: true, state, message }, askedAtMs };
      return { silent: message };
    }
  };

  #contactOf(quorum: QuorumState, askedAtMs: number): QuorumReply["contact"] {
    const { contactMaxAgeMs: maxAgeMs } = this.#options;
    if (this.#countsAnswers === false || maxAgeMs === undefined) return undefined;
    const inTouch = hasQuorumContact(this.#contacts, quorum, askedAtMs - maxAgeMs);
    return { maxAgeMs, inTouch, silences: this.#contacts === undefined ? [] : silences(this.#contacts) };
  }

  /**
   * Reads corosync's quorum state, and updates from its ping counters which hosts are reachable. If the counters cannot
   * be read, the query still succeeds, but no other host counts as reachable.
   */
  async #question(): Promise<QuorumState> {
    const { library, nowMs, contactMaxAgeMs } = this.#options;
    const before = this.#contacts;
    this.#contacts = undefined;
    const quorum = await library.ask();
    if (contactMaxAgeMs === undefined) return quorum;
    const askedAtMs = nowMs();
    const traffic = await library.traffic().catch(() => undefined);
    if (traffic === undefined) return quorum;
    this.#contacts = updateContacts(before, { askedAtMs, answeredAtMs: nowMs(), traffic });
    this.#countsAnswers = this.#countsAnswers === true || traffic.answeredWithinMs !== undefined;
    return quorum;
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

/** Adds a timeout to `read`. Concurrent calls share one read, so that they do not pile up while corosync hangs. */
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
