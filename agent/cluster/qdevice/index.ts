/**
 * Runs the host's corosync-qdevice, which obtains the cluster's external vote, as corosync.conf configures it. It
 * leaves the QDevice of a cluster that Quorate does not manage untouched.
 */
export { QDevice, type QDeviceState } from "./qdevice.ts";
