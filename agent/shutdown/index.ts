/** The shutdown of a host. A systemd unit delays it until the guests are taken care of. */
export { endHost } from "./end-host.ts";
export { removeShutdownUnit } from "./install.ts";
export { isPreparingForShutdown } from "./kind.ts";
export { Reboots } from "./reboot.ts";
export { ShutdownWatch } from "./shutdown-watch.ts";
