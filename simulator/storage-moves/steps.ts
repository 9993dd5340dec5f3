/**
 * The points of a volume's move between storages at which faults can be injected, in order.
 * - `seed`, `last`: the full and the incremental copy to the new disk.
 * - `drain`: QEMU copies the remaining writes.
 * - `switch`, `switched`: the guest is about to be paused, and has switched to the new disks.
 * - `recorded`: the Guest's status names the new storage.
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
