/** Manages QDevice certificates, and the corosync-qnetd that runs in Kubernetes. */
export { qdeviceController } from "./controller.ts";
export { type Qnetd, QnetdObserver } from "./qnetd.ts";
