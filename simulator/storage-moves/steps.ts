/**
 * The points of a move between storages at which faults can be injected, in order. `seed` and `last`: the new disk's
 * full and incremental replication. `drain`: QEMU copies the remaining writes. `switch`: the machine is about to be
 * paused. `switched`: it uses the new disks. `recorded`: the status names the new storage. A stopped guest skips
 * `drain`, `switch`, `switched` and `resume`.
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
