/** Why a device of a running guest differs from its spec. */
import type { GuestFault } from "./driver.ts";

export function notChanged(cause: string): GuestFault {
  return { reason: "DeviceNotChanged", message: `${cause}. Correct that, or stop and start the guest`.slice(0, 2000) };
}

export function notReleased(device: string): GuestFault {
  const remedy = "its system needs ACPI hot-plug. If this lasts, stop and start the guest";
  return { reason: "DeviceNotReleased", message: `the guest has not released ${device}; ${remedy}` };
}

/** See `HostMemory.keepsDevices`. */
export function keptAfterRestore(device: string): GuestFault {
  return notChanged(
    `${device} is not removed: etcd was restored, and the Guest's spec may be from before it was added`,
  );
}
