/**
 * Reports this node's disks, copies and storage health in its DiskInventory, from which HA chooses a guest's data. A
 * replicated volume counts as a copy only at a snapshot that the guest's other replicated volumes share.
 */
export { diskReports } from "./disk-reports.ts";
export { Inventory } from "./inventory.ts";
