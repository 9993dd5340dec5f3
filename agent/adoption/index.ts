/** The first disks of a machine that other software has run (`spec.source.importedFrom`). */
export { importDisks } from "./import-disks.ts";
