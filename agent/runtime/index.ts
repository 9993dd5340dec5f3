/**
 * Mechanisms that all parts of the agent share: guest locks, loops, state files and status writes. Conflicting
 * operations on a guest never overlap, and state files are replaced atomically.
 */
export { inUnits } from "./bytes.ts";
export { KeyedMutex } from "./keyed-mutex.ts";
export * from "./locks/index.ts";
export { loop } from "./loop.ts";
export { mapSettled } from "./map-settled.ts";
export { PATHS } from "./paths.ts";
export { Recheck } from "./recheck.ts";
export { runReconciler } from "./reconciler.ts";
export {
  boolean,
  count,
  list,
  longText,
  number,
  type Of,
  only,
  optional,
  record,
  type Schema,
  text,
  textThat,
} from "./schema.ts";
export { sharedCall } from "./shared-call.ts";
export { StateFile } from "./state-file.ts";
export { patchStatus, writeStatus, writeStatusByUid } from "./status-writer.ts";
export { type Watches, type WatchParts, watchOf } from "./watch.ts";
