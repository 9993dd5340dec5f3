/** Emulated fence devices that real fence agents speak to. What they switch is the caller's. */
export { IpmiDevice } from "./ipmi.ts";
export type { Power } from "./power.ts";
export { RedfishDevice } from "./redfish.ts";
