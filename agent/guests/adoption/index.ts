/** Adopts the disks of a guest from other software (`spec.source.importedFrom`), without changing their data. */
export { importDisks } from "./import-disks.ts";
