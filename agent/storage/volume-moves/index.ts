/** Moves volumes to the storages that their Guests name. */
export type { CopyOptions, DiskCopier, DiskPair } from "./disk-copier.ts";
export { HostCopier } from "./host-copier.ts";
export { MoveReports } from "./reports.ts";
export { VolumeMoves } from "./volume-moves.ts";
