/** Mutual exclusion between the operations on a guest, and the node's limit of transfers. */
export { conflictOf, type Holder, MIGRATION, OPERATIONS, type Operation, STATES, type State } from "./conflicts.ts";
export { type GuestLock, GuestLocks, type LockRequest } from "./guest-locks.ts";
export { LockStatus } from "./lock-status.ts";
export { type TransferKind, TransferSlots } from "./transfer-slots.ts";
