/** Services of the host as guests. */
export { ServiceDriver } from "./service.ts";
export { SERVICE, serviceProcess } from "./shape.ts";
export { StartBar } from "./start-bar.ts";
