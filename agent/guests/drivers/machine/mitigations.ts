/**
 * CPU flags that let a guest defend itself against speculative execution. QEMU's older named models lack them, even
 * where the host has them.
 */
const MITIGATIONS = ["spec-ctrl", "ssbd", "md-clear", "ibpb", "amd-ssbd", "virt-ssbd"];

/** The CPU flags in `MITIGATIONS` that every list contains. Being an allowlist, it keeps QEMU's arguments safe. */
export function mitigationsIn(...lists: readonly (readonly string[] | undefined)[]): string[] {
  return MITIGATIONS.filter((flag) => lists.every((list) => list?.includes(flag)));
}
