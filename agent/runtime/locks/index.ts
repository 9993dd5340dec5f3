/** Ensures that conflicting operations on a guest never overlap, and limits the node's concurrent transfers. */
export { conflictOf, type Holder, MIGRATION, OPERATIONS, type Operation, STATES, type State } from "./conflicts.ts";
export { type GuestLock, GuestLocks, type LockRequest } from "./guest-locks.ts";
export { LockStatus } from "./lock-status.ts";
export { type TransferKind, TransferSlots } from "./transfer-slots.ts";
