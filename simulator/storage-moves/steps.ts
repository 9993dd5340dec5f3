/**
 * The fault points of a volume move, in order. `seed`: a new disk's first stream to a job's target. `drain`: the final
 * sync begins. `last`: a new disk's incremental stream. `switch`: the machine is about to be paused. `switched`: it
 * uses the new disks, which is not recorded yet. `recorded`: the status names the new storage. A stopped guest skips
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
