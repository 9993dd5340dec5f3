/** The outside vote: its certificates, and the corosync-qnetd that runs in Kubernetes. The only way in. */
export { qdeviceController } from "./controller.ts";
export { type Qnetd, QnetdObserver } from "./qnetd.ts";
