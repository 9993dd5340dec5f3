/** Sends the problems of a cluster to its webhook receivers. */
export { notificationAccessController, notificationsController } from "./controller.ts";
