export { controlPlaneController } from "./controller.ts";
export { type ControlPlaneNode, readControlPlane } from "./nodes.ts";
export { redundancyOf } from "./redundancy.ts";
