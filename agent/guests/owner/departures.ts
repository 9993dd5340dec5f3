import type { HAResource } from "../../../crds/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import type { GuestLock, LockRequest, TransferSlots } from "../../runtime/index.ts";

/** Longest wait for a transfer slot. Other transfers may hold theirs for hours, which must not block a drain. */
const SLOT_WITHIN_MS = 30_000;
/** How long a cutover blocks replication. Most migrations end sooner, so other copies need no rollback. */
const RUNS_WAIT_MS = 10_000;
/** A live migration's first transfer counts as its final sync if it ends within this time. */
const ONLY_RUN_WITHIN_MS = 3_000;

/** The tracking of a machine's writes, which must begin before the snapshot of its final sync. */
interface WriteTracking {
  readonly start: () => Promise<unknown>;
  readonly stop: () => Promise<void>;
}

export interface DeparturesOptions extends Pick<NodeContext, "node" | "clock" | "locks"> {
  readonly slots: TransferSlots;
  /** The CRM's record of a guest. */
  readonly record: (guest: string) => HAResource["status"];
}

/** The locks of migrations from this node, live or with a restart. */
export class Departures {
  readonly #options: DeparturesOptions;
  /** By guest: the uid of the move command whose final sync is complete, before the CRM's record shows it. */
  readonly #completed = new Map<string, string | undefined>();

  constructor(context: ContextOf<DeparturesOptions>, collaborators: Collaborators<DeparturesOptions>) {
    const options = { ...context, ...collaborators };
    const { node, locks, record } = options;
    this.#options = options;
    locks.addState((guest) => {
      const { nodeName = node, targetNodeName = node, command, result } = record(guest) ?? {};
      if (nodeName !== node) return { operation: "Departure", name: `to ${nodeName}` };
      // A snapshot that is taken after the final sync would be left behind.
      const isComplete = command !== undefined && [result?.uid, this.#completed.get(guest)].includes(command.uid);
      return targetNodeName !== node && isComplete
        ? { operation: "Departure", name: `to ${targetNodeName}` }
        : undefined;
    });
  }

  /**
   * Sends the bulk of a guest's data while its jobs and mirror keep running, and then stops those.
   * @param bulk undefined if nothing can be sent before the final sync
   * @param tracking of a live migration. If it was started and not stopped, `bulk` was the final sync already
   * @returns the exclusive lock for the final sync. It also holds the transfer slot
   */
  async begin(
    guest: string,
    target: string,
    signal: AbortSignal,
    bulk: ((signal: AbortSignal) => Promise<void>) | undefined,
    tracking?: WriteTracking,
  ): Promise<GuestLock> {
    const { locks } = this.#options;
    const name = `to ${target}`;
    // Take the slot before the lock, so that the job with the same target keeps running during the wait.
    using held = new DisposableStack();
    held.use(bulk && (await this.#takeSlot(signal)));
    using transfer = await locks.acquire(guest, { operation: "MigrationTransfer", name, target }, signal);
    const request = { operation: "MigrationCutover", name } as const;
    const send = async () => bulk?.(transfer.signal);
    const early = held.use(bulk && tracking && locks.tryAcquire(guest, request, signal));
    const kept = await (early && tracking ? this.#tryAsFinal(early, tracking, send) : send().then(() => undefined));
    transfer.signal.throwIfAborted();
    const cutover = kept ?? held.use(await locks.acquire(guest, request, signal));
    const both = held.move();
    const release = () => both.dispose();
    return { ...cutover, release, [Symbol.dispose]: release };
  }

  /** Tries the first transfer as the final sync. @returns the lock, or undefined if a slow transfer released it */
  async #tryAsFinal(
    cutover: GuestLock,
    tracking: WriteTracking,
    send: () => Promise<void>,
  ): Promise<GuestLock | undefined> {
    await tracking.start();
    const timer = new AbortController();
    const sent = send();
    const isQuick = await Promise.race([
      sent.then(() => true),
      this.#options.clock.sleep(ONLY_RUN_WITHIN_MS, timer.signal),
    ]).finally(() => timer.abort());
    if (isQuick) return cutover;
    // The next start, or the end of the migration, removes what a failure leaves.
    await tracking.stop().catch(() => {});
    cutover.release();
    await sent;
    return undefined;
  }

  /**
   * Lets jobs to other nodes and the mirror run while a live migration copies memory, if that takes long.
   * @returns to be called when the guest is paused. It aborts their runs, and resolves when those have ended
   */
  shareDuringMemory(cutover: GuestLock, target: string): () => Promise<void> {
    return this.#shareIfSlow(cutover, { operation: "MigrationMemory", name: `to ${target}`, target });
  }

  /** Lets all jobs and the mirror run while a guest is slow to shut down. Their runs have ended when it resolves. */
  async shareDuringShutdown(cutover: GuestLock, target: string, shutdown: () => Promise<void>): Promise<void> {
    const endRuns = this.#shareIfSlow(cutover, { operation: "MigrationShutdown", name: `to ${target}` });
    await shutdown().finally(endRuns);
  }

  #shareIfSlow(cutover: GuestLock, shared: LockRequest): () => Promise<void> {
    const timer = new AbortController();
    const share = async () => {
      await this.#options.clock.sleep(RUNS_WAIT_MS, timer.signal);
      if (!timer.signal.aborted) await cutover.convert(shared);
    };
    share().catch(() => {});
    return () => {
      timer.abort();
      return cutover.convert({ operation: "MigrationCutover", name: shared.name });
    };
  }

  #takeSlot(signal: AbortSignal) {
    const { clock, slots } = this.#options;
    const timer = new AbortController();
    const slot = slots.tryTake("Migration");
    return (
      slot ?? slots.take("Migration", signal, clock.sleep(SLOT_WITHIN_MS, timer.signal)).finally(() => timer.abort())
    );
  }

  /** Records that the target has all data. Call it before releasing the cutover lock. */
  complete(guest: string): void {
    this.#completed.set(guest, this.#options.record(guest)?.command?.uid);
  }
}
