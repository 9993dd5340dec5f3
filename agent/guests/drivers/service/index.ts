/** The driver for systemd services of the host. If several Guests name one unit, only the oldest controls it. */
export { ServiceDriver } from "./service.ts";
export { SERVICE, serviceProcess } from "./shape.ts";
export { StartBar } from "./start-bar.ts";
