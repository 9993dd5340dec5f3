/**
 * The steps of a storage move at which the simulator can inject a fault, in order.
 * - `create`, `copy`: the new disk is about to be created, and to be filled.
 * - `seed`, `last`: a full and an incremental replication of the new disk to another node.
 * - `drain`: QEMU copies the remaining writes.
 * - `switch`, `switched`, `resume`: the guest is about to be paused, uses the new disks, and is about to be resumed.
 * - `recorded`: the Guest's status names the new storage.
 * - `retire`: the old disk is taken out of use.
 *
 * A stopped guest skips `drain`, `switch`, `switched` and `resume`.
 */
export const MOVE_STEPS = [
  "create",
  "copy",
  "seed",
  "drain",
  "last",
  "switch",
  "switched",
  "resume",
  "recorded",
  "retire",
] as const;
export type MoveStep = (typeof MOVE_STEPS)[number];
