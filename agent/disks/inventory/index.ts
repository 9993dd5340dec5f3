/**
 * Reports this node's disks, copies and storage health in its DiskInventory, which HA uses to choose a failover target.
 * A guest's copy is reported only as of a snapshot that all its replicated volumes have.
 */
export { diskReports } from "./disk-reports.ts";
export { Inventory } from "./inventory.ts";
export { Shares } from "./shares.ts";
