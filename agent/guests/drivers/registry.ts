import { ContainerDriver, type ContainerOptions } from "./container/index.ts";
import type { GuestDriver } from "./driver.ts";
import { LibvirtDriver } from "./libvirt/index.ts";
import { QemuDriver, type QemuOptions } from "./qemu/index.ts";
import { ServiceDriver } from "./service/index.ts";

export interface DriversOptions extends QemuOptions, ContainerOptions {
  /** Finds the oldest Guest whose `spec.service` names this systemd unit. If omitted, no conflict is detected. */
  readonly ownerOfUnit?: (unit: string) => string | undefined;
}

/** Creates all guest drivers. A new driver needs its own folder, an entry in this list, and one in shapes.ts. */
export function openDrivers(options: DriversOptions): readonly GuestDriver[] {
  return [
    new LibvirtDriver(options),
    new QemuDriver(options),
    new ContainerDriver(options),
    new ServiceDriver(options),
  ];
}
