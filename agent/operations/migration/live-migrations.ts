import type { MoveReport, MoveReports } from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Collaborators, ContextOf } from "../../context.ts";
import { StartRefused } from "../../guests/drivers/index.ts";
import { parseMigrationRequest } from "../../peer/index.ts";
import type { GuestLocks } from "../../runtime/index.ts";
import type { MigrationMark } from "./marks.ts";
import { isHandoverRecorded, type MoveParts } from "./parts.ts";
import { Source } from "./source.ts";
import { Target } from "./target.ts";

export interface LiveMigrationsOptions extends MoveParts {
  readonly locks: GuestLocks;
}

/** The interval between attempts to finish a migration doubles from `FIRST_POLL_MS` to `LAST_POLL_MS`. */
const FIRST_POLL_MS = 125;
const LAST_POLL_MS = 1_000;

/** The live migrations from and to this node. */
export class LiveMigrations {
  readonly #parts: MoveParts;
  readonly #source: Source;
  readonly #target: Target;
  /** Wakes each migration's retry loop as soon as Guest.status shows that the guest has left its source node. */
  readonly #recorded = new WeakMap<MigrationMark, AbortController>();
  #signal: AbortSignal | undefined;
  #loaded: Promise<void> | undefined;

  constructor(context: ContextOf<LiveMigrationsOptions>, collaborators: Collaborators<LiveMigrationsOptions>) {
    const options = { ...context, ...collaborators };
    const { locks, marks } = options;
    marks.subscribe((mark) => {
      if (mark !== undefined) void this.#retryUntilFinished(mark);
      locks.refresh();
      // This node's Lease lists its migrations, so renew it when one begins or ends. Do not renew it for the phases in
      // between: the guest is paused then, and the request would add to its downtime.
      if (mark === undefined || mark.phase === "Sending" || mark.phase === "Incoming") options.onChange();
    });
    this.#parts = options;
    this.#source = new Source(this.#parts);
    this.#target = new Target(this.#parts);
    options.mechanics.serve((from, request) => this.#answer(from, request));
    locks.addState((guest) => {
      const { source, target } = marks.get(guest)?.move ?? {};
      if (!this.isUnsettled(guest)) return undefined;
      if (target === options.node) return { operation: "Arrival", name: `from ${source}` };
      return { operation: "Departure", name: `to ${target}` };
    });
  }

  /**
   * Continues the unfinished migrations saved on this host, without the API server. Call it before any guest is
   * reported or started. A second call only replaces `signal`, which stops the background retries.
   */
  async begin(signal: AbortSignal): Promise<void> {
    this.#signal = signal;
    this.#loaded ??= this.#parts.marks.load();
    await this.#loaded;
  }

  /** Keeps trying to advance a migration from the phase saved in `mark`, until it reaches another phase or ends. */
  async #retryUntilFinished(mark: MigrationMark): Promise<void> {
    const { node, clock, log, marks } = this.#parts;
    const { guest, source } = mark.move;
    const recorded = new AbortController();
    this.#recorded.set(mark, recorded);
    let [lastLogged, isWoken] = ["", false];
    for (let pause = FIRST_POLL_MS; ; pause = Math.min(2 * pause, LAST_POLL_MS)) {
      const signals = [this.#signal, isWoken ? undefined : recorded.signal].filter((signal) => signal !== undefined);
      await clock.sleep(pause, AbortSignal.any(signals)).catch(() => undefined);
      isWoken = recorded.signal.aborted;
      if (this.#signal?.aborted || marks.get(guest) !== mark) return;
      try {
        await (source === node ? this.#source : this.#target).settle(mark);
      } catch (error) {
        const { reason, message } = classify(error);
        if (message !== lastLogged) log.warn({ guest, reason }, `the live migration is not settled yet: ${message}`);
        lastLogged = message;
      }
    }
  }

  /** Call when a Guest changes. Wakes the migrations that wait for the CRM to bind their guest to the target. */
  poke(): void {
    const { marks, records } = this.#parts;
    for (const mark of marks.all())
      if (isHandoverRecorded(mark, records.guest(mark.move.guest))) this.#recorded.get(mark)?.abort("recorded");
  }

  /** Live-migrates a guest to another node. On rejection, the guest is unharmed on this host. */
  send(...asked: Parameters<Source["send"]>): Promise<void> {
    return this.#source.send(...asked);
  }

  /** Waits until this host has no unfinished migration of the guest. */
  async settled(guest: string, signal: AbortSignal): Promise<void> {
    while (this.has(guest)) await this.#parts.clock.sleep(FIRST_POLL_MS, signal);
  }

  async #answer(from: string, message: unknown): Promise<void> {
    const { node } = this.#parts;
    const request = parseMigrationRequest(message);
    const { source, target } = request.move;
    if (source !== from || target !== node || from === node)
      throw new QuorateError("Aborted", `${from} sent a request that is of no live migration from it to ${node}`);
    await this.#target.answer(request);
  }

  has(guest: string): boolean {
    return this.#parts.marks.has(guest);
  }

  isUnsettled(guest: string): boolean {
    return this.#parts.marks.isUnsettled(guest);
  }

  /** Throws StartRefused during the guest's live migration, or WrongData if that is stuck on a storage error. */
  requireStartable(guest: string): void {
    const { node, marks } = this.#parts;
    const mark = marks.get(guest);
    if (mark === undefined) return;
    const what = `a live migration of Guest "${guest}" is not settled on ${node}`;
    if (!marks.stuck.has(mark)) throw new StartRefused("Locked", `${what} yet`);
    throw new QuorateError("WrongData", `${what}, because its storage fails; see the agent's log`);
  }

  /** The guests whose live migration to this node is unfinished, and not stuck on a storage error. */
  incoming(): string[] {
    return this.#incoming().flatMap(({ move }) => (this.isUnsettled(move.guest) ? [move.guest] : []));
  }

  /** The state of each migration, to publish in the node's Lease. @param isGuarded whether a watchdog covers a guest */
  reports(isGuarded: (guest: string) => boolean): MoveReports {
    const reportable = this.#incoming().filter(
      (mark) => mark.phase === "Resumed" || !this.#parts.marks.stuck.has(mark),
    );
    const here = reportable.map(({ move: { guest, ...move }, guestUid, phase }) => {
      return [guest, { phase, ...move, guestUid, armed: isGuarded(guest) } as MoveReport] as const;
    });
    return new Map([...this.#source.reports(), ...here]);
  }

  #incoming(): MigrationMark[] {
    return this.#parts.marks.all().filter(({ move }) => move.target === this.#parts.node);
  }
}
