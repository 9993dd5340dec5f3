import { type Guest, isStopForced, stopTimeoutOf } from "../../../crds/index.ts";
import type { NodeCaches } from "../../caches.ts";
import { type Guests, guestDefinition, StartRefused } from "../drivers/index.ts";

interface StopsContext {
  readonly namespace: string;
  readonly caches: Pick<NodeCaches, "guest" | "resource" | "subscribe">;
}

/** Stops guests within their timeouts. A forced stop interrupts the wait for a guest's own shutdown. */
export class GuestStops {
  readonly #context: StopsContext;
  readonly #drivers: Pick<Guests, "states" | "stop">;
  readonly #waits = new Set<{ readonly name: string; readonly force: () => void }>();

  constructor(context: StopsContext, drivers: Pick<Guests, "states" | "stop">) {
    this.#context = context;
    this.#drivers = drivers;
  }

  /** @param seconds replaces the guest's own timeout */
  async stop(guest: Guest, signal: AbortSignal, seconds?: number): Promise<void> {
    const { name } = guest.metadata;
    const timeoutSeconds = seconds ?? stopTimeoutOf(guest, this.#context.caches.resource(name));
    if (timeoutSeconds === 0 || this.#isForced(name)) return this.#stop(guest, 0, signal);
    const interrupted = new AbortController();
    const graceful = this.#stop(guest, timeoutSeconds, AbortSignal.any([signal, interrupted.signal]));
    if (!(await this.#isForcedDuring(name, graceful))) return graceful;
    interrupted.abort();
    await this.#stop(guest, 0, signal);
    // The interrupted call must end before the next start, or it could kill the new process.
    await graceful.catch(() => undefined);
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

  #stop(guest: Guest, timeoutSeconds: number, signal: AbortSignal): Promise<void> {
    return this.#drivers.stop(guestDefinition(guest, this.#context.namespace), { timeoutSeconds, signal });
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
