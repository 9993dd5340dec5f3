import type { TransferKind, TransferSlots } from "../runtime/index.ts";

/** Well below the connections that a target accepts from one node. */
export const MOST_DEFERRED = 32;

export interface RunSlot {
  /** See `ReplicationParts.takeSlot`. */
  readonly take: (signal: AbortSignal) => Promise<"Waited" | undefined>;
  readonly release: () => void;
}

/**
 * The run of an idle guest takes its transfer slot only if it has something to send. So these runs reach their target
 * together, and it confirms their copies in batches.
 */
export class RunSlots {
  readonly #slots: TransferSlots;
  #deferred = 0;

  constructor(slots: TransferSlots) {
    this.#slots = slots;
  }

  /** Call this while a slot of this kind is free. */
  begin(kind: TransferKind, isIdle: boolean): RunSlot {
    const isDeferred = isIdle && kind === "Incremental" && this.#deferred < MOST_DEFERRED;
    let slot = isDeferred ? undefined : this.#slots.tryTake(kind);
    if (isDeferred) this.#deferred += 1;
    return {
      take: async (signal) => {
        slot ??= this.#slots.tryTake(kind);
        if (slot !== undefined) return undefined;
        slot = await this.#slots.take(kind, signal);
        return "Waited";
      },
      release: () => {
        if (isDeferred) this.#deferred -= 1;
        slot?.release();
      },
    };
  }
}
