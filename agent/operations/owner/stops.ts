import { DEFAULT_STOP_TIMEOUT_SECONDS, type Guest, isStopForced, stopTimeoutOf } from "../../../crds/index.ts";
import type { EventRecorder } from "../../../lib/kube/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { NodeContext } from "../../context.ts";
import { type Guests, guestDefinition, StartRefused } from "../../guests/drivers/index.ts";

interface StopsContext extends Pick<NodeContext, "namespace" | "node" | "clock"> {
  readonly caches: Pick<NodeCaches, "guest" | "resource" | "subscribe">;
  readonly events: Pick<EventRecorder, "event">;
}

/** A shutdown that lasts this long is reported, and no longer delays the moves of other guests. */
const SLOW_MS = 60_000;
const POLL_MS = 1_000;

/**
 * Stops guests. A guest is killed only after a timeout that the user has set, in its host's shutdown, or by force.
 * Otherwise the stop waits for the guest's own shutdown, however long that takes.
 */
export class GuestStops {
  readonly #context: StopsContext;
  readonly #drivers: Pick<Guests, "states" | "stop">;
  readonly #hostGoesDown: () => boolean;
  readonly #waits = new Set<{ readonly name: string; readonly force: () => void }>();
  readonly #shutdowns = new Set<{ readonly name: string; readonly since: number }>();

  constructor(context: StopsContext, drivers: Pick<Guests, "states" | "stop">, hostGoesDown: () => boolean) {
    this.#context = context;
    this.#drivers = drivers;
    this.#hostGoesDown = hostGoesDown;
  }

  /** @param seconds replaces the guest's own timeout */
  async stop(guest: Guest, signal: AbortSignal, seconds?: number): Promise<void> {
    const { name } = guest.metadata;
    const timeoutSeconds = seconds ?? this.#timeoutOf(guest);
    if (timeoutSeconds === 0 || this.#isForced(name)) return this.#stop(guest, 0, signal);
    const interrupted = new AbortController();
    const graceful = this.#stop(guest, timeoutSeconds ?? Infinity, AbortSignal.any([signal, interrupted.signal]));
    const shutdown = { name, since: this.#context.clock.elapsedMs() };
    this.#shutdowns.add(shutdown);
    const timer = new AbortController();
    if (timeoutSeconds === undefined) this.#forceWhenDue(guest, timer.signal).catch(() => undefined);
    const isForced = await this.#isForcedDuring(name, graceful);
    timer.abort();
    this.#shutdowns.delete(shutdown);
    if (!isForced) return graceful;
    interrupted.abort();
    await this.#stop(guest, 0, signal, shutdown.since);
    // The interrupted call must end before the next start, or it could kill the new process.
    await graceful.catch(() => undefined);
  }

  /** Whether the guest has been shutting down for unusually long. */
  isSlow(guest: string): boolean {
    const now = this.#context.clock.elapsedMs();
    return this.#shutdowns.values().some(({ name, since }) => name === guest && now - since >= SLOW_MS);
  }

  #timeoutOf(guest: Guest): number | undefined {
    const { caches } = this.#context;
    const { name } = guest.metadata;
    const own = stopTimeoutOf(caches.guest(name) ?? guest, caches.resource(name));
    return own ?? (this.#hostGoesDown() ? DEFAULT_STOP_TIMEOUT_SECONDS : undefined);
  }

  /** Applies a timeout that appears during a stop without one. The time counts from then. */
  async #forceWhenDue(guest: Guest, ended: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    let dueAt: number | undefined;
    while (dueAt === undefined || clock.elapsedMs() < dueAt) {
      await clock.sleep(POLL_MS, ended);
      const seconds = this.#timeoutOf(guest);
      dueAt = seconds === undefined ? undefined : (dueAt ?? clock.elapsedMs() + seconds * 1000);
    }
    this.force(guest.metadata.name);
  }

  /** Awaits work that precedes a stop, such as a relocation's transfer. A forced stop does not wait for that work. */
  async after<T>(guest: Guest, work: Promise<T>, signal: AbortSignal): Promise<T> {
    // The stop that follows the work reports a failure.
    if (await this.#isForcedDuring(guest.metadata.name, work))
      await this.#stop(guest, 0, signal).catch(() => undefined);
    return work;
  }

  /**
   * Runs a start that `force` can abort. A launched guest is killed, and the start is still awaited, so that it cannot
   * finish unnoticed.
   * @param start must check `aborted` just before the launch
   * @throws StartRefused after an abort, which does not count as a failed start
   */
  async abortable(name: string, signal: AbortSignal, start: (aborted: AbortSignal) => Promise<void>): Promise<void> {
    const abort = new AbortController();
    const starting = start(abort.signal);
    while (await this.#isForcedDuring(name, starting, () => false)) {
      abort.abort(new StartRefused("Aborted", `the start of Guest "${name}" was aborted: its host has no quorum`));
      // The LRM repeats `force`, and stops the guest if the start succeeds after all.
      await this.#killIfLaunched(name, signal).catch(() => undefined);
    }
    return starting.finally(() => abort.signal.throwIfAborted());
  }

  /** Cuts the power of a guest whose start or stop is in progress. */
  force(name: string): void {
    for (const wait of this.#waits) if (wait.name === name) wait.force();
  }

  /** Before the launch, a stop would only remove what the driver is preparing. */
  async #killIfLaunched(name: string, signal: AbortSignal): Promise<void> {
    const guest = this.#context.caches.guest(name);
    if (guest === undefined) return;
    const [status] = await this.#drivers.states([guestDefinition(guest, this.#context.namespace)]);
    if (status?.state !== "Stopped") await this.#stop(guest, 0, signal);
  }

  /** @param since when the guest was first asked to shut down */
  #stop(guest: Guest, timeoutSeconds: number, signal: AbortSignal, since?: number): Promise<void> {
    const { namespace, node, clock, events } = this.#context;
    const { name } = guest.metadata;
    const began = since ?? clock.elapsedMs();
    const onKill = () => {
      const waited = Math.round((clock.elapsedMs() - began) / 1000);
      const unforced = waited > 0 ? `it did not shut down within ${waited} s` : "it had to stop at once";
      const cause = this.#isForced(name) ? "its stop was forced" : unforced;
      const note = `${name} is killed on ${node}, and loses what it has not saved: ${cause}`;
      events.event({ regarding: guest, type: "Warning", reason: "Killed", action: "Stop", note });
    };
    return this.#drivers.stop(guestDefinition(guest, namespace), { timeoutSeconds, signal, onKill });
  }

  #isForced(name: string): boolean {
    const guest = this.#context.caches.guest(name);
    return guest !== undefined && isStopForced(guest);
  }

  async #isForcedDuring(
    name: string,
    work: Promise<unknown>,
    isRequested = () => this.#isForced(name),
  ): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const wait = { name, force: () => resolve(true) };
    const check = () => isRequested() && wait.force();
    const unsubscribe = this.#context.caches.subscribe(check);
    this.#waits.add(wait);
    check();
    void Promise.allSettled([work]).then(() => resolve(false));
    const isForced = await promise;
    this.#waits.delete(wait);
    unsubscribe();
    return isForced;
  }
}
