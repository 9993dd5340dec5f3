/**
 * Shutdowns of a host or the whole cluster, and requested reboots. A systemd unit delays a shutdown until the guests
 * are stopped or moved. It never disarms the watchdog while a guest may still run.
 */
export { ClusterShutdown } from "./cluster/cluster-shutdown.ts";
export { type ShutdownLink, shutdownLink } from "./cluster/link.ts";
export { requestClusterShutdown } from "./cluster/local-request.ts";
export { ClusterStartup } from "./cluster/startup.ts";
export { endHost } from "./end-host.ts";
export { removeShutdownUnit } from "./install.ts";
export { isPreparingForShutdown } from "./kind.ts";
export { Reboots } from "./reboot.ts";
export { ShutdownWatch } from "./shutdown-watch.ts";
export { HostSightings } from "./unseen-hosts.ts";
