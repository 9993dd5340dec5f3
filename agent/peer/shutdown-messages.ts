/** The message that agents exchange during a cluster shutdown. Request and response have the same form. */
import { boolean, count, list, type Of, record, text } from "../runtime/index.ts";

/** The channel's name. It is served without the API server too. */
export const SHUTDOWN_CHANNEL = "cluster-shutdown";

export const shutdownProgress = record({
  /** The boots that the shutdown ends. A host that has booted since stays on. */
  bootIds: list(text),
  remainingMs: count,
  /** The guests that still run on the sender. */
  running: list(text),
  /** Whether the sender has stopped its guests, sent their last writes, and closed its watchdog. */
  isDone: boolean,
});

export type ShutdownProgress = Of<typeof shutdownProgress>;
