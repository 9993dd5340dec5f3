/**
 * Moves volumes to the storages that their Guests name. The old disks stay in use until the new ones and their copies
 * are complete, and a journal on the host determines which are valid after a crash.
 */
export type { CopyOptions, DiskCopier, DiskPair } from "./disk-copier.ts";
export { HostCopier } from "./host-copier.ts";
export { MoveReports } from "./reports.ts";
export { VolumeMoves } from "./volume-moves.ts";
