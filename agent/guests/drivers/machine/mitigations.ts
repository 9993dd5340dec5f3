/**
 * CPU flags that let a guest defend itself against speculative execution. QEMU's older named models lack them, even
 * where the host has them.
 */
const MITIGATIONS = ["spec-ctrl", "ssbd", "md-clear", "ibpb", "amd-ssbd", "virt-ssbd"];

/** The `MITIGATIONS` that are in every given list of CPU flags. No other string can reach QEMU's command line. */
export function mitigationsIn(...lists: readonly (readonly string[] | undefined)[]): string[] {
  return MITIGATIONS.filter((flag) => lists.every((list) => list?.includes(flag)));
}
