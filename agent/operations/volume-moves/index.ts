/**
 * Moves a volume to another storage when its `storageName` in the Guest changes. The old disk stays in use until the
 * new one is complete and replicated. After a crash, a journal on the host determines which disk is valid.
 */
export type { CopyOptions, DiskCopier, DiskPair } from "./disk-copier.ts";
export { HostCopier } from "./host-copier.ts";
export { MoveReports } from "./reports.ts";
export { VolumeMoves } from "./volume-moves.ts";
