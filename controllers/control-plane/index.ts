/** Reports whether the Kubernetes control plane survives the loss of any one host. */
export { controlPlaneController } from "./controller.ts";
export { readControlPlane } from "./nodes.ts";
export { redundancyOf } from "./redundancy.ts";
