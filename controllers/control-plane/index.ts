export { controlPlaneController } from "./controller.ts";
export { readControlPlane } from "./nodes.ts";
export { redundancyOf } from "./redundancy.ts";
