/**
 * Publishes this host's recovery points as RecoveryPoint objects, and inspects, restores or discards them. This module
 * destroys a recovery point only on a user's request, or a day after an expiry warning. One that may hold lost writes
 * expires only if a user has set a limit for those.
 */
export { RecoveryPoints } from "./recovery-points.ts";
