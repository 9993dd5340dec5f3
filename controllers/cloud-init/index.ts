/** Lets the agents of a cluster read the Secrets and ConfigMaps that its guests name for cloud-init, and no others. */
export { cloudInitController } from "./controller.ts";
