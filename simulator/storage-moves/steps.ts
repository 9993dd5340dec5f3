/**
 * The moments of a storage move, in their order. `seed`: the first stream of a new disk to a job's target. `drain`: the
 * last run begins. `last`: it sends a difference of a new disk. `switch`: the machine is about to be paused.
 * `switched`: it has the new disks, and nothing records that.
 * `recorded`: the status names the new storage. A stopped guest has no `drain`, `switch`, `switched` and `resume`.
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
