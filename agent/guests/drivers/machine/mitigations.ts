/**
 * CPU flags that let a guest defend itself against speculative execution. QEMU's older named models lack them, even
 * where the host has them.
 */
const MITIGATIONS = ["spec-ctrl", "ssbd", "md-clear", "ibpb", "amd-ssbd", "virt-ssbd"];

/** The known mitigation flags that all lists contain. The result is safe on a command line, whatever the input. */
export function mitigationsIn(...lists: readonly (readonly string[] | undefined)[]): string[] {
  return MITIGATIONS.filter((flag) => lists.every((list) => list?.includes(flag)));
}
