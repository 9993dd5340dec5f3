/** Takes over the disks of a guest from another hypervisor (`spec.source.importedFrom`), leaving their data as is. */
export { importDisks } from "./import-disks.ts";
