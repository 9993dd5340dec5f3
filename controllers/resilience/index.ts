export { resilienceController, toleranceOf } from "./controller.ts";
