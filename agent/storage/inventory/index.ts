export { diskReports } from "./disk-reports.ts";
export { Inventory } from "./inventory.ts";
