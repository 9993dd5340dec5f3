import type { GuestShape } from "../driver.ts";

/** Virtual machines that QEMU runs. */
export const MACHINE: GuestShape = {
  process: ({ metadata: { name }, spec: { service, machine } }, namespace) =>
    service === undefined && machine?.driver === "QEMU" ? { namespace, name, machine: {} } : undefined,
  definition: ({ spec: { service, machine } }) => {
    if (service !== undefined || machine?.driver !== "QEMU") return undefined;
    const { image, kernel, initrd, commandLine, networks, agent } = machine;
    return {
      machine: {
        ...(image === undefined ? {} : { image }),
        ...(kernel === undefined ? {} : { kernel }),
        ...(initrd === undefined ? {} : { initrd }),
        ...(commandLine === undefined ? {} : { commandLine }),
        ...(networks === undefined ? {} : { networks }),
        ...(agent === "Enabled" ? { agent: true } : {}),
      },
    };
  },
};
