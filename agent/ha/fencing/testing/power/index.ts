/** Emulated fence devices for real fence agents. The caller supplies the power state that they switch. */
export { IpmiDevice } from "./ipmi.ts";
export type { Power } from "./power.ts";
export { RedfishDevice } from "./redfish.ts";
